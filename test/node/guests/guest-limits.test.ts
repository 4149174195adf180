/** Limits count for each user, whatever its connections, and a refusal names its limit. */
import { randomBytes } from 'node:crypto'
import { afterEach, describe, expect, it } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import type { GuestLimits } from '../../../src/hosting/sync/rules/limits.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost, type TestHost } from './guest-kit.ts'
import { RawGuest } from './raw-guest.ts'

const opened: Database[] = []
let host: TestHost

afterEach(async () => {
  await Promise.all(opened.splice(0).map(db => db.close()))
  await host.close()
})

async function start(limits: Partial<GuestLimits>, trustProxy?: readonly string[]): Promise<void> {
  const write = { all: { prefix: [], allow: () => true } }
  host = await startHost({ ...strict, version: 1, read: () => [[]], write, guests: { limits } }, undefined, trustProxy)
}

/** Each is another device. */
async function user(sub: string): Promise<Database> {
  const db = await openDatabase({ name: 'page', cluster: { guest: host.address, token: () => host.invite({ sub }) } })
  opened.push(db)
  return db
}

const over = (limit: string) => ({ code: 'TIMEOUT', message: expect.stringContaining(`(limit ${limit})`) })
const text = 'x'.repeat(3_000)

describe('a user', () => {
  it.each<[keyof GuestLimits, Partial<GuestLimits>, (db: Database) => Promise<unknown>]>([
    ['requestsPerSecond', { requestsPerSecond: 0.01, requestsBurst: 1 }, db => db.get('a')],
    ['writesPerSecond', { writesPerSecond: 0.01, writesBurst: 1 }, db => db.put('b', 1)],
    ['bytesPerSecond', { bytesPerSecond: 0.01, bytesBurst: 2_000 }, db => db.get('a')],
    ['bytesPerDay', { bytesPerDay: 5_000 }, db => db.put('b', randomBytes(3_000))],
  ])('does not get %s anew with another open', async (name, limits, use) => {
    await start(limits)
    await host.db.put('a', text)
    const first = await user('ada')
    await use(first)
    await first.close()
    await use(await user('bob'))
    await expect(use(await user('ada'))).rejects.toMatchObject(over(name))
  })

  it('does not get bytesPerDay anew from another host', async () => {
    await start({ bytesPerDay: 5_000 })
    await (await user('ada')).put('a', text)
    await host.restart()
    await expect((await user('ada')).put('b', text)).rejects.toMatchObject(over('bytesPerDay'))
  })

  it('shares its watches among its connections', async () => {
    await start({ watches: 1 })
    /** Resolves when a watch of this connection has reported a write. */
    async function watch(db: Database): Promise<void> {
      const next = db.watch({ prefix: ['a'] }).next()
      const writing = setInterval(() => void host.db.put(['a', 1], 1), 20)
      await next.finally(() => clearInterval(writing))
    }
    const [first, second] = [await user('ada'), await user('ada')]
    await watch(first)
    await expect(watch(second)).rejects.toMatchObject(over('watches'))
    await first.close()
    await expect.poll(() => host.db.cluster.guests()[0]?.connections).toBe(1)
    await watch(second)
  })

  it.each<[keyof GuestLimits, Partial<GuestLimits>, (db: Database, i: number) => Promise<unknown>]>([
    ['watches', { watches: 3 }, (db, i) => db.watch({ prefix: ['w', i] }).next()],
    ['bytesPerSecond', { bytesPerSecond: 0.01, bytesBurst: 8_000 }, (db, i) => db.get(['a', i])],
    ['writesPerSecond', { writesPerSecond: 0.01, writesBurst: 3 }, (db, i) => db.put(['b', i], 1)],
    ['bytesPerDay', { bytesPerDay: 11_000 }, (db, i) => db.put(['b', i], randomBytes(3_000))],
  ])('keeps to %s with requests that come at once', async (name, limits, use) => {
    await start(limits)
    const numbers = [0, 1, 2, 3, 4]
    for (const i of numbers) await host.db.put(['a', i], text)
    const devices = [await user('ada'), await user('ada')]
    const watched = numbers.map(i => ({ type: 'put' as const, key: ['w', i, 0], value: 1 }))
    const writing = setInterval(() => void host.db.batch(watched).catch(() => {}), 20)
    const outcomes = await Promise.allSettled(devices.flatMap(db => numbers.map(i => use(db, i))))
    clearInterval(writing)
    const refusals = outcomes.flatMap(outcome => (outcome.status === 'rejected' ? [outcome.reason] : []))
    expect(refusals).toMatchObject(Array(7).fill(over(name)))
  })

  it('shares its snapshots, and hears of that limit before its call times out', async () => {
    await start({ snapshots: 1, snapshotMs: 60_000 })
    const [first, second] = [await user('ada'), await user('ada')]
    await first.snapshot()
    await expect(second.snapshot()).rejects.toMatchObject(over('snapshots'))
    const waiting = second.snapshot()
    await first.close()
    await waiting
  })

  describe('that has read 5,000 keys', () => {
    async function readMany(from: Pick<Database, 'getMany'>): Promise<void> {
      for (let page = 0; page < 5; page++) await from.getMany(Array.from({ length: 1000 }, (_, at) => [page, at]))
    }
    /** The refusals of more reads than the host allows at once. */
    async function flood(db: Database, timeoutMs?: number): Promise<unknown[]> {
      const reads = await Promise.allSettled(Array.from({ length: 60 }, (_, at) => db.get(at, { timeoutMs })))
      return reads.flatMap(read => (read.status === 'rejected' ? [read.reason] : []))
    }

    it('in a transaction waits for its requests with reads, writes, snapshots and watches', async () => {
      await start({ requestsBurst: 20, requestsPerSecond: 100 })
      const db = await user('ada')
      await db.transaction(readMany)
      const watched = db.watch({ prefix: ['w'] }).next()
      const [refusals] = await Promise.all([flood(db), db.put('b', 1), db.snapshot()])
      expect(refusals).toEqual([])
      const writing = setInterval(() => void host.db.put(['w', 1], 1), 20)
      await watched.finally(() => clearInterval(writing))
    })

    it('in a transaction waits only within timeoutMs', async () => {
      await start({ requestsBurst: 60, requestsPerSecond: 20 })
      const db = await user('ada')
      await db.transaction(readMany)
      expect(await flood(db, 200)).toContainEqual(expect.objectContaining({ code: 'TIMEOUT' }))
    })

    it('in its own snapshot is refused at once', async () => {
      await start({ requestsBurst: 60, requestsPerSecond: 20 })
      const db = await user('ada')
      await readMany(await db.snapshot())
      expect(await flood(db)).toContainEqual(expect.objectContaining(over('requestsPerSecond')))
    })
  })

  it('is told which limit a value exceeds', async () => {
    await start({ valueBytes: 100 })
    await expect((await user('ada')).put('a', text)).rejects.toMatchObject({ ...over('valueBytes'), code: 'TOO_LARGE' })
  })
})

describe('a connection', () => {
  /** As a browser, which cannot see an HTTP status. Returns the host's refusal, if there is one. */
  async function refusalFor(forwardedFor: string): Promise<unknown> {
    const guest = new RawGuest(host.address, { origin: 'https://shop.example', 'x-forwarded-for': forwardedFor })
    await guest.opened
    guest.send(Uint8Array.of(1, ...guest.hello))
    await guest.until(() => guest.received.length > 0)
    return guest.received.find(({ type }) => type === 'refused')
  }

  it.each(['links', 'linksPerAddress', 'handshakesPerSecond'])('above %s is told so', async limit => {
    await start({ [limit]: 1 })
    await refusalFor('192.0.2.1')
    await expect.poll(() => refusalFor('192.0.2.2')).toMatchObject(over(limit))
  })

  it('that is refused makes one line for the operator, and its guest in Node learns the limit, too', async () => {
    await start({ linksPerAddress: 1 })
    const db = await user('ada')
    await host.restart()
    await RawGuest.in(host.address, 'admitted')
    const read = () => db.get('a', { timeoutMs: 100 }).catch(error => error)
    await expect.poll(read).toMatchObject(over('linksPerAddress'))
    await refusalFor('192.0.2.1')
    expect(host.reports).toMatchObject([over('linksPerAddress')])
  })

  it('counts for the address that a trusted proxy names', async () => {
    await start({ linksPerAddress: 1 }, ['loopback'])
    for (const address of ['192.0.2.1', '192.0.2.2', '2001:db8::1']) expect(await refusalFor(address)).toBe(undefined)
    for (const address of ['192.0.2.9, 192.0.2.1', '192.0.2.2:4711', '[2001:db8::2]:4711', '192.0.2.1, 127.0.0.2'])
      expect(await refusalFor(address), address).toMatchObject(over('linksPerAddress'))
  })
})
