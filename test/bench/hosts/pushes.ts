/**
 * One user or address that pushes against a budget of a host on loopback, for the benchmark and for
 * `test/node/hosts/hosted-fairness.test.ts`. The limits are low, so that few callers reach them.
 */
import http from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HostLimits } from '../../../src/hosting/host/types.ts'
import type { GuestLimits } from '../../../src/hosting/sync/rules/limits.ts'
import type { Rules, Transaction } from '../../../src/index.ts'

interface Call {
  readonly name: string
  readonly room: string
  readonly user?: string
  /** As a trusted proxy would tell it. */
  readonly address?: string
  readonly body?: string
}

export interface Push {
  /** The limit that refuses the pusher. Without it, the pusher's work only waits. */
  readonly meets?: string
  readonly guests?: Partial<GuestLimits>
  readonly host?: Partial<HostLimits>
  readonly callers: number
  call(caller: number): Call
}

export const pushedRooms = Array.from({ length: 10 }, (_, i) => `busy-${i}`)
const slow = (i: number): Call => ({ name: 'slow', room: pushedRooms[i % pushedRooms.length]!, user: 'bob' })
const admissions = { meets: 'handshakesPerSecond', guests: { handshakesPerSecond: 50 }, callers: 60 }
const objects = JSON.stringify(Array.from({ length: 20_000 }, () => ({})))

/** Unless a call names an address, it has that of the quiet user. */
export const pushes: Readonly<Record<string, Push>> = {
  admissions: { ...admissions, call: i => ({ name: 'put', room: `none-${i}`, address: '192.0.2.2' }) },
  tokens: { ...admissions, call: i => ({ ...slow(i), user: `expired-${i}` }) },
  calls: { ...admissions, call: i => ({ ...slow(i), name: 'put', address: `192.0.2.${i}` }) },
  connections: {
    meets: 'links',
    guests: { links: 12 },
    callers: 20,
    call: () => ({ ...slow(0), address: '192.0.2.2' }),
  },
  address: { meets: 'linksPerAddress', guests: { linksPerAddress: 16 }, callers: 24, call: () => slow(0) },
  writes: { meets: 'writesInFlight', guests: { writesInFlight: 4 }, callers: 30, call: i => slow(i % 5) },
  bytes: {
    meets: 'memoryBytes',
    guests: { memoryBytes: 60_000 },
    callers: 60,
    call: () => ({ ...slow(0), body: JSON.stringify('x'.repeat(1_200)) }),
  },
  objects: { callers: 10, call: i => ({ ...slow(i), body: objects }) },
  rooms: { meets: 'awakeMax', host: { awakeMax: 8 }, callers: 30, call: slow },
  timers: { callers: 10, call: i => ({ ...slow(i), name: 'schedule' }) },
}

/** Takes any argument. Loading a schema library would count as a part of the host's start. */
const args = { '~standard': { version: 1, vendor: 'bench', validate: (value: unknown) => ({ value }) } }

export const rulesFor = ({ guests }: Push): Rules => ({
  version: 1,
  strict: true,
  visitors: true,
  authenticate: async sub => ({ sub, expiresMs: sub.startsWith('expired') ? 1 : Date.now() + 3_600_000 }),
  create: () => true,
  access: () => 'member',
  members: { write: 'allow' },
  guests: { limits: { ruleMs: 10_000, ...guests } },
  calls: {
    put: { args, run: (tx: Transaction) => void tx.put('n', 1) },
    slow: { args, run: (tx: Transaction) => sleep(100).then(() => void tx.put('n', 1)) },
    schedule: {
      args,
      run(tx: Transaction) {
        for (let i = 0; i < 8; i++) tx.schedule('wait', {}, { afterMs: 0 })
      },
    },
  },
  jobs: { wait: () => sleep(200) },
})

/** Returns `ok`, or the message of the failure. */
export function send(url: string, { name, room, user, address, body }: Call): Promise<string> {
  const headers = { ...(user && { authorization: `Bearer ${user}` }), ...(address && { 'x-forwarded-for': address }) }
  return new Promise<http.IncomingMessage>((resolve, reject) =>
    http
      .request(`${url}/rooms/${room}/calls/${name}`, { method: 'POST', headers }, resolve)
      .on('error', reject)
      .end(body),
  )
    .then(answer => text(answer).then(said => (answer.statusCode === 200 ? 'ok' : said)))
    .catch((error: Error) => error.message)
}

export const quietCall: Call = { name: 'put', room: 'quiet', user: 'ada', body: JSON.stringify('x'.repeat(2_000)) }

/** Resolves when the pusher has met its limit, with the function that stops it. */
export function startPushing(url: string, { meets, callers, call }: Push): Promise<() => Promise<unknown>> {
  let isStopped = false
  return new Promise(resolve => {
    const stop = () => {
      isStopped = true
      return Promise.all(loops)
    }
    const loops = Array.from({ length: callers }, async (_, caller): Promise<void> => {
      while (!isStopped) {
        const outcome = await send(url, call(caller))
        if (meets === undefined ? outcome === 'ok' : outcome.includes(`(limit ${meets})`)) resolve(stop)
        await sleep(20)
      }
    })
  })
}
