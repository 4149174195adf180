/**
 * The witness's promise to one device: while that one leads or campaigns, no other gets a pre-vote.
 * It only keeps devices from deposing each other. Safety does not depend on it.
 *
 *   vacant --a complete pull, a vote, a leader's message--> held --another device asks--> tested
 *   tested --the holder says that it leads--> held
 *   tested --it says that it does not, or is silent--> vacant
 *
 * So an idle leader needs no heartbeats, and a room needs no timer.
 */
import type { Cancel, Clock } from '../../platform.ts'
import type { Device } from './device.ts'

const silenceMs = 2000

export class Leadership {
  holder: Device | undefined
  private cancelTest: Cancel | undefined
  private readonly clock: Clock
  private readonly onChange: () => void

  constructor(clock: Clock, onChange: () => void) {
    this.clock = clock
    this.onChange = onChange
  }

  giveTo(device: Device | undefined): void {
    this.cancelTest?.()
    this.cancelTest = undefined
    if (device === this.holder) return
    this.holder = device
    this.onChange()
  }

  /** If not, the holder is asked whether it is still there. */
  isOpenTo(device: Device): boolean {
    const { holder } = this
    // A device that has restarted need not wait for its former connection.
    if (holder === undefined || holder.id === device.id) return true
    if (this.cancelTest !== undefined) return false
    holder.send({ type: 'ping' })
    this.awaitAnswer(holder)
    return false
  }

  /** The answer may wait behind a large message. */
  private awaitAnswer(holder: Device): void {
    const { arrivals } = holder
    this.cancelTest = this.clock.after(silenceMs, () =>
      holder.arrivals > arrivals ? this.awaitAnswer(holder) : this.giveTo(undefined),
    )
  }
}
