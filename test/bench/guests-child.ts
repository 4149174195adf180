/**
 * The processes of the suite `guests`: a host with its members' callers, and all of its guests. The
 * argument names the part. Messages are those of `fork`.
 */
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { openNodeGuest } from '../../platform/node/guests/open.ts'
import { attachGuests } from '../../platform/node/guests/server.ts'
import { nextTurn, nodeRandom } from '../../platform/node/host.ts'
import { openNodeCore } from '../../platform/node/open.ts'
import { createDatabase } from '../../src/app/assembly/create-database.ts'
import { createLivePage } from '../../src/app/live/live-page.ts'
import { secret } from '../support/room-secret.ts'
import { type Measured, turnsOf, warmUp } from './measure.ts'

const changesPerSecond = 100
const seats = 1000
const callers = 64
/** The default limit of a guest. */
const bookingsPerSecond = 5

export type Order =
  | { readonly type: 'host'; readonly dir: string }
  | { readonly type: 'measure'; readonly seconds: number }
  | { readonly type: 'follow'; readonly address: string; readonly guests: number; readonly booking: number }
  | { readonly type: 'count' }

export type Answer =
  | { readonly type: 'address'; readonly address: string }
  | { readonly type: 'measured'; readonly measured: Measured; readonly cpuMs: number; readonly rssBytes: number }
  | {
      readonly type: 'counted'
      readonly changes: number
      readonly bookings: number
      readonly errors: readonly string[]
    }

const value = 'x'.repeat(100)
const answer = (message: Answer): void => void process.send!(message)

async function host(dir: string): Promise<(order: Order) => Promise<void>> {
  const core = await openNodeCore({ name: 'host', storage: { dir } })
  const db = createDatabase(core, undefined, { live: createLivePage })
  const server = http.createServer()
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  const many = 100_000
  const guests = attachGuests(server, {
    db,
    core,
    random: nodeRandom,
    nextTurn,
    room: 'bench',
    secret,
    rules: {
      version: 1,
      strict: true,
      visitors: true,
      access: () => 'guest',
      read: () => [['seat']],
      write: { own: { prefix: 'booking', allow: (who, { key }) => key[1] === who.id } },
      // All guests come from one address, and at once.
      guests: { limits: { links: many, linksPerAddress: many, handshakesPerSecond: many } },
    },
    rulesHash: '',
    report: error => console.error(error),
  })
  await guests.open()
  let n = 0
  setInterval(() => void db.put(['seat', n++ % seats], n), 1000 / changesPerSecond)
  answer({ type: 'address', address: `ws://127.0.0.1:${(server.address() as AddressInfo).port}/guest#${guests.key}` })
  return async order => {
    if (order.type !== 'measure') return
    const work = { operate: (i: number) => db.put(['member', i % 10_000], value), check() {} }
    const turns = turnsOf(work, callers)
    await warmUp(turns, order.seconds)
    const before = process.cpuUsage()
    const measured = await turns({ seconds: order.seconds })
    const { user, system } = process.cpuUsage(before)
    answer({ type: 'measured', measured, cpuMs: (user + system) / 1000, rssBytes: process.memoryUsage().rss })
  }
}

async function follow(address: string, guests: number, booking: number): Promise<(order: Order) => Promise<void>> {
  const errors = new Set<string>()
  let [changes, bookings] = [0, 0]
  const failed = (error: unknown): void => void errors.add(String(error))
  const one = async (books: boolean): Promise<void> => {
    const db = createDatabase(await openNodeGuest({ guest: address }))
    const watch = db.watch({ prefix: 'seat' })
    const first = watch.next()
    const see = async (): Promise<void> => {
      await first
      for await (const { events } of watch) changes += events.length
    }
    see().catch(failed)
    const { id } = db.cluster.status().guest!
    if (books)
      setInterval(
        () => db.put(['booking', id], value, { timeoutMs: 60_000 }).then(() => bookings++, failed),
        1000 / bookingsPerSecond,
      )
  }
  // A few at a time, because each handshake takes both sides some milliseconds.
  for (let i = 0; i < guests; i += 20)
    await Promise.all(Array.from({ length: Math.min(20, guests - i) }, (_, j) => one(i + j < booking)))
  const count = (): void => {
    answer({ type: 'counted', changes, bookings, errors: [...errors].slice(0, 3) })
    changes = 0
    bookings = 0
  }
  count()
  return async () => count()
}

let next: ((order: Order) => Promise<void>) | undefined
process.on('message', async (order: Order) => {
  try {
    if (order.type === 'host') next = await host(order.dir)
    else if (order.type === 'follow') next = await follow(order.address, order.guests, order.booking)
    else await next?.(order)
  } catch (error) {
    console.error(error)
    process.exit(1)
  }
})
process.on('disconnect', () => process.exit(0))
