/**
 * Lets the app's reads outside transactions fall back to this device's data when there is no
 * quorum, in a database that was opened with `offline`.
 *
 * D12  A read that names no consistency is linearizable while there is a quorum, and local while
 *      there is none. Only the first read waits to find out that a quorum has fallen silent.
 *      A device that has never had its room's data does not fall back: its empty store would show
 *      a sold seat as free.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import type { ReadFallback } from '../../kv/database/reads/reader.ts'
import type { Backend, CoreReadOptions, StatusSnapshot } from '../../kv/ports/ports.ts'

/** A quorum that has not answered in this time counts as lost, until it does. */
const silentMs = 1_500

/** With a witness, each opening begins with a short election, and with older data than the room. */
const hasNoQuorum = ({ cluster: { health, witness } }: StatusSnapshot): boolean =>
  health === 'no-quorum' || (health === 'electing' && (witness === undefined || witness === 'unreachable'))

const locally = <O extends CoreReadOptions>(read: O): O => ({ ...read, consistency: 'local' })

const withoutCopy = (cause: HarmonyError): HarmonyError =>
  new HarmonyError(
    cause.code,
    `this device has no copy of its room yet: show a loading state, or read with consistency: 'local' (${cause.message})`,
    { cause },
  )

export class OfflineReads implements ReadFallback {
  private readonly core: Backend
  /** What the reads that wait for a quorum do when it is lost. */
  private readonly waiting = new Set<() => void>()
  /** Reads that are unanswered after `silentMs`. */
  private overdue = 0
  private isLost = false

  constructor(core: Backend) {
    this.core = core
    core.subscribe(statusSnapshot => {
      this.isLost = hasNoQuorum(statusSnapshot)
      if (this.isLost) this.fallBack()
    }, true)
  }

  optionsOf(read: CoreReadOptions): CoreReadOptions {
    return (this.isLost || this.overdue > 0) && this.hasData ? locally(read) : { ...read, mayFallBack: true }
  }

  private get hasData(): boolean {
    return this.core.statusSnapshot().holding !== 'nothing'
  }

  read<O extends CoreReadOptions, T>(
    options: O,
    read: (options: O) => T | Promise<T>,
    discard: (unused: T) => void = () => {},
  ): T | Promise<T> {
    if (options.mayFallBack !== true) return read(options)
    const plain = { ...options, mayFallBack: false }
    const local = (): T | Promise<T> => read(locally(plain))
    try {
      const asked = read(plain)
      return asked instanceof Promise ? this.either(asked, local, discard) : asked
    } catch (error) {
      return this.either(Promise.reject(error), local, discard)
    }
  }

  /** The first answer counts. A device without data of its own goes on waiting for the quorum. */
  private either<T>(asked: Promise<T>, local: () => T | Promise<T>, discard: (unused: T) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      let isAnswered = false
      const answer = (value: T): void => {
        if (isAnswered) return discard(value)
        isAnswered = true
        resolve(value)
      }
      let here: Promise<void> | undefined
      const fallBack = (): Promise<void> => {
        this.waiting.delete(onLost)
        here ??= this.hasData ? (async () => answer(await local()))() : Promise.reject()
        return here
      }
      const onLost = (): void => void fallBack().catch(() => {})
      this.waiting.add(onLost)
      let stopWaiting = this.core.clock.after(silentMs, () => {
        this.overdue++
        stopWaiting = () => void this.overdue--
        this.fallBack()
      })
      const end = (): void => {
        stopWaiting()
        this.waiting.delete(onLost)
      }
      asked.then(
        value => {
          end()
          answer(value)
        },
        error => {
          end()
          if (isHarmonyError(error, 'NO_QUORUM') || isHarmonyError(error, 'TIMEOUT'))
            fallBack().catch(() => reject(this.hasData ? error : withoutCopy(error)))
          else reject(error)
        },
      )
    })
  }

  private fallBack(): void {
    for (const fallBack of [...this.waiting]) fallBack()
  }
}
