/**
 * What a store has in place of the parts of a room side (`room/room-side.ts`). They answer as for a
 * peer that is alone, so that groups and the status need no case for it.
 */

import type { Servers } from '../../base/readiness.ts'
import type { Clock } from '../../platform.ts'
import { Hub } from '../presence/hub.ts'
import type { Links } from './network/links.ts'
import type { LinksStatus, PeerHealth } from './peer-types.ts'
import type { Revocation } from './revocation/revocation.ts'
import type { WitnessClient } from './witness/client.ts'

export type PeerLinks = Pick<
  Links,
  | 'open'
  | 'adverts'
  | 'pace'
  | 'setPace'
  | 'presence'
  | 'closePresence'
  | 'end'
  | 'send'
  | 'isCut'
  | 'qualityOf'
  | 'bulkBytesFrom'
  | 'unsentBulkBytes'
  | 'reportOutdated'
>

export interface RoomParts {
  readonly links: PeerLinks
  readonly witness: Partial<Pick<WitnessClient, 'isPossible' | 'allowedBytes' | 'freeBytes'>>
  readonly revocation: Pick<Revocation, 'isSealed'>
  readonly servers: { status(health: PeerHealth, shown: PeerHealth): Servers | undefined }
}

export const noRoom = (clock: Clock): RoomParts => ({
  links: noLinks(clock),
  witness: {},
  revocation: { isSealed: false },
  servers: { status: nothing },
})

export const noLinksStatus = (): LinksStatus => ({
  links: [],
  servers: [],
  essential: [],
  frames: { sent: 0, received: 0, bytesSent: 0, bytesReceived: 0, bytesInFlight: 0 },
})

const nothing = (): undefined => undefined

function noLinks(clock: Clock): PeerLinks {
  let hub: Hub | undefined
  return {
    open: false,
    adverts: new Map(),
    pace: 'busy',
    setPace(pace) {
      this.pace = pace
    },
    // The tabs of one device still see each other.
    get presence() {
      hub ??= new Hub({ clock, send: nothing })
      return hub
    },
    closePresence() {
      hub?.flush()
      hub?.close()
    },
    end: () => hub?.close(),
    send: () => false,
    isCut: () => false,
    bulkBytesFrom: () => 0,
    unsentBulkBytes: () => 0,
    qualityOf: nothing,
    reportOutdated: nothing,
  }
}
