/** Keeps the results of a soak's jobs in a folder, so that the soak can resume. */
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Job } from '../runner/plan.mjs'
import type { Result } from '../runner/results.mjs'

export interface Entry extends Result {
  readonly commit: string
}

export class Journal {
  private readonly folder: string

  constructor(folder: string) {
    this.folder = folder
  }

  entryOf(job: Job): Entry | undefined {
    const path = this.pathOf(job, 'json')
    return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : undefined
  }

  /** A job that has failed is due again. */
  isDue(job: Job): boolean {
    return this.entryOf(job)?.failed !== 0
  }

  /** Returns a path, where the job's tests may append lines of JSON with counts by label. */
  begin(job: Job): string {
    mkdirSync(this.folder, { recursive: true })
    const path = this.pathOf(job, 'counts.jsonl')
    rmSync(path, { force: true })
    return path
  }

  end(job: Job, entry: Entry): void {
    const path = this.pathOf(job, 'json')
    writeFileSync(`${path}.new`, JSON.stringify(entry, undefined, 2))
    renameSync(`${path}.new`, path)
  }

  countsOf(jobs: readonly Job[]): Map<string, number> {
    const sums = new Map<string, number>()
    const paths = jobs.map(job => this.pathOf(job, 'counts.jsonl')).filter(existsSync)
    // A process that was killed may leave half a line.
    for (const line of paths.flatMap(path => readFileSync(path, 'utf8').split('\n').slice(0, -1)))
      for (const [label, count] of Object.entries<number>(JSON.parse(line)))
        sums.set(label, (sums.get(label) ?? 0) + count)
    return sums
  }

  /** With other files or seeds it is another job, even under the same name. */
  private pathOf({ name, files, env }: Job, ending: string): string {
    const hash = createHash('sha256').update(JSON.stringify([files, env]))
    return join(this.folder, `${name}.${hash.digest('hex').slice(0, 8)}.${ending}`)
  }
}
