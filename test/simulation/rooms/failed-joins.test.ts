/** A device commits nothing alone around a join, and after one that has failed (INVITE8). */
import { describe, expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { Database } from '../../../src/index.ts'
import { Joins } from '../../../src/kv/database/cluster/joins.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import type { GivenJoin } from '../../../src/kv/ports/join-options.ts'
import type { Backend } from '../../../src/kv/ports/ports.ts'
import { browserWith } from '../tabs/shared-tabs-setup.ts'
import { via, witnessWorld } from '../witnesses/witness-world.ts'

const codeOf = ({ code }: { code: string }): string => code
const healthOf = (db: Database): string => db.cluster.status().health
const patiently = { timeoutMs: Number.POSITIVE_INFINITY }

/** As the option `cluster` of `openDatabase`. */
const openFor = (core: Backend, join: GivenJoin) => new Joins(core).join(join, true)

const buy = (db: Pick<Database, 'put'>, options?: { timeoutMs: number }): Promise<string> =>
  db.put('seat', 'bob', { ifVersion: null, ...options }).then(() => 'sold', codeOf)

/** A call of each kind that must not run on the device's own log. */
const callsOf = (db: Database): Promise<unknown[]> =>
  Promise.all([
    buy(db),
    buy(db, patiently),
    buy(db.space('shop')),
    db.get('seat', { consistency: 'linearizable' }).catch(codeOf),
    db.transaction(async tx => tx.put('seat', (await tx.get('seat')) ?? 'bob'), patiently).catch(codeOf),
    db.export()[Symbol.asyncIterator]().next().catch(codeOf),
  ])
const allRefused = Array.from({ length: 6 }, () => 'NOT_MEMBER')

/** The room has sold the seat. The phone is new. */
async function world(seed: string, { hasOwnData = false } = {}) {
  const w = await witnessWorld(seed, { witness: false })
  await w.run(w.laptop.db.put('seat', 'ada'))
  const phone = await w.open('phone')
  if (hasOwnData) await w.run(phone.db.put('theme', 'dark'))
  const { room, secret } = decodeLink(w.link)
  return { ...w, phone, byName: { room, secret, signaling: via } }
}

async function afterFailedJoin(seed: string) {
  const w = await world(seed)
  w.cluster.isolate('phone')
  const { db } = w.phone
  const healths: string[] = []
  db.cluster.subscribe(({ health }) => void (healths.at(-1) === health || healths.push(health)))
  const failing = db.cluster.join(w.link, { timeoutMs: 1000 }).catch(error => [codeOf(error), healthOf(db)])
  const held = callsOf(db)
  return { ...w, db, healths, failure: await w.run(failing), held: await w.run(held) }
}

describe('an empty device', () => {
  test.each([undefined, true])('buys in the room, from the call of a join with bootstrap %s', async bootstrap => {
    const { run, phone, byName } = await world('early click')
    const joining = phone.db.cluster.join({ ...byName, bootstrap })
    expect(await run(Promise.all([buy(phone.db), joining]))).toEqual(['CONFLICT', undefined])
  })

  test('fails the held calls with its join, and the later ones', async () => {
    const { cluster, run, db, failure, held, healths } = await afterFailedJoin('held calls')
    expect([failure, held]).toEqual([['TIMEOUT', 'left'], allRefused])
    expect(await run(callsOf(db))).toEqual(allRefused)
    await cluster.advance(60_000)
    expect(await run(callsOf(db))).toEqual(allRefused)
    expect(healths.slice(healths.indexOf('electing'))).toEqual(['electing', 'left'])
    await expect(run(db.put('seat', 'bob'))).rejects.toThrow(
      "this peer's join has failed: join again, or call cluster.leave() to use this database alone",
    )
  })

  test('gives up on a resting leader that admits it, and has lost its majority', async () => {
    const cluster = simulate('nq')
    const run = <T>(work: Promise<T>) => cluster.run(work)
    const [laptop, phone, ...others] = ['l', 'p', 't', 'u'].map(name => cluster.peer(name)) as [
      SimulatedPeer,
      SimulatedPeer,
      ...SimulatedPeer[],
    ]
    await run((await laptop.open()).put('seat', 'ada'))
    const link = await run(laptop.db.cluster.share({ via }))
    for (const other of others) await other.open()
    for (const { db } of others) await run(db.cluster.join(link))
    await cluster.advance(30_000)
    for (const other of others) other.crash()
    await cluster.advance(5000)
    const joining = (await phone.open()).cluster.join(link).catch(codeOf)
    await cluster.advance(3000)
    expect(phone.db.cluster.members()).toHaveLength(4)
    expect(await run(joining)).toBe('NO_QUORUM')
    expect([healthOf(phone.db), await run(buy(phone.db))]).toEqual(['left', 'NOT_MEMBER'])
    for (const other of others) await other.open()
    await run(phone.db.cluster.join(link))
    expect(await run(buy(phone.db))).toBe('CONFLICT')
  })

  test('joins later', async () => {
    const { cluster, run, db, link } = await afterFailedJoin('again')
    cluster.heal()
    await run(db.cluster.join(link))
    expect([healthOf(db), await run(buy(db))]).toEqual(['ok', 'CONFLICT'])
  })

  test.each<[string, (db: Database) => Promise<unknown>]>([
    ['leave', db => db.cluster.leave()],
    ['share', db => db.cluster.share({ via, witness: false })],
  ])('goes on after %s, without the calls that it has held', async (_, goOn) => {
    const { cluster, run, db } = await afterFailedJoin('alone')
    await run(goOn(db))
    await cluster.advance(10_000)
    expect([await run(db.get('seat')), await run(buy(db))]).toEqual([undefined, 'sold'])
  })

  test('goes on after leave, also if its join has ended amid a snapshot', async () => {
    const { cluster, run, laptop, phone, link } = await world('amid a snapshot')
    for (let n = 0; n < 20; n++) await run(laptop.db.put('photo', `${n}`.repeat(5000)))
    cluster.shape('phone', { roundTripMs: 100, bytesPerMs: 5 })
    const { db } = phone
    expect(await run(db.cluster.join(link, { timeoutMs: 3000, compress: false }).catch(codeOf))).toBe('TIMEOUT')
    await cluster.advance(5000)
    expect([coreOf(phone).peer.room!.isAdmitted, await run(buy(db))]).toEqual([false, 'NOT_MEMBER'])
    await run(db.cluster.leave())
    expect([healthOf(db), await run(buy(db))]).toEqual(['solo', 'sold'])
  })

  test('stays out if a later merge fails, too', async () => {
    const { run, db, link } = await afterFailedJoin('merge fails')
    await run(db.cluster.join(link, { onConflict: 'merge', timeoutMs: 1000 }).catch(codeOf))
    expect(await run(buy(db))).toBe('NOT_MEMBER')
  })
})

describe('a database that is opened for a room', () => {
  test.each(['link', 'name'])('by its %s sells nothing beside it with data of its own', async way => {
    const { cluster, run, phone, link, byName } = await world('own data', { hasOwnData: true })
    cluster.isolate('phone')
    await run(openFor(coreOf(phone), way === 'link' ? link : byName))
    const held = buy(phone.db, patiently)
    await cluster.advance(10_000)
    await expect(run(phone.db.put('seat', 'bob'))).rejects.toMatchObject({
      code: 'NO_QUORUM',
      message: expect.stringContaining("join with onConflict: 'merge', or call cluster.leave()"),
    })
    cluster.heal()
    expect(await run(held)).toBe('NOT_MEMBER')
    expect([healthOf(phone.db), await run(callsOf(phone.db))]).toEqual(['left', allRefused])
    expect(await run(phone.db.getMany(['theme', 'seat'], { consistency: 'local' }))).toEqual(['dark', undefined])
    await run(phone.db.cluster.join(link, { onConflict: 'merge' }))
    expect(await run(phone.db.getMany(['theme', 'seat']))).toEqual(['dark', 'ada'])
  })

  test.each(['link', 'name'])('by its %s is merged by a join that comes while it still looks', async way => {
    const { cluster, run, laptop, phone, link, byName } = await world('early merge', { hasOwnData: true })
    const given = way === 'link' ? { link } : byName
    cluster.isolate('phone')
    await run(openFor(coreOf(phone), given))
    const { cluster: calls } = phone.db
    const merge = { onConflict: 'merge' } as const
    const merging = way === 'link' ? calls.join(link, merge) : calls.join({ ...byName, ...merge })
    await cluster.advance(1000)
    expect(await run(phone.db.put('font', 'serif').then(() => 'written', codeOf))).toBe('written')
    cluster.heal()
    await run(merging)
    expect(await run(laptop.db.getMany(['theme', 'font']))).toEqual(['dark', 'serif'])
  })

  test('stays out at each opening while it remembers the link, until it leaves', async () => {
    const { run, phone, link, until } = await world('remembered', { hasOwnData: true })
    await run(openFor(coreOf(phone), link))
    await until(phone, { health: 'left' })
    await run(phone.db.close())
    await phone.open()
    expect(await run(buy(phone.db))).toBe('NOT_MEMBER')
    await run(phone.db.cluster.leave())
    await run(phone.db.close())
    await phone.open()
    expect(await run(buy(phone.db))).toBe('sold')
  })

  test.each([false, true])('commits no held call after leave; data of its own: %s', async hasOwnData => {
    const { cluster, run, phone, link } = await world('leave', { hasOwnData })
    cluster.isolate('phone')
    await run(openFor(coreOf(phone), link))
    const held = callsOf(phone.db)
    await cluster.advance(100)
    await run(phone.db.cluster.leave())
    expect(await run(held)).toEqual(allRefused)
    await cluster.advance(10_000)
    expect(await run(phone.db.get('seat'))).toBeUndefined()
  })
})

test.each([
  ['data of its own', true, 'fail'],
  ['a merge', false, 'merge'],
] as const)('an awaited join with %s leaves the database as it was', async (_, hasOwnData, onConflict) => {
  const { cluster, run, phone, link } = await world('as it was', { hasOwnData })
  cluster.isolate('phone')
  await run(phone.db.cluster.join(link, { onConflict, timeoutMs: 1000 }).catch(codeOf))
  await cluster.advance(500)
  expect([healthOf(phone.db), await run(buy(phone.db))]).toEqual(['solo', 'sold'])
})

test('the error says whether the peer has left, or was removed', async () => {
  const { run, open, laptop, phone, link, until } = await world('causes')
  const tablet = await open('tablet')
  for (const { db } of [phone, tablet]) await run(db.cluster.join(link))
  await run(laptop.db.cluster.remove(phone.db.cluster.status().self))
  await until(phone, { health: 'left' })
  await expect(run(phone.db.put('a', 1))).rejects.toThrow('this peer was removed from its cluster:')
  await run(tablet.db.cluster.leave())
  await expect(run(tablet.db.put('a', 1))).rejects.toThrow('this peer has left its cluster:')
})

describe('shared tabs', () => {
  const absent = { room: 'away', secret: 'hs1_awayawayawayawayawayawayaway', signaling: via, bootstrap: false }

  test('a new holder learns that the join has failed, until a tab leaves', async () => {
    const { cluster, browser, dbs, run } = await browserWith(3)
    const [, db, other] = dbs
    expect(await run(db.cluster.join({ ...absent, timeoutMs: 1000 }).catch(codeOf))).toBe('TIMEOUT')
    for (let holders = 0; holders < 2; holders++) {
      await cluster.advance(500)
      browser.crashWorker()
      expect([await run(buy(other)), healthOf(other)]).toEqual(['NOT_MEMBER', 'left'])
    }
    await run(db.cluster.leave())
    await cluster.advance(500)
    browser.crashWorker()
    expect(await run(buy(other))).toBe('sold')
  })

  test('a new holder does not commit what the last one has held for its join', async () => {
    const { cluster, browser, dbs, run } = await browserWith(2)
    const [holder, db] = dbs
    holder.cluster.join(absent).catch(codeOf)
    await cluster.advance(100)
    const held = buy(db)
    await cluster.advance(100)
    browser.crashWorker()
    expect(await run(held)).not.toBe('sold')
    await run(db.cluster.leave())
    expect(await run(db.get('seat'))).toBeUndefined()
  })
})
