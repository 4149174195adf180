/**
 * The worker's first file, `store.js`: waits for the page's request, opens the database, and serves
 * it over the worker's own port. Alone, it serves `harmonydb/local`.
 */

import { openBridge } from '../../../src/kv/rpc/bridge.ts'
import type { RpcPort } from '../../../src/kv/rpc/protocol.ts'
import { exposeCore } from '../../../src/kv/rpc/service.ts'
import { bridgeVersion, otherBuild, type Terminable } from '../../network/opening-wire.ts'
import { markLastTask } from '../tabs/slots.ts'
import { assembleCore, type BrowserRequest, type OpenedBrowserCore, type OpenPeer } from './assemble-core.ts'
import { endConnecting } from './storage/indexeddb/connecting.ts'
import { withinThisTask } from './storage/opfs/turns.ts'

let openPeer: OpenPeer | undefined

/** For `entry.ts`, which runs before the first message. */
export function addRooms(open: OpenPeer): void {
  openPeer = open
}

exposeCore(self as unknown as RpcPort, async given => {
  const request = given as BrowserRequest
  if (request.bridgeVersion !== bridgeVersion) throw otherBuild()
  let opened: OpenedBrowserCore | undefined
  const own: Terminable = {
    end: endConnecting,
    mayEnd() {
      if (opened?.about.slot === undefined) return
      const { core } = opened
      markLastTask(request.name)
      withinThisTask(() => core.checkpointAtOnce())
    },
  }
  if (request.endPort !== undefined) openBridge(request.endPort, own)
  opened = await assembleCore(request, {}, openPeer)
  return opened
})

// Tells `page/launch.ts` that this script has run.
Object.assign(self, { harmonydbListens: true })
