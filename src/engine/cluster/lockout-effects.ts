/** What a peer does about a sealed room and removed devices. `lockout.ts` has the rules. */
import { HarmonyError } from '../../base/errors.ts'
import type { PeerId } from '../../base/ids.ts'
import { movedMessage } from '../witness/wire.ts'
import type { Group } from './group.ts'
import { decodeHome, roomHashOf } from './life/home.ts'
import { joinIn } from './life/machine.ts'
import { type Lockout, movedError } from './lockout.ts'
import type { Links } from './network/links.ts'
import type { PeerMessage } from './network/wire.ts'
import type { PeerHost } from './peer-host.ts'

interface Parts {
  readonly host: PeerHost
  readonly lockout: Lockout
  readonly links: Links
  /** All Raft groups, with the group of space 0 first. */
  groups(): readonly Group[]
  report(error: HarmonyError): void
  changed(): void
}

/** Whether the peer is in the room that its data come from. */
export function isInOwnRoom(host: PeerHost): boolean {
  const join = joinIn(host.state())
  return join !== undefined && decodeHome(host.store.superblock.home).room === roomHashOf(join)
}

export class LockoutEffects {
  private readonly parts: Parts

  constructor(parts: Parts) {
    this.parts = parts
  }

  get isInAbandonedRoom(): boolean {
    return this.parts.lockout.isAbandoned && isInOwnRoom(this.parts.host)
  }

  /** SEAL1. After a seal by commit the links stay, so that all members learn of it. */
  onChange(): void {
    const { host, lockout, links, groups, changed } = this.parts
    if (!lockout.isSealed) return
    for (const { clients } of groups()) clients.failAll(movedError)
    links.unlinkPresence()
    if (this.isInAbandonedRoom) links.partition(true)
    if (isInOwnRoom(host)) this.refuseOldLink()
    changed()
  }

  refuseOldLink(): void {
    const { host, lockout, report, changed } = this.parts
    const { desired } = host.state()
    if (desired.type !== 'room') return
    const error = new HarmonyError('FORBIDDEN', movedMessage)
    if (desired.options.background !== true) host.onRefused(error)
    else if (!lockout.isSealed) report(error)
    changed()
  }

  /**
   * SEAL3. A device that is told of its removal while it returns says that it has left since.
   * Returns whether the message was about that.
   */
  handles(from: PeerId, { type }: PeerMessage): boolean {
    const { host, lockout, links, groups } = this.parts
    const self = host.store.identity.id
    if (type === 'admit' && lockout.keepsOut(from)) {
      // A follower may not know yet that the device has returned.
      if (groups()[0]!.leader === self) links.send(from, { type: 'dismissed' })
    } else if (type === 'dismissed' && lockout.returning.has(self)) links.send(from, { type: 'departed' })
    else if (type === 'departed' && lockout.keepsOut(from)) lockout.returning.add(from)
    else return false
    return true
  }
}
