/** Reads and writes for work of any length, which outlasts snapshots and a host's rate limits. */
import type { AbortSignalLike } from '../../../api/types.ts'
import { detailsOf } from '../../../base/error-details.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import { inState, signalOf } from '../../../core-ports/options.ts'
import { pause } from '../../../core-ports/pause.ts'
import type { CoreReadOptions, CoreScan, Data } from '../../../core-ports/ports.ts'
import { unlessAborted } from '../../../database/abort.ts'
import type { ReadSource } from '../../../database/reader.ts'

export interface Patience {
  readonly core: Data
  /** For each step. */
  readonly options: CoreReadOptions
  readonly signal: AbortSignalLike | undefined
}

/** By default, a guest gains ten requests in this time, which is enough for a batch. */
const pauseMs = 500
const lostSnapshotsMax = 8

/** Repeats a step that a rate limit has refused. */
export async function paced<T>({ core, options, signal }: Patience, step: () => T | Promise<T>): Promise<T> {
  for (let waitedMs = pauseMs; ; waitedMs += pauseMs) {
    signalOf({ signal })
    try {
      return await step()
    } catch (error) {
      const isRate = isHarmonyError(error, 'TIMEOUT') && !error.maybeCommitted && detailsOf(error).limit !== undefined
      if (!isRate || waitedMs >= options.timeoutMs) throw error
      await unlessAborted(pause(core.clock, pauseMs), signal, false)
    }
  }
}

/** Reads one state for as long as that is retained, and then continues in a newer one. */
export class PatientSource implements ReadSource {
  readonly ended: ReadSource['ended']
  snapshot: Promise<string>
  private readonly patience: Patience

  constructor(patience: Patience, ended: ReadSource['ended']) {
    this.patience = patience
    this.ended = ended
    this.snapshot = this.take()
  }

  entriesOf(keys: readonly Uint8Array[], options: CoreReadOptions) {
    return this.read(snapshot => this.patience.core.getMany(keys, inState(options, snapshot)))
  }

  pageOf({ continuation, ...request }: CoreScan) {
    return this.read(snapshot =>
      this.patience.core.scan({ ...request, snapshot, continuation: continuation && { ...continuation, snapshot } }),
    )
  }

  release(): void {
    this.snapshot.then(name => this.patience.core.release(name)).catch(() => {})
  }

  private async take(): Promise<string> {
    const { core, options } = this.patience
    return (await paced(this.patience, () => core.snapshot(options))).name
  }

  private async read<T>(readIn: (snapshot: string) => T | Promise<T>): Promise<T> {
    for (let lost = 0; ; lost++) {
      const { snapshot } = this
      try {
        return await paced(this.patience, async () => readIn(await snapshot))
      } catch (error) {
        if (!isHarmonyError(error, 'SNAPSHOT_TOO_OLD') || lost === lostSnapshotsMax) throw error
        if (snapshot !== this.snapshot) continue
        this.release()
        this.snapshot = this.take()
      }
    }
  }
}
