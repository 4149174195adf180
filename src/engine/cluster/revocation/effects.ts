/**
 * What a peer does when its room is sealed, which ends it for good, or when a device was removed
 * from it. It fails the pending calls of a sealed room, and turns away removed devices that ask for
 * admission. `revocation.ts` holds the facts, and explains the mechanism.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import { movedMessage } from '../../witness/wire.ts'
import type { Group } from '../group.ts'
import { decodeHome, roomHashOf } from '../lifecycle/home.ts'
import { joinIn } from '../lifecycle/machine.ts'
import type { Links } from '../network/links.ts'
import type { PeerMessage } from '../network/wire.ts'
import type { PeerDeps } from '../peer-deps.ts'
import type { Revocation } from './revocation.ts'

interface Parts {
  readonly deps: PeerDeps
  readonly revocation: Revocation
  readonly links: Links
  /** All Raft groups, with the group of space 0 first. */
  groups(): readonly Group[]
  report(error: HarmonyError): void
  changed(): void
}

/** Whether the peer is in the room that its data come from. */
export function isInOwnRoom(deps: PeerDeps): boolean {
  const join = joinIn(deps.state())
  return join !== undefined && decodeHome(deps.store.superblock.home).room === roomHashOf(join)
}

export class RevocationEffects {
  private readonly parts: Parts

  constructor(parts: Parts) {
    this.parts = parts
  }

  get isInAbandonedRoom(): boolean {
    return this.parts.revocation.isAbandoned && isInOwnRoom(this.parts.deps)
  }

  /**
   * Ends writes and presence if the room is sealed (SEAL1). After a committed seal the links stay
   * open, so that all members learn of it.
   */
  onChange(): void {
    const { deps, revocation, links, groups, changed } = this.parts
    if (!revocation.isSealed) return
    for (const { clients } of groups()) clients.failAll(revocation.refusal)
    links.unlinkPresence()
    if (this.isInAbandonedRoom) links.partition(true)
    if (isInOwnRoom(deps)) this.refuseOldLink()
    changed()
  }

  /** Tells the application that the link of its join is no longer valid. */
  refuseOldLink(): void {
    const { deps, revocation, report, changed } = this.parts
    const { desired } = deps.state()
    if (desired.type !== 'room') return
    const error = new HarmonyError('FORBIDDEN', movedMessage)
    if (desired.options.background !== true) deps.onRefused(error)
    else if (!revocation.isSealed) report(error)
    changed()
  }

  /**
   * Keeps removed devices out (SEAL3). The leader answers their `admit` with `dismissed`. A device
   * that has left since, and joins again on purpose, replies `departed`, and may then be admitted.
   * @returns Whether the message was part of this exchange.
   */
  handles(from: PeerId, { type }: PeerMessage): boolean {
    const { deps, revocation, links, groups } = this.parts
    const self = deps.store.identity.id
    if (type === 'admit' && revocation.keepsOut(from)) {
      // A follower may not know yet that the device has returned.
      if (groups()[0]!.leader === self) links.send(from, { type: 'dismissed' })
    } else if (type === 'dismissed' && revocation.returning.has(self)) links.send(from, { type: 'departed' })
    else if (type === 'departed' && revocation.keepsOut(from)) revocation.returning.add(from)
    else return false
    return true
  }
}
