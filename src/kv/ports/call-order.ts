/**
 * The order of the calls that change a peer's room: `join`, `share`, `move`, `leave` and `adopt`.
 *
 * ENTER1  They take effect in the order in which they were made. Each layer that may delay one, for
 *       example to load a module, passes all of them on through a `CallOrder`. A call waits only
 *       until the earlier ones have begun, so a `leave` still ends a join that waits for its room.
 *       What remains of an earlier call, such as a second attempt, does not begin after a `leave`.
 */
export class CallOrder {
  /** Ends when the last delayed call has begun. Never rejects. */
  private last: Promise<void> | undefined

  /**
   * Begins the call at once, if nothing delays it.
   * @param prepare Returns what the call has to wait for. If that rejects, so does the call.
   */
  run<T>(call: () => Promise<T>, prepare?: () => Promise<unknown> | undefined): Promise<T> {
    const turn = this.last?.then(prepare) ?? prepare?.()
    if (turn === undefined) return call()
    const result = turn.then(call)
    const end = (): void => {
      if (this.last === last) this.last = undefined
    }
    const last = turn.then(end, end)
    this.last = last
    return result
  }
}
