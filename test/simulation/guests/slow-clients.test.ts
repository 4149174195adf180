/** Large values between a host and its clients, on slow and on far lines, in virtual time. */
import { describe, expect, it } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, DatabaseEvent, NoNames, Transaction } from '../../../src/api/types.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { equalBytes } from '../../../src/base/bytes.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import type { Device, GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { ShapedLine } from '../shaped-line.ts'
import { GuestWorld } from './guest-world.ts'

const mebibyte = 1024 * 1024
/** With its encoding, it is about the largest value. */
const film = randomBytes(seededRandom('film'), 16 * mebibyte - 16)
const photo = film.slice(0, 2 * mebibyte)
const mutators = { attach: (tx: Transaction, file: Uint8Array) => tx.put('file', file) }
const isFile = (value: unknown, file: Uint8Array): boolean => value instanceof Uint8Array && equalBytes(value, file)

async function scene() {
  const cluster = simulate('slow clients')
  const [host, phone] = [cluster.peer('host'), cluster.peer('phone')]
  await host.open()
  const world = new GuestWorld(cluster, 'slow clients')
  const { clock, random } = cluster.world.process('page').platform
  const line = new ShapedLine(world, clock, { bytesPerMs: 62.5, roundTripMs: 300 })
  const limits = { valueBytes: 16 * mebibyte, messageBytes: 17 * mebibyte, bytesPerDay: 1e9 }
  const rules: Rules = {
    ...strict,
    version: 1,
    authenticate: async token => ({ sub: token.split(' ')[0]!, expiresMs: Number(token.split(' ')[1]) }),
    access: async (who, db) => !(await db.get('removed')) && (who.id === 'token:member' ? 'member' : 'guest'),
    read: () => [[]],
    write: { all: { prefix: [], allow: () => true } },
    calls: withAnyArgs(mutators),
    guests: { limits },
  }
  await cluster.run(world.serve(host, rules))
  const device: Device = {
    hasReplica: async () => false,
    noteReplica: async () => {},
    open: to => phone.start().then(() => Replica.open(coreOf(phone), to)),
  }
  const troubles: DatabaseEvent[] = []
  const onEvent = (event: DatabaseEvent): void => {
    if (event.type === 'error' || (event.type === 'health' && event.health !== 'ok')) troubles.push(event)
  }
  async function enter(user: string, tokenMs = 60_000) {
    const db = await world.member(
      device,
      clock,
      () => false,
      async () => `${user} ${clock.wall() + tokenMs}`,
    )
    const { core } = db as unknown as { readonly core: GuestCore }
    core.events(onEvent)
    const outbox = await openFileOutbox(createMemoryDirectory(), random)
    await openDrafts(db, { core, outbox, mutators, random, onEvent, offline: true, elsewhere: draftsOf(core) })
    return db as unknown as Database<NoNames, { attach: Uint8Array }>
  }
  function expectOnce({ length }: Uint8Array): void {
    expect([line.connections, troubles, world.reports]).toEqual([1, [], []])
    expect(Math.max(line.bytes.up, line.bytes.down) / length).toBeLessThan(1.05)
  }
  const sleep = (ms: number) => pause(clock, ms)
  return { cluster, world, host: host.db, line, clock, troubles, enter, expectOnce, sleep }
}

const story = (title: string, run: (given: Awaited<ReturnType<typeof scene>>) => Promise<void>): void =>
  it(title, async () => {
    const made = await scene()
    await made.cluster.run(() => run(made), 900_000)
  })

describe.each(['guest', 'member'])('CHUNK3 a %s at 0.5 Mbit/s, whose token expires each minute', user => {
  for (const way of ['draft', 'put'])
    story(`sends 16 MiB once as a ${way}, beside a live result`, async ({ enter, host, expectOnce }) => {
      const db = await enter(user)
      const live = db.live(['file'], state => state.get('file'))
      live.subscribe(() => {})
      await live.ready
      await (way === 'put' ? db.put('file', film) : db.mutate.attach(film).committed)
      expect([await host.get('file'), live.current].map(value => isFile(value, film))).toEqual([true, true])
      expectOnce(film)
    })

  story('opens a room with 16 MiB, and gets them once', async ({ enter, host, expectOnce }) => {
    await host.put('file', film)
    const db = await enter(user)
    for (const _ of [1, 2]) expect(isFile(await db.get('file'), film)).toBe(true)
    expectOnce(film)
  })

  story('keeps a transaction and its snapshot during transfers', async ({ enter, host, line, troubles }) => {
    const db = await enter(user)
    await host.put('file', photo)
    await db.transaction(async tx => tx.put('copy', [await tx.get('file'), await tx.get('title')]), { retries: 0 })
    expect(isFile(((await host.get('copy')) as unknown[])[0], photo)).toBe(true)
    expect([line.connections, troubles]).toEqual([1, []])
  })
})

story(
  'CHUNK1 reads pass transfers in both directions, and writes keep their order',
  async ({ enter, host, clock, sleep }) => {
    await host.put('other', photo)
    const db = await enter('guest')
    const transfers = Promise.all([db.get('other'), db.put('file', photo), db.put('file', 'later')])
    await sleep(10_000)
    const startMs = clock.now()
    await db.get('title', { consistency: 'linearizable' })
    // The first window takes two seconds in each direction, and the transfers take 34.
    expect(clock.now() - startMs).toBeLessThan(6_000)
    await transfers
    expect(await host.get('file')).toBe('later')
  },
)

story('many small answers count as one transfer', async ({ enter, host, troubles }) => {
  await host.put('icon', photo.slice(0, 16_000))
  const db = await enter('guest')
  const reads = Array.from({ length: 80 }, () => db.get('icon', { consistency: 'linearizable' }))
  expect([(await Promise.all(reads)).length, troubles]).toEqual([80, []])
})

story('16 MiB take few round trips at 100 Mbit/s', async ({ enter, line, clock }) => {
  line.shape.bytesPerMs = 12_500
  const db = await enter('guest')
  for (const transfer of [() => db.put('file', film), () => db.get('file')]) {
    const startMs = clock.now()
    await transfer()
    expect((clock.now() - startMs - film.length / 12_500) / 300).toBeLessThan(5)
  }
})

story('a call times out when its transfer stalls', async ({ enter, line, sleep, clock }) => {
  const db = await enter('guest')
  const put = db.put('file', photo, { timeoutMs: 2_000 }).catch(error => error)
  await sleep(10_000)
  const startMs = clock.now()
  line.stall(40_000)
  expect(await put).toMatchObject({ code: 'COMMIT_UNKNOWN' })
  expect(clock.now() - startMs).toBeGreaterThan(2_000)
  expect(clock.now() - startMs).toBeLessThan(8_000)
})

story('a draft whose upload stalls is not sent again', async ({ enter, line, sleep }) => {
  const { committed } = (await enter('guest', 1e9)).mutate.attach(photo)
  await sleep(10_000)
  line.stall(35_000)
  await committed
  await sleep(20_000)
  expect(line.bytes.up / photo.length).toBeLessThan(1.05)
})

story('the refusal of a removed user follows the answer that was due', async ({ enter, host, sleep }) => {
  await host.put('file', photo)
  const db = await enter('guest')
  const reading = db.get('file')
  await sleep(5_000)
  await host.put('removed', true)
  expect(isFile(await reading, photo)).toBe(true)
  await sleep(1_000)
  expect(db.cluster.status().health).toBe('left')
})
