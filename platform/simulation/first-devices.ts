/**
 * Decides which simulated device may create a room by a join without options. A real join without
 * `signaling` may, because it meets only the tabs of its own browser. Simulated peers all meet
 * without that option, so each would take the silence of the others for a new room.
 *
 * Therefore only the first device that joins a room may create it. A device is a profile with all
 * its tabs, or a peer without a profile. The tabs keep that right until another device has joined.
 */

/** The options of a core's join that matter here. */
interface Join {
  readonly room: string
  readonly bootstrap: 'auto' | boolean
  readonly signaling: unknown
  readonly ownSignaling: unknown
  readonly background?: boolean | undefined
}

export class FirstDevices {
  /** By room. `null`: the room exists, and no device may create it again. */
  private readonly first = new Map<string, string | null>()

  /** Whether `device` is the first that wants to create this room. */
  claim(room: string, device: string): boolean {
    const key = room.normalize()
    if (!this.first.has(key)) this.first.set(key, device)
    return this.first.get(key) === device
  }

  /**
   * Applies the rule to each join of `core`. Without a profile, a peer must `claim` a room first.
   */
  govern(core: { join(given: Join): Promise<void> }, device: string, isProfile: boolean): void {
    const join = core.join.bind(core)
    core.join = (given: Join): Promise<void> => {
      const key = given.room.normalize()
      const isByDefault = given.bootstrap === 'auto' && (given.signaling ?? given.ownSignaling) === undefined
      if (given.bootstrap !== false && (isProfile || !isByDefault)) this.claim(key, device)
      const isFirst = this.first.get(key) === device
      const joining = join(isByDefault && !isFirst ? { ...given, bootstrap: false } : given)
      // A join in the background may be answered before it has found the room.
      const provesRoom = given.background !== true || given.bootstrap !== false
      if (provesRoom && !(isFirst && isProfile)) {
        joining.then(
          () => this.first.set(key, null),
          () => this.first.get(key) === device && this.first.delete(key),
        )
      }
      return joining
    }
  }
}
