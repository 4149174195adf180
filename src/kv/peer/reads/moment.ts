/**
 * Takes one consistent snapshot of several spaces, a "moment". Each space is a Raft group of its
 * own, so they have no common version to read at. Instead, the coordinator of two-phase commit
 * briefly freezes all of them (`engine/cluster/spaces/coordinator-driver.ts`), and a snapshot is
 * taken in each. If the freeze ends too soon, or a space is created or dropped, it starts over.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { GroupId } from '../../../base/ids.ts'
import type { Spaces } from '../../../engine/cluster/spaces/spaces.ts'
import { group0 } from '../../../engine/recovery/group-replay.ts'
import type { Clock } from '../../../platform.ts'
import type { CoreSnapshot, SpaceState } from '../../ports/ports.ts'
import { outcome } from '../outcome.ts'

export interface MomentDeps {
  readonly clock: Pick<Clock, 'now'>
  readonly spaces: Spaces
  /** Waits until no transaction is undecided there. Undefined: the database itself. */
  snapshot(space: Uint8Array | undefined, timeoutMs: number): Promise<CoreSnapshot>
  release(space: Uint8Array | undefined, snapshot: string): void
}

/** @param names Encoded. Undefined: all spaces that exist. */
export async function takeMoment(
  deps: MomentDeps,
  names: readonly Uint8Array[] | undefined,
  timeoutMs: number,
): Promise<readonly SpaceState[]> {
  const { clock, spaces } = deps
  const deadlineMs = clock.now() + timeoutMs
  for (;;) {
    const leftMs = deadlineMs - clock.now()
    if (leftMs <= 0) {
      const message = 'the spaces could not be kept as they are for long enough to read them; try again'
      throw new HarmonyError('TIMEOUT', message, { retryable: true })
    }
    const listed = await namesOf(spaces, leftMs)
    const taken = await new Moment(deps, names ?? listed, listed).take(leftMs)
    if (taken !== undefined) return taken
  }
}

const namesOf = async (spaces: Spaces, timeoutMs: number): Promise<readonly Uint8Array[]> =>
  outcome<readonly Uint8Array[]>(done => spaces.names(timeoutMs, done))

class Moment {
  private readonly deps: MomentDeps
  private readonly names: readonly Uint8Array[]
  private readonly revision: string
  private readonly taken: SpaceState[] = []
  private failed: unknown
  private isOver = false

  constructor(deps: MomentDeps, names: readonly Uint8Array[], listed: readonly Uint8Array[]) {
    this.deps = deps
    this.names = names
    this.revision = listed.join(' ')
  }

  /** Undefined if the moment passed too soon, or if a space was created or dropped. */
  async take(timeoutMs: number): Promise<readonly SpaceState[] | undefined> {
    const { spaces } = this.deps
    const byGroup = new Map<GroupId, Uint8Array | undefined>([[group0, undefined]])
    for (const name of this.names) {
      const row = spaces.directory.find(name)
      if (row !== undefined) byGroup.set(row.group, name)
    }
    const look = async (group: GroupId): Promise<boolean> => {
      try {
        const space = byGroup.get(group)
        await this.add(space, timeoutMs)
        return space !== undefined || (await this.readAbsent(byGroup, timeoutMs))
      } catch (error) {
        this.failed = error
        return false
      }
    }
    const isDone = await new Promise<boolean | HarmonyError>(resolve => {
      const moment = {
        groups: [...byGroup.keys()],
        look: (group: GroupId, next: (isDone: boolean) => void) => void look(group).then(next),
      }
      spaces.coordinatorDriver.freeze(group0, moment, timeoutMs, resolve)
    })
    if (isDone === true) return this.taken.sort((a, b) => this.placeOf(a) - this.placeOf(b))
    this.isOver = true
    for (const { space, state } of this.taken) this.deps.release(space, state.name)
    if (isDone !== false) throw isDone
    if (this.failed !== undefined) throw this.failed
    return undefined
  }

  /**
   * Adds the requested spaces that do not exist. They stay empty while the list of spaces is
   * frozen.
   */
  private async readAbsent(present: ReadonlyMap<GroupId, Uint8Array | undefined>, timeoutMs: number): Promise<boolean> {
    const { spaces } = this.deps
    const listed = await namesOf(spaces, timeoutMs)
    if (listed.join(' ') !== this.revision) return false
    const there = [...present.values()]
    for (const space of this.names) {
      if (!there.includes(space)) await this.add(space, timeoutMs)
    }
    return true
  }

  /** Releases a snapshot that arrives after the attempt has failed, because nothing else would. */
  private async add(space: Uint8Array | undefined, timeoutMs: number): Promise<void> {
    const state = await this.deps.snapshot(space, timeoutMs)
    if (this.isOver) this.deps.release(space, state.name)
    else this.taken.push({ space, state })
  }

  private placeOf({ space }: SpaceState): number {
    return space === undefined ? -1 : this.names.indexOf(space)
  }
}
