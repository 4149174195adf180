/** Tells `OtherSlots` about the own peer of this process, and opens the stores that it adopts. */
import type { Clock, Slots } from '../../../platform.ts'
import type { Advert } from '../../mesh/types.ts'
import { membersOf } from '../../raft/configuration.ts'
import type { Lifecycle, LifecycleOptions } from '../lifecycle/driver.ts'
import { decodeHome, roomHashOf } from '../lifecycle/home.ts'
import { barrierMs } from '../lifecycle/timing.ts'
import { membershipOf, type PeerJoin, votersInAll } from '../peer-types.ts'
import { openLeftStore } from './adopted-replica.ts'
import { type AdoptionEvent, type AdoptionMode, OtherSlots, type OwnPeer } from './other-slots.ts'
import type { EntryKeeper } from './slot-list.ts'

/** How long a peer that has left its room, and returns, looks for another database there. */
const othersMsMax = 5000

export interface AdoptionOptions {
  /** The storage of this process and of the others of its profile. */
  readonly slots: Slots
  readonly mode: AdoptionMode
  readonly onEvent: (event: AdoptionEvent) => void
}

export interface Join {
  readonly options: PeerJoin
  readonly atMs: number
}

interface Owner {
  readonly lifecycle: Lifecycle
  readonly keeper: EntryKeeper
  /** By room. */
  readonly joins: ReadonlyMap<string, Join>
}

export function watchOtherSlots(owner: Owner, options: LifecycleOptions, adoption: AdoptionOptions): OtherSlots {
  const { lifecycle, keeper } = owner
  const { clock } = options.platform
  return new OtherSlots({
    ...adoption,
    clock,
    open: (slot, directory, done) => openLeftStore(directory, { options, slots: adoption.slots, slot }, done),
    onError: error => options.onEvent({ type: 'error', error }),
    entry: () => keeper.entry,
    summary: () => lifecycle.peer.summary(),
    own: () => ownPeer(owner, clock),
    catchUp: done => catchUp(lifecycle, done),
  })
}

export type WatchOtherSlots = typeof watchOtherSlots

function ownPeer({ lifecycle, joins }: Owner, clock: Clock): OwnPeer | undefined {
  const status = lifecycle.peer.status()
  const { id, cluster, room, health, hasData, raft, spaces } = status
  const join = room === undefined ? undefined : joins.get(room)
  if (join === undefined || health === 'left') return undefined
  const { inConfiguration, hasOtherMembers } = membershipOf(id, raft)
  const groups = [raft, ...spaces.map(space => space.raft)]
  const isStable = health === 'ok' && inConfiguration && groups.every(group => group?.changePending === false)
  return {
    id,
    cluster,
    join: join.options,
    joinedMs: join.atMs,
    voters: votersInAll(status),
    members: isStable ? groups.flatMap(group => (group ? membersOf(group.configuration) : [])) : undefined,
    hasLeader: health === 'ok' || health === 'solo',
    isEmpty: !hasData && inConfiguration && !hasOtherMembers,
    mayDropData: hasOtherMembers && mayDropData(lifecycle, join, clock.now()),
  }
}

/**
 * Whether the own peer has left a room, and may have to give up its data in this join. It adopts
 * no replica then, because those would keep the old cluster alive (ADOPT9).
 */
function mayDropData({ peer, store }: Lifecycle, { options, atMs }: Join, nowMs: number): boolean {
  const home = decodeHome(store.superblock.home)
  if (home.status !== 'left') return false
  if (home.room !== roomHashOf(options)) return true
  if (options.onConflict === 'fail') return false
  const isOther = ({ status, cluster }: Advert): boolean => status === 'member' && cluster !== peer.cluster
  return nowMs - atMs < othersMsMax || [...peer.links.adverts.values()].some(isOther)
}

/** A linearizable read in every group. */
function catchUp({ peer }: Lifecycle, done: (hasCaughtUp: boolean) => void): void {
  // Space 0 comes first, because it lists the other spaces.
  peer.clients.reads.barrier(barrierMs, failed => {
    const groups = [...peer.spaces.groups]
    if (failed !== undefined || groups.length === 0) return done(failed === undefined)
    const answers: boolean[] = []
    for (const { clients } of groups) {
      clients.reads.barrier(barrierMs, error => {
        if (answers.push(error === undefined) === groups.length) done(!answers.includes(false))
      })
    }
  })
}
