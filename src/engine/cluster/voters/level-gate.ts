/**
 * Keeps out peers whose build is too old for the room. The *level* of a room says which formats its
 * log may contain, and a build that cannot read them must not replicate it.
 *
 * LEVEL6  A build below the room's level is refused with `reject` and `version`. Both sides get the
 *       event `peerOutdated`, which says which side is old. The old side keeps its data.
 *
 * The level counts once it is committed. An entry that is truncated later would otherwise cut this
 * peer off from the very majority that has gone on without it.
 *
 * Release 0.1 cannot read all of level 1. It stays in a room that uses none of the rest. In
 * any other, the leader removes it as for a higher level, and the members then refuse it.
 */

import type { PeerId } from '../../../base/ids.ts'
import { firstReleaseLevel } from '../../../base/levels.ts'
import { membersOf } from '../../raft/configuration.ts'
import { systemTag } from '../../raft-group/system-rows.ts'
import type { GroupEngine, View } from '../../storage/engine.ts'
import { leaderOf } from '../peer-types.ts'
import type { VotersDeps } from './deps.ts'
import { supportedLevel } from './raise.ts'

/** Documents, and the rows of drafts and guests. Release 0.1 takes them for damaged keys. */
const laterRows = Uint8Array.of(systemTag)

function hasLaterRows(view: View): boolean {
  let found = false
  view.scan(laterRows, undefined, false, () => {
    found = true
    return false
  })
  return found
}

export class LevelGate {
  private readonly deps: VotersDeps
  private readonly engine: Pick<GroupEngine, 'read'>
  /** The result of the latest search for `laterRows`. */
  private hasLaterRows = false

  /** @param engine The engine of space 0. */
  constructor(deps: VotersDeps, engine: Pick<GroupEngine, 'read'>) {
    this.deps = deps
    this.engine = engine
  }

  /** The level that the build of this peer must support for a link. */
  levelFor(peer: PeerId): number {
    const { self, links } = this.deps
    const status = this.deps.replica()?.status()
    if (status === undefined) return firstReleaseLevel
    const members = membersOf(status.configuration)
    // A lone newcomer may yet give up its own history for that of an older room.
    if (links.about(self)?.status !== 'member' && members.every(id => id === self)) return firstReleaseLevel
    if (status.level > 1) return status.level
    // A leader from before levels existed admits release 0.1, whatever the other members do.
    const leader = leaderOf(status)
    if (leader === undefined || links.about(leader)?.level === undefined || members.includes(peer))
      return firstReleaseLevel
    return this.isBeyondFirstRelease() ? 1 : firstReleaseLevel
  }

  /** A peer of release 0.1 is linked, and cannot read what the room has. */
  hasOutgrownLink(): boolean {
    for (const advert of this.deps.links.adverts.values())
      if (supportedLevel(advert) === firstReleaseLevel) return this.isBeyondFirstRelease()
    return false
  }

  /** Called on every tick, because the level or the members may have changed. */
  tick(): void {
    const { links } = this.deps
    const level = this.deps.replica()?.status().level ?? 1
    for (const [peer, advert] of links.adverts) {
      const supported = supportedLevel(advert)
      if (supported < level && supported < this.levelFor(peer)) return links.closeOutdated()
    }
  }

  /**
   * Whether the room has anything that release 0.1 cannot read. If the pages are not in memory,
   * this returns the previous answer, and a later call has the new one.
   */
  private isBeyondFirstRelease(): boolean {
    if (this.deps.replica()?.status().configuration.everyone === true) return true
    this.engine.read(hasLaterRows, found => {
      if (found.ok) this.hasLaterRows = found.value
    })
    return this.hasLaterRows
  }
}
