/** The bytes on the socket of a member, for the work of an app. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { hexEncode } from '../../../src/base/hex.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { collection, type Database } from '../../../src/index.ts'
import { until } from '../../released/board-content.ts'
import { Site } from '../../released/board-site.ts'
import { startProxy, type TcpProxy } from '../../support/tcp-proxy.ts'
import { current } from '../any-build.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const random = seededRandom('member traffic')
const hex = (bytes: number): string => hexEncode(randomBytes(random, bytes))
const words = Array.from({ length: 300 }, () => hex(3))
const prose = (length: number): string => Array.from({ length }, () => random.pick(words)).join(' ')
const cards = Array.from({ length: 500 }, () => ({ id: hex(16), text: prose(10) }))
const notes = [
  { id: 'long', text: prose(3000) },
  { id: 'photo', text: 'At the lake', photo: randomBytes(random, 400_000) },
]

const schema = z.object({ id: z.string(), text: z.string(), photo: z.custom<Uint8Array>().optional() })
const collections = {
  cards: collection({ key: 'id', schema, indexes: { search: { words: ['text'] } } }),
  notes: collection({ key: 'id', schema }),
}
const allow = () => true
const rules: Rules = {
  version: 1,
  strict: true,
  collections,
  authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
  access: () => 'member',
  members: { write: 'deny' },
  write: {
    zeros: { prefix: ['zeros'], allow },
    cards: { collection: 'cards', allow },
    notes: { collection: 'notes', allow },
  },
}

let folder: TemporaryFolder
let site: Site
let proxy: TcpProxy

beforeEach(() => {
  folder = temporaryFolder()
  site = new Site(folder.path)
})

afterEach(async () => {
  await site.close()
  proxy.close()
  folder.remove()
  expect(site.errors).toEqual([])
})

async function start(compress?: boolean) {
  const listener = await site.listen()
  const startHost = () => site.host(current, 'host', { rules, sleepAfterMs: 200 }, listener)
  const host = await startHost()
  await host.rooms.create('home')
  proxy = await startProxy(Number(new URL(listener.url).port))
  /** Returns the bytes of one opening. */
  async function visit(token: string, work: (db: Database<typeof collections>) => Promise<unknown>): Promise<number> {
    const before = proxy.bytes()
    const cluster = { host: `http://${proxy.address}/db`, room: 'home', token, compress }
    const db = await site.user<Database<typeof collections>>(current, token, listener, { cluster, collections })
    await until('the host is reached', () => db.cluster.status().health === 'ok')
    await work(db)
    await db.close()
    return proxy.bytes() - before
  }
  return { host, startHost, visit }
}

test('indexed documents take about their size as JSON, in each direction', async () => {
  const { visit } = await start()
  const { length } = JSON.stringify(cards)
  expect(await visit('ada', db => db.collections.cards.insertMany(cards))).toBeLessThan(1.5 * length)
  expect(
    await visit('bob', async db =>
      expect(await db.collections.cards.count({}, { consistency: 'linearizable' })).toBe(500),
    ),
  ).toBeLessThan(length)
})

test.each(['sleeps', 'restarts'])('a member gets only the keys that it has missed, if its room %s', async event => {
  const { host, startHost, visit } = await start()
  await host.use('home', async db => {
    for (let n = 0; n < 100; n++) await db.put(['ballast', n], randomBytes(random, 20_000))
  })
  await visit('ada', db => db.collections.notes.insertMany(notes))
  expect(await visit('bob', async () => {})).toBeGreaterThan(2_400_000)
  const typing = await visit('ada', async db => {
    for (const { id, text } of notes)
      for (let keys = 1; keys <= 10; keys++)
        await db.draft.notes.update(id, { text: '!'.repeat(keys) + text }).committed
  })
  expect(typing).toBeLessThan(50_000)
  if (event === 'restarts') await host.close().then(startHost)
  else await until('the room sleeps', () => host.stats().awake === 0)
  const returning = await visit('bob', async db => {
    // With `offline: true`, a default read uses the copy if the download takes over 1.5 seconds.
    const found = await db.collections.notes.find({}, { consistency: 'linearizable' })
    expect(found.map(({ text }) => text)).toEqual(notes.map(({ text }) => '!'.repeat(10) + text))
    expect(Buffer.compare(found[1]!.photo!, notes[1]!.photo!)).toBe(0)
  })
  expect(returning).toBeLessThan(40_000)
})

test.each([20_000, 400_000])('with compress: false, %i zeros travel whole each time', async length => {
  const { visit } = await start(false)
  const bytes = await visit('ada', async db => {
    for (const _ of [1, 2]) await db.put('zeros', new Uint8Array(length), { timeoutMs: 30_000 })
  })
  expect(bytes).toBeGreaterThan(4 * length)
})
