/**
 * The changes of one file, which OPFS makes or refuses at once. Appends and writes have no answer.
 * So the first failure is remembered: the next flush reports it, and the caller makes it final.
 */
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import { opfsError } from './handles.ts'
import type { RefusedWrite, Shortage } from './shortage.ts'

export class Changes {
  /** Of a change that has failed. */
  failure: HarmonyError | undefined
  private readonly file: string
  private readonly shortage: Shortage

  /** @param file As error messages call it. */
  constructor(file: string, shortage: Shortage) {
    this.shortage = shortage
    this.file = file
  }

  /**
   * @param doing For the error message: "writing to".
   * @param write What the change writes, if it may need space.
   */
  make(doing: string, change: () => void, write?: RefusedWrite): void {
    const failure = this.attempt(doing, change, write)
    this.failure ??= failure
  }

  /** Does nothing if a change has failed. Returns the failure. */
  flush(flush: () => void): HarmonyError | undefined {
    return this.failure ?? this.attempt('flushing', flush)
  }

  private attempt(doing: string, run: () => void, write?: RefusedWrite): HarmonyError | undefined {
    try {
      run()
      return undefined
    } catch (cause) {
      const what = `${doing} ${this.file}`
      return this.shortage.explain(opfsError(cause, what), what, write)
    }
  }
}
