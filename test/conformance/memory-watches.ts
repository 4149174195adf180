/** The watches of `memory-core.ts`: all commits so far, filtered at each call. */
import { compareBytes } from '../../src/base/bytes.ts'
import { HarmonyError } from '../../src/base/errors.ts'
import type { CoreWatch } from '../../src/kv/ports/ports.ts'
import { type CoreBatch, packBatches } from '../../src/kv/ports/watch-batches.ts'

interface Watching {
  readonly ranges: CoreWatch['ranges']
  place: number
  /** Ends the pending call. */
  wake: (() => void) | undefined
  isProgressRequested: boolean
}

export class MemoryWatches {
  readonly commits: CoreBatch[] = []
  private readonly watching = new Map<string, Watching>()

  add(commit: CoreBatch): void {
    this.commits.push(commit)
    for (const one of this.watching.values()) one.wake?.()
  }

  start(watch: string, ranges: CoreWatch['ranges'], since: number): void {
    this.watching.set(watch, { ranges, place: since, wake: undefined, isProgressRequested: false })
  }

  async next(watch: string): Promise<Uint8Array> {
    for (;;) {
      const one = this.watching.get(watch)
      if (one === undefined) throw new HarmonyError('CLOSED', 'this watch has ended')
      const found: CoreBatch[] = []
      for (const commit of this.commits) {
        if (commit.version <= one.place) continue
        one.place = commit.version
        const ops = commit.ops.filter(({ key }) => one.ranges.some(range => isWithin(key, range)))
        const last = ops.filter(({ key }, i) => !ops.slice(i + 1).some(other => compareBytes(other.key, key) === 0))
        if (last.length > 0) found.push({ ...commit, ops: last })
      }
      if (found.length > 0 || one.isProgressRequested) {
        one.isProgressRequested = false
        return packBatches(found)
      }
      await new Promise<void>(resolve => {
        one.wake = resolve
      })
      one.wake = undefined
    }
  }

  requestProgress(watch: string): void {
    const one = this.watching.get(watch)
    if (one?.wake === undefined) return
    one.isProgressRequested = true
    one.wake()
  }

  end(watch: string): void {
    const wake = this.watching.get(watch)?.wake
    this.watching.delete(watch)
    wake?.()
  }

  close(): void {
    for (const watch of [...this.watching.keys()]) this.end(watch)
  }
}

const isWithin = (key: Uint8Array, { from, to }: CoreWatch['ranges'][number]): boolean =>
  (from === undefined || compareBytes(key, from) >= 0) && (to === undefined || compareBytes(key, to) < 0)
