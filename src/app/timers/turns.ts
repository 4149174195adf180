/** The turns of the event loop in which a host runs the code of a timer, as it does for a call. */

/** As `sync/server/own-turns.ts`. */
interface Turns {
  take(tenant: readonly string[], onEnd: () => void): Promise<void>
}

export class TimerTurns {
  private readonly turns: Turns
  private readonly share: string
  private readonly room: string
  /** A promise: it waits for a turn. */
  private state: 'new' | Promise<void> | 'in turn' | 'begun' = 'new'

  constructor(turns: Turns, share: string, room: string) {
    this.turns = turns
    this.share = share
    this.room = room
  }

  /** Resolves at the beginning of a turn. Undefined: this is one. */
  readonly take = (): Promise<void> | undefined => {
    const { state } = this
    if (state === 'in turn') return undefined
    if (typeof state !== 'string') return state
    // A transaction that has begun has a deadline, so it does not wait behind all new ones.
    const turn = this.turns.take([`timers ${this.share}`, state, this.room], () => {
      this.state = 'begun'
    })
    this.state = turn.then(() => {
      this.state = 'in turn'
    })
    return this.state
  }
}
