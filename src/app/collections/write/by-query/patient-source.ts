/**
 * Reads for the selection of a batched `updateMany` or `deleteMany`, which may take any time. If
 * its snapshot expires, it continues in a newer one. If a host limits its rate, it waits and tries
 * again.
 */
import { isHarmonyError } from '../../../../base/errors.ts'
import { type Pacing, paced } from '../../../../kv/database/pacing.ts'
import type { ReadSource } from '../../../../kv/database/reads/reader.ts'
import { inState } from '../../../../kv/options/options.ts'
import type { CoreReadOptions, CoreScan } from '../../../../kv/ports/ports.ts'

const lostSnapshotsMax = 8

/** Reads one state for as long as that is retained, and then continues in a newer one. */
export class PatientSource implements ReadSource {
  readonly ended: ReadSource['ended']
  snapshot: Promise<string>
  private readonly pacing: Pacing

  constructor(pacing: Pacing, ended: ReadSource['ended']) {
    this.pacing = pacing
    this.ended = ended
    this.snapshot = this.take()
  }

  entriesOf(keys: readonly Uint8Array[], options: CoreReadOptions) {
    return this.read(snapshot => this.pacing.core.getMany(keys, inState(options, snapshot)))
  }

  pageOf({ continuation, ...request }: CoreScan) {
    return this.read(snapshot =>
      this.pacing.core.scan({ ...request, snapshot, continuation: continuation && { ...continuation, snapshot } }),
    )
  }

  release(): void {
    this.snapshot.then(name => this.pacing.core.release(name)).catch(() => {})
  }

  private async take(): Promise<string> {
    const { core, options } = this.pacing
    return (await paced(this.pacing, () => core.snapshot(options))).name
  }

  private async read<T>(readIn: (snapshot: string) => T | Promise<T>): Promise<T> {
    for (let lost = 0; ; lost++) {
      const { snapshot } = this
      try {
        return await paced(this.pacing, async () => readIn(await snapshot))
      } catch (error) {
        if (!isHarmonyError(error, 'SNAPSHOT_TOO_OLD') || lost === lostSnapshotsMax) throw error
        if (snapshot !== this.snapshot) continue
        this.release()
        this.snapshot = this.take()
      }
    }
  }
}
