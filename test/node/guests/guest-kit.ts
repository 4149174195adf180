/**
 * Starts a host for guests on this machine: a database in memory, an HTTP server, and its rules.
 */

import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { openDatabase } from '../../../platform/node/entry.ts'
import { attachGuests, collectionsOf } from '../../../platform/node/guests/server.ts'
import { nextTurn, nodeRandom } from '../../../platform/node/host.ts'
import type {
  CollectionDefinitions,
  Database,
  GuestInvitation,
  Mutators,
  NoNames,
  OpenOptions,
} from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { secret } from '../../support/room-secret.ts'

export interface TestHost {
  readonly db: Database
  readonly core: Core
  readonly address: string
  /** What guests are not told. */
  readonly reports: unknown[]
  guest<M = NoNames, C extends CollectionDefinitions = NoNames>(
    mutators?: Mutators<M, C>,
    collections?: C,
  ): Promise<Database<C, M>>
  invite(guest: GuestInvitation): Promise<string>
  /** Another host of the same room, with other rules. */
  also(rules: Rules): Promise<{ readonly address: string; close(): void }>
  /** Ends all connections. Guests are refused until `restart`. */
  stop(): void
  /** Ends all connections. Guests may come back at once. */
  restart(): Promise<void>
  close(): Promise<void>
}

/**
 * @param served What the host serves in the place of the database, for faults.
 * @param existing The core of a database that has data already.
 */
export async function startHost(
  rules: Rules,
  served = (db: Database): Database => db,
  trustProxy?: readonly string[],
  existing?: Core,
): Promise<TestHost> {
  const core = existing ?? (await openLoneCore())
  core.context.room = { room: 'shop', secret }
  const collections = await collectionsOf(rules, () => {})
  const db = createDatabase(core, undefined, { collections, live: createLivePage })
  const server = await listening()
  const reports: unknown[] = []
  const attach = async (at = server, given = rules) => {
    const guests = attachGuests(at, {
      db: served(db),
      core,
      random: nodeRandom,
      nextTurn,
      room: 'shop',
      secret,
      rules: given,
      rulesHash: 'a',
      trustProxy,
      report: error => reports.push(error),
    })
    await guests.open()
    at.removeAllListeners('request').on(
      'request',
      (request, response) => guests.request(request, response) || response.writeHead(404).end(),
    )
    return guests
  }
  let guests = await attach()
  const address = `${urlOf(server)}#${guests.key}`
  const opened: Database[] = []
  return {
    db,
    core,
    address,
    reports,
    async guest<M, C extends CollectionDefinitions>(mutators?: Mutators<M, C>, collections?: C) {
      const options = { name: 'guest', storage: 'memory', cluster: { guest: address }, mutators, collections }
      const guest = await openDatabase(options as unknown as OpenOptions<C, M>)
      opened.push(guest)
      return guest
    },
    invite: guest => db.cluster.invite(guest),
    async also(other) {
      const server = await listening()
      const guests = await attach(server, other)
      return {
        address: `${urlOf(server)}#${guests.key}`,
        close() {
          guests.close()
          server.close()
        },
      }
    },
    stop() {
      guests.close()
      server.on('upgrade', refuse)
    },
    async restart() {
      guests.close()
      server.off('upgrade', refuse)
      guests = await attach()
    },
    async close() {
      await Promise.all(opened.map(guest => guest.close()))
      guests.close()
      server.close()
      await db.close()
    },
  }
}

const refuse = ({ socket }: http.IncomingMessage): void => void socket.destroy()

async function listening(): Promise<http.Server> {
  const server = http.createServer()
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  return server
}

const urlOf = (server: http.Server): string => `ws://127.0.0.1:${(server.address() as AddressInfo).port}/guest`
