/** What the main entry adds to the opening of a store (`open.ts`): rooms, and guests of a host. */

import type { GuestOptions, HostedOptions } from '../../../src/api/types.ts'
import { rooms } from '../../../src/app/assembly/rooms.ts'
import { roomOfDrafts } from '../../../src/kv/database/cluster/joins.ts'
import type { CoreDatabase } from '../../../src/kv/database/core-database.ts'
import { loadPart } from '../../../src/kv/database/layers/load-part.ts'
import { isByLink } from '../../../src/kv/ports/join-options.ts'
import { hearOfDeletion } from './deletion.ts'
import { assertStorage } from './host-checks.ts'
import {
  askToPersist,
  assembleInPage,
  endDeleted,
  type OpenCall,
  type PageRooms,
  requestOf,
  tabOptionsOf,
  warn,
  withServiceWorker,
} from './open.ts'
import { forScripts } from './opening.ts'
import { slotTurn } from './own-slots.ts'
import { profileId } from './profile.ts'
import { createLocalPorts, createRtcHost } from './rtc-host.ts'
import type { PageRtc } from './start-core.ts'

export const pageRooms: PageRooms = {
  ofDatabase: rooms,
  startRtc,
  profileId,
  slotTurn,
  roomOfDrafts,
  loadRoomChecks: () => loadPart(() => import('../../../src/app/drafts/record/room-checks.ts'), 'newRoomChecks'),
  openGuest,
  onShared(call, cluster) {
    if (cluster !== undefined && !isByLink(cluster) && cluster.onConflict !== 'discard-local') void sendLeftDrafts(call)
  },
}

/** Never rejects: the drafts stay, and the next opening tries again. */
async function sendLeftDrafts(call: OpenCall): Promise<void> {
  if (call.options.mutators === undefined || call.options.storage === 'memory') return
  await import('./left-drafts.ts').then(part => part.sendLeftDrafts(call)).catch(() => {})
}

function startRtc(core: 'page' | 'worker'): PageRtc {
  const [own, port] = core === 'page' ? createLocalPorts() : portsOf(new MessageChannel())
  return { ...createRtcHost(own), port, loadSignaling }
}

const loadSignaling = () => loadPart(() => import('../../../src/kv/rpc/signaling.ts'), 'offerSignaling')

const portsOf = ({ port1, port2 }: MessageChannel) => [port1, port2] as const

/** Each tab has its own connection to the host. They share their drafts, and a member's replica. */
async function openGuest(
  call: OpenCall,
  cluster: GuestOptions | HostedOptions,
  onDeletable: () => void,
): Promise<CoreDatabase> {
  const { options, opening, tell } = call
  const { name, mutators, offline, encryptionKey } = options
  opening.step(forScripts)
  const [{ openPageGuest }, storageFailure] = await Promise.all([
    loadPart(() => import('./guest.ts'), 'openPageGuest'),
    hearOfDeletion(name, opening, () => endDeleted(call)).finally(onDeletable),
    // They change the device's own data, so they come before the merge.
    cluster.onConflict === 'merge' && sendLeftDrafts(call),
  ])
  if (storageFailure !== undefined && mutators !== undefined) throw storageFailure
  const storage = assertStorage(options.storage)
  const store = {
    request: requestOf(call, storage, 'shared'),
    ...tabOptionsOf(call),
    storageFailure,
    onStored: () => askToPersist(options),
  }
  const app = { warn: storage === 'memory' ? undefined : warn, onOutdated: withServiceWorker(tell) }
  const core = await openPageGuest(cluster, store, mutators !== undefined, app)
  if (tell !== undefined) core.events(tell)
  return assembleInPage(call, core, {
    runsPeer: () => false,
    openDrafts:
      mutators &&
      (async db => {
        opening.step(forScripts)
        const { openGuestDrafts } = await loadPart(() => import('./guest-drafts.ts'), 'openGuestDrafts')
        await openGuestDrafts(db, core, name, { mutators, offline, onEvent: tell, opening }, encryptionKey)
      }),
  })
}
