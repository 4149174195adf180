/** Joins with `onConflict` that have to wait for the room, and those of a member (ROOM13-15). */
import { expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import type { Database } from '../../../src/index.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { isDeep } from '../../support/seeds.ts'
import { advanceUntil } from '../../support/virtual-time.ts'

const merging = { onConflict: 'merge' } as const
const decisions = ['merge', 'discard-local'] as const
const ignore = (): void => {}

interface Device {
  readonly db: Pick<Database, 'scan'>
}

/** The laptop has the only vote, and the phone has joined it. Notes name their device. */
async function household(seed: string, { isPhoneMember = true } = {}) {
  const cluster = simulate(seed)
  const mutators = { note: (tx: { put(key: string[], value: string): void }, id: string) => tx.put(['note', id], id) }
  const device = (name: string) => cluster.peer(name, { mutators })
  const [laptop, phone, tablet] = [device('laptop'), device('phone'), device('tablet')]
  for (const peer of [laptop, phone, tablet]) await peer.open()
  for (const { db, name } of [laptop, tablet]) await cluster.run(db.put(['note', name], name))
  const link = await cluster.run(laptop.db.cluster.share({ via: 'wss://app.example/signal' }))
  if (isPhoneMember) await cluster.run(phone.db.cluster.join(link))
  await cluster.advance(2000)
  const notesOf = async ({ db }: Device): Promise<string> =>
    (await cluster.run(db.scan({ prefix: 'note' }, { consistency: 'local' }).toArray()))
      .map(({ value }) => value)
      .join()
  return { cluster, laptop, phone, tablet, link, notesOf }
}

test.each(decisions)('ROOM13 with %s, a device keeps its data while the room has no leader', async onConflict => {
  const { cluster, laptop, tablet, link, notesOf } = await household('no leader')
  laptop.crash()
  await expect(cluster.run(tablet.db.cluster.join(link, { onConflict }))).rejects.toMatchObject({ code: 'NO_QUORUM' })
  expect(await notesOf(tablet)).toBe('tablet')
  await cluster.run(joinOnOpen(coreOf(tablet), { link, onConflict }))
  await cluster.advance(8000)
  expect(await notesOf(tablet)).toBe('tablet')
  await cluster.run(tablet.db.mutate.note('draft').kept)
  await laptop.open()
  await cluster.advance(15_000)
  expect(await notesOf(laptop)).toBe(onConflict === 'merge' ? 'draft,laptop,tablet' : 'draft,laptop')
})

const steps = {
  'has dropped its data': () => true,
  'has heard the leader': (raft: { term: number }) => raft.term > 0,
  'has a part of the log': (raft: { lastIndex: number }) => raft.lastIndex > 0,
}
const interruptions = Object.keys(steps).flatMap(step =>
  ['is killed', 'stays on', 'leaves'].map(then => [step as keyof typeof steps, then] as const),
)

test.each(interruptions)('ROOM14 a device that %s, loses the room and %s gets its data back', async (step, then) => {
  const { cluster, laptop, tablet, link, notesOf } = await household('interrupted')
  for (let n = 0; n < 8; n++) await cluster.run(laptop.db.put(['photo', n], new Uint8Array(200_000)))
  cluster.shape('tablet', { bytesPerMs: 1000 })
  tablet.db.cluster.join(link, merging).catch(ignore)
  const core = coreOf(tablet)
  await advanceUntil(
    cluster,
    () => core.timeline() === coreOf(laptop).timeline() && steps[step](core.peer.summary().raft),
  )
  laptop.crash()
  cluster.isolate('tablet')
  await cluster.run(tablet.db.mutate.note('draft').kept)
  if (then === 'is killed') {
    tablet.crash('kept')
    await tablet.open()
    expect(await notesOf(tablet)).toContain('tablet')
  } else if (then === 'leaves') await cluster.run(tablet.db.cluster.leave())
  const live = tablet.db.live(['notes'], read => read.getMany(['draft', 'tablet'].map(id => ['note', id])))
  live.subscribe(ignore)
  cluster.heal()
  await cluster.advance(15_000)
  expect([await notesOf(tablet), live.current]).toEqual([expect.stringContaining('tablet'), ['draft', 'tablet']])
  await cluster.run(tablet.db.put(['note', 'tablet'], 'edited'))
  await laptop.open()
  if (then === 'leaves') await cluster.run(tablet.db.cluster.join(link, merging))
  await cluster.advance(20_000)
  expect([await notesOf(laptop), await notesOf(tablet)]).toEqual(['draft,laptop,edited', 'draft,laptop,edited'])
})

test('STAGE6 no call answers from the empty store while a cancelled merge gets its data back', async () => {
  const { cluster, tablet, link } = await household('cancelled')
  const { db } = tablet
  await cluster.run(Promise.all([db.put('tickets', 500), db.space('hall').put('tickets', 500)]))
  const { clusterId } = db.cluster.status()
  const cancel = new AbortController()
  db.cluster.join(link, { ...merging, signal: cancel.signal }).catch(ignore)
  await advanceUntil(cluster, () => db.cluster.status().clusterId !== clusterId)
  cluster.isolate('tablet')
  cancel.abort()
  const calls: Promise<unknown>[] = []
  for (; calls.length === 0 || db.cluster.status().merge !== undefined; await cluster.advance(2))
    for (const part of [db, db.space('hall')])
      calls.push(
        part.get('tickets'),
        part.get('tickets', { consistency: 'local' }),
        part.transaction(tx => tx.get('tickets')),
        part.add('tickets', 1).then(({ value }) => value),
      )
  const answers = (await cluster.run(Promise.allSettled(calls))).flatMap(one => ('value' in one ? [one.value] : []))
  expect(answers.length).toBeGreaterThan(8)
  expect(answers.filter(count => !(Number(count) >= 500))).toEqual([])
})

test('discard-local also discards what an interrupted merge has put aside', async () => {
  const { cluster, laptop, tablet, link, notesOf } = await household('second thought')
  tablet.db.cluster.join(link, merging).catch(ignore)
  await advanceUntil(cluster, () => coreOf(tablet).timeline() === coreOf(laptop).timeline())
  cluster.isolate('tablet')
  const leaving = tablet.db.cluster.leave()
  await cluster.run(Promise.all([leaving, joinOnOpen(coreOf(tablet), { link, onConflict: 'discard-local' })]))
  cluster.heal()
  await cluster.advance(20_000)
  expect([await notesOf(laptop), await notesOf(tablet)]).toEqual(['laptop', 'laptop'])
})

/** The phone has created the room again while the laptop was off, and both have written since. */
async function split(seed: string) {
  const home = await household(seed, { isPhoneMember: false })
  const { cluster, laptop, phone, link } = home
  // A second member, so that the laptop's cluster is not alone.
  const watch = cluster.peer('watch')
  await watch.open()
  await cluster.run(watch.db.cluster.join(link, { role: 'learner' }))
  watch.crash()
  laptop.crash()
  const { room, secret, signaling } = decodeLink(link)
  await cluster.run(phone.db.cluster.join({ room, secret, signaling: [...signaling], bootstrap: true }))
  await cluster.run(phone.db.cluster.join(link))
  await cluster.run(phone.db.put(['note', 'laptop'], 'laptop'))
  await cluster.run(phone.db.mutate.note('phone').committed)
  await laptop.open()
  await cluster.run(laptop.db.put(['note', 'later'], 'later'))
  await cluster.advance(3000)
  return home
}

test.each([
  ['phone', 'merge', 'laptop,later,phone'],
  ['phone', 'discard-local', 'laptop,later'],
  ['laptop', 'merge', 'laptop,later,phone'],
  ['laptop', 'discard-local', 'laptop,phone'],
] as const)('ROOM15 the %s ends a conflict by joining again with %s', async (name, onConflict, notes) => {
  const home = await split('decided')
  const { cluster, laptop, phone, link, notesOf } = home
  const live = home[name].db.live(['notes'], async read =>
    (await read.scan({ prefix: 'note' }).toArray()).map(one => one.value),
  )
  live.subscribe(ignore)
  // Live results have to outlast a slow replacement of the store.
  home[name].slowSyncMs = 150
  await cluster.run(home[name].db.cluster.join(link, { onConflict }))
  await cluster.advance(1000)
  expect([await notesOf(laptop), await notesOf(phone), live.current?.join()]).toEqual([notes, notes, notes])
  // Without a conflict, the same call changes nothing.
  for (const { db } of [laptop, phone]) {
    const { self } = db.cluster.status()
    await cluster.run(db.cluster.join(link, { onConflict }))
    expect(db.cluster.status().self).toBe(self)
  }
})

test.each(decisions)('ROOM15 a device without other members that is opened with %s gives way', async onConflict => {
  const { cluster, laptop, phone, link, notesOf } = await split('opened')
  for (const peer of [laptop, phone]) {
    peer.crash()
    await peer.open()
    await cluster.run(joinOnOpen(coreOf(peer), { link, onConflict }))
  }
  await cluster.advance(10_000)
  const notes = onConflict === 'merge' ? 'laptop,later,phone' : 'laptop,later'
  expect([await notesOf(laptop), await notesOf(phone)]).toEqual([notes, notes])
})

test.each(decisions)('ROOM15 if both sides ask for %s, one of them keeps its data', async onConflict => {
  for (const apartMs of [0, 40, 80]) {
    const { cluster, laptop, phone, link, notesOf } = await split(`both ${apartMs}`)
    const first = Promise.allSettled([phone.db.cluster.join(link, { onConflict })])
    await cluster.advance(apartMs)
    await cluster.run(Promise.allSettled([first, laptop.db.cluster.join(link, { onConflict })]))
    await cluster.advance(1000)
    expect(await notesOf(phone)).toMatch(onConflict === 'merge' ? 'laptop,later,phone' : /^laptop,(later|phone)$/)
    expect(await notesOf(laptop)).toBe(await notesOf(phone))
  }
})

test('ROOM15 a join that cannot end the conflict is rejected, and the device stays a member', async () => {
  const { cluster, laptop, phone, tablet, link, notesOf } = await split('rejected')
  const merge = () => cluster.run(phone.db.cluster.join(link, merging))
  laptop.crash()
  await expect(merge()).rejects.toMatchObject({ code: 'NO_QUORUM' })
  await cluster.run(tablet.db.cluster.join(link, merging))
  await laptop.open()
  await cluster.advance(3000)
  await expect(merge()).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  expect([await notesOf(phone), phone.db.cluster.status().health]).toEqual(['laptop,phone,tablet', 'ok'])
})

test('ROOM15 a kill at any moment of giving way loses nothing', async () => {
  for (let afterMs = 0, isMerged = false; !isMerged; afterMs += isDeep ? 40 : 120) {
    const { cluster, laptop, phone, link, notesOf } = await split('killed')
    void phone.db.cluster.join(link, merging).then(() => {
      isMerged = true
    })
    await cluster.advance(afterMs)
    phone.crash()
    await phone.open()
    await cluster.advance(5000)
    expect(await notesOf(phone)).toContain('phone')
    await cluster.run(phone.db.cluster.join(link, merging))
    expect(await notesOf(laptop)).toBe('laptop,later,phone')
  }
})

test('a live result goes from the data of the device to the merged ones in one step', async () => {
  const { cluster, tablet, link } = await household('screen')
  const live = tablet.db.live(['notes'], async read =>
    (await read.scan({ prefix: 'note' }).toArray()).map(one => one.value),
  )
  const screens: unknown[] = []
  live.subscribe(() => live.current && screens.push(live.current.join()))
  await cluster.run(live.ready)
  await cluster.run(tablet.db.cluster.join(link, merging).then(() => screens.push('joined')))
  expect(screens).toEqual(['tablet', 'laptop,tablet', 'joined'])
})

test('after a reload in the middle of a merge, the first result has the data of the device', async () => {
  const { cluster, tablet, link } = await household('reload')
  tablet.db.cluster.join(link, merging).catch(ignore)
  await advanceUntil(cluster, () => tablet.db.cluster.status().merge === 'adding')
  tablet.crash('kept')
  const live = (await tablet.open()).live(['notes'], read => read.get(['note', 'tablet']))
  expect(await cluster.run(live.ready)).toBe('tablet')
})
