/**
 * One call of `openDatabase`, from its start until its database has closed. A shared tab has
 * another one for each peer that it starts.
 *
 * OPEN5  `openDatabase` settles. It is always at one `Wait`, and fails with that wait's error if it
 *        stays
 *       there for too long. Each step, and each report of the core, starts the time anew. So
 *       nothing limits the time of an opening that makes progress.
 *
 * Time counts only while the page runs: what was frozen together with it has had no time to answer.
 */
import { HarmonyError } from '../../../src/base/errors.ts'

export interface Wait {
  readonly limitS: number
  /** The cause, and what to do. */
  readonly problem: string
  /** Default: TIMEOUT. */
  readonly code?: 'VALIDATION'
}

/** A download shows no progress. This is time for all scripts at 32 kbit/s. */
export const forScripts: Wait = {
  limitS: 60,
  problem: 'a script of HarmonyDB has not arrived; check the network and try again',
}

export class Opening {
  /** The last rejection that the worker has not handled: the likely reason if it stalls. */
  unhandled: string | undefined
  private wait = forScripts
  private waitedS = 0
  /** Undefined once it has ended. */
  private undo: (() => void)[] | undefined = []
  private reject: (error: unknown) => void = () => {}
  private readonly onWait: ((wait: Wait) => void) | undefined

  constructor(onWait?: (wait: Wait) => void) {
    this.onWait = onWait
  }

  /** Settles like `steps`, unless one of them stalls or `fail` is called. */
  async run<T>(steps: () => Promise<T>): Promise<T> {
    let timer: ReturnType<typeof setTimeout>
    const tick = (): void => {
      if (this.waitedS++ < this.wait.limitS) timer = setTimeout(tick, 1000)
      else this.fail(this.stalled())
    }
    // The service worker of `harmonydb/vite` waits for these marks, to leave the line to the page.
    // jsdom has no marks, and must get the error that says what to do.
    performance.mark?.('harmonydb opening')
    try {
      return await new Promise<T>((resolve, reject) => {
        this.reject = reject
        tick()
        steps().then(resolve, reject)
      })
    } catch (error) {
      this.end()
      throw error
    } finally {
      clearTimeout(timer!)
      performance.mark?.('harmonydb opened')
    }
  }

  get hasEnded(): boolean {
    return this.undo === undefined
  }

  /**
   * Names the next step's wait. @throws If it has ended, so that steps that were late do not go on.
   */
  step(wait: Wait): void {
    if (this.hasEnded) throw new HarmonyError('CLOSED', 'this opening has ended')
    this.progress(wait)
  }

  progress(wait: Wait): void {
    this.wait = wait
    this.waitedS = 0
    this.onWait?.(wait)
  }

  /** Ends it. If `run` has not settled yet, it rejects with this error. */
  fail(error: unknown): void {
    this.reject(error)
    this.end()
  }

  /** Calls back at the end, the last one first; at once if that was before. */
  onEnd(undo: () => void): void {
    if (this.undo === undefined) undo()
    else this.undo.push(undo)
  }

  end(): void {
    const steps = this.undo ?? []
    this.undo = undefined
    for (const undo of steps.reverse()) undo()
  }

  private stalled(): HarmonyError {
    const { code = 'TIMEOUT', limitS, problem } = this.wait
    const reason = this.unhandled === undefined ? '' : `; its worker has reported ${this.unhandled}`
    return new HarmonyError(code, `${problem} (open has made no progress for ${limitS} s${reason})`)
  }
}
