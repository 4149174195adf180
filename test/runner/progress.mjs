/**
 * How far a job is. The reporter runs in Vitest or Playwright, and appends a line of
 * JSON to a file for each event. `jobs.mjs` reads that file while the job runs.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { basename, relative, sep } from 'node:path'

const note = event => appendFileSync(process.env.HARMONYDB_TEST_PROGRESS, `${JSON.stringify(event)}\n`)

/** As in `durations.json`. */
const nameOf = (project, path) => `${project.name} ${relative('test', path).replaceAll(sep, '/')}`

const fileOf = test => nameOf(test.parent.project(), test.location.file)

export default class ProgressReporter {
  /** Playwright reports no end of a file, so the tests that are left are counted for each. */
  #files = new Map()

  // Vitest

  onTestRunStart(files) {
    note({ type: 'start', files: files.length })
  }

  onTestCaseResult(test) {
    note({ type: test.result().state, name: `${basename(test.module.moduleId)}: ${test.fullName}` })
  }

  onTestModuleEnd(file) {
    const { collectDuration, duration } = file.diagnostic()
    note({ type: 'file', name: nameOf(file.project, file.moduleId), ms: collectDuration + duration })
  }

  // Playwright

  onBegin(_, suite) {
    for (const name of suite.allTests().map(fileOf))
      this.#files.set(name, { left: (this.#files.get(name)?.left ?? 0) + 1, ms: 0 })
    note({ type: 'start', files: this.#files.size })
  }

  onTestEnd(test, { duration }) {
    const type = { expected: 'passed', skipped: 'skipped' }[test.outcome()] ?? 'failed'
    note({ type, name: test.titlePath().slice(1).join(': ') })
    const file = this.#files.get(fileOf(test))
    file.ms += duration
    if (--file.left === 0) note({ type: 'file', name: fileOf(test), ms: file.ms })
  }
}

export function readProgress(path) {
  // The last line may be incomplete.
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []
  const events = lines.map(line => JSON.parse(line))
  const all = type => events.filter(event => event.type === type)
  return { filesInAll: all('start')[0]?.files, files: all('file'), passed: all('passed'), failed: all('failed') }
}
