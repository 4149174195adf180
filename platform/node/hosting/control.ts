/**
 * The control channel of a host, for `harmonydb rooms` and for commands with `--room`.
 *
 *   POST /control/NAME    one of `Operations` (`control/operations.ts`)
 *   /control?room=NAME    WebSocket: the peer of a room, which stays awake (`control/server.ts`)
 */

import http from 'node:http'
import type { Duplex } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import type { GuestInvitation } from '../../../src/api/types.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { HostCore } from '../../../src/hosting/host/host.ts'
import type { RoomService } from '../../../src/hosting/host/ports.ts'
import type { HostStats, ListRoomsOptions, RoomInfo, VerifyProgress } from '../../../src/hosting/host/types.ts'
import { hostFile, newToken } from '../control/address-file.ts'
import { openChannel } from '../control/channel.ts'
import { answerOperation, type Caller } from '../control/operations.ts'
import { attachControl, type ControlledPeer, controlPath } from '../control/server.ts'
import { collectionsOf } from '../guests/server.ts'
import { pathOf } from '../listener.ts'
import { refuseUpgrade } from '../signaling/server.ts'
import { storedBytes } from '../storage/stored-database.ts'
import { schemaOperations } from './schemas.ts'

const operationsOf = (host: HostCore, stats: () => HostStats) => ({
  ...host.rooms,
  async list(options?: ListRoomsOptions) {
    const listed: (RoomInfo & { readonly diskBytes: number })[] = []
    for (const room of await host.rooms.list(options)) {
      listed.push({ ...room, diskBytes: storedBytes(host.platform.disk.pathOf(room.id)) ?? 0 })
      // Users must not wait while a whole page of rooms is measured.
      if (listed.length % 16 === 0) await setImmediate()
    }
    return listed
  },
  ...verificationsOf(host),
  ...schemaOperations(host.rules.collections ?? {}, async (name, work) => {
    const { room, release } = await host.enter(name)
    await work(room.core).finally(release)
  }),
  invite: (room: string, invitation: GuestInvitation) => host.use(room, db => db.cluster.invite(invitation)),
  takeOverBackup: () => host.takeOverBackup(),
  stats,
})

/** A command gives its verification an id, and polls the progress under that id. */
function verificationsOf(host: HostCore) {
  const running = new Map<string, VerifyProgress>()
  return {
    verifyBackup(this: Caller, id: string, rooms: readonly string[] | undefined) {
      const onProgress = (progress: VerifyProgress): void => {
        if (this.isGone()) throw new HarmonyError('ABORTED', 'the command has ended')
        running.set(id, progress)
      }
      return host.verifyBackup({ rooms, onProgress }).finally(() => running.delete(id))
    },
    verifyProgress: (id: string) => running.get(id),
  }
}

export type Operations = ReturnType<typeof operationsOf>

/**
 * The caller holds the lock of `dir`.
 * @returns Closes the channel. Never rejects.
 */
export async function openControl(host: HostCore, dir: string, stats: () => HostStats): Promise<() => Promise<void>> {
  const token = newToken()
  const operations = operationsOf(host, stats)
  const server = http.createServer((request, response) => void answerOperation(operations, token, request, response))
  server.on('upgrade', (request, socket) => {
    if (pathOf(request) !== controlPath)
      refuseUpgrade(
        socket.on('error', () => {}),
        '404 Not Found',
      )
  })
  const peers = attachControl(server, token, (request, socket) => peerOfRoom(host, request, socket))
  const close = await openChannel(server, token, dir, hostFile)
  return () => close().then(peers.close)
}

async function peerOfRoom(host: HostCore, { url = '' }: http.IncomingMessage, socket: Duplex): Promise<ControlledPeer> {
  const collections = await collectionsOf(host.rules, () => {})
  const { room, release } = await host.enter(new URLSearchParams(url.slice(controlPath.length)).get('room') ?? '')
  // The command may have ended during the wake.
  if (socket.closed) release()
  else socket.once('close', release)
  room.service(makeCommands).add(socket)
  return { core: room.core, declared: collections?.declared }
}

/** Ends the commands in a room when it is deleted, or when its host closes. */
function makeCommands(): RoomService & { add(socket: Duplex): void } {
  const sockets = new Set<Duplex>()
  return {
    add: socket => sockets.add(socket.once('close', () => sockets.delete(socket))),
    stop() {
      for (const socket of sockets) socket.destroy()
      return undefined
    },
  }
}
