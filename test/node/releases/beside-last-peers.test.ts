/**
 * The real code of the last release beside this build: as the leader of their room, as a learner
 * in it, as a second host, and as a guest of this build's host.
 */
import { randomBytes } from 'node:crypto'
import { cpSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import * as current from '../../../platform/node/entry.ts'
import { type App, app, type Build, room } from '../../released/app.ts'
import { appDifferences, changeDocuments, fillApp } from '../../released/app-content.ts'
import { buildOf, type Entries, entriesOf, type Host, startHost } from '../../released/builds.ts'
import { type Files, lastRelease, putFiles, readFixture } from '../../released/fixture.ts'
import { localSignaling, tokenOf } from '../../released/make-app.ts'
import { isDeep } from '../../support/seeds.ts'
import { bundle, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder

beforeEach(() => {
  folder = temporaryFolder()
})

afterEach(() => folder.remove())

const idsOf = (documents: readonly { id: unknown }[] | null | undefined) => documents?.map(({ id }) => id)

/** Each side adds to one counter at the same time. */
async function countTogether(sides: readonly App[], key: current.Key): Promise<void> {
  const add = (db: App) => db.transaction(async tx => void tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1))
  await Promise.all(sides.flatMap(db => [add(db), add(db), add(db)]))
  for (const db of sides) expect(await db.get(key)).toBe(3 * sides.length)
}

/** The reader's watch, live results and queries show what the writer does. */
async function follow(reader: App, writer: App, team: string): Promise<void> {
  const { version: since } = await writer.put(['watched', team, 0], 'before')
  const watching = reader.watch({ prefix: ['watched', team] }, { since })
  const query = { index: 'byTeam', eq: [team] } as const
  const list = reader.collections.people.live(query)
  const count = reader.collections.people.liveCount(query)
  const stops = [list, count].map(result => result.subscribe(() => {}))
  await Promise.all([list.ready, count.ready])

  await writer.put(['watched', team, 1], new Map([[1n, new Date(3)]]))
  expect((await watching.next()).value.events).toMatchObject([{ type: 'put', value: new Map([[1n, new Date(3)]]) }])
  await watching.return?.()

  const [one, two] = [`${team} 1`, `${team} 2`]
  await writer.collections.people.insert({ id: one, mail: one, team, skills: ['tea'] })
  await writer.collections.people.insert({ id: two, mail: two, team: 'none', skills: [] })
  await expect(reader.collections.people.insert({ id: 'twin', mail: one })).rejects.toMatchObject({ code: 'UNIQUE' })
  // Builds may differ in the entries that they give an empty array. None of them may stay behind.
  await reader.collections.people.update(two, { team, skills: ['tea'] })
  await expect.poll(() => [idsOf(list.current), count.current]).toEqual([[one, two], 2])
  await reader.collections.people.update(one, { skills: [] })
  await writer.collections.people.update(one, { team: 'none', skills: ['chess'] })
  for (const db of [reader, writer]) {
    expect(idsOf(await db.collections.people.find(query))).toEqual([two])
    expect(await db.collections.people.count(query)).toBe(1)
  }
  await expect.poll(() => [idsOf(list.current), count.current]).toEqual([[two], 1])
  for (const stop of stops) stop()
}

test.each(['leader', 'learner'])('the last release is the %s in a room with this build', async role => {
  const released = await buildOf(lastRelease)
  const [leading, learning] = role === 'leader' ? [released, current] : [current, released]
  const signaling = localSignaling()
  const join = ({ openDatabase }: Build, name: string, how: Partial<current.JoinOptions>) =>
    openDatabase({ name, storage: { dir: folder.in(name) }, cluster: { ...room, signaling, ...how }, ...app })
  await using leader = await join(leading, 'leader', { role: 'server', bootstrap: true })
  await fillApp(leader)
  await using learner = await join(learning, 'learner', { role: 'learner' })
  await learner.mutate.note({ list: 'room', text: 'learner' }).committed
  await leader.mutate.note({ list: 'room', text: 'leader' }).committed
  expect(learner.cluster.status()).toMatchObject({ role: 'learner', leader: leader.cluster.status().self })
  expect(await learner.get(['notes', 'room'])).toEqual(['learner', 'leader'])
  expect(await appDifferences(learner)).toEqual([])
  expect(await changeDocuments(learner)).toEqual([])
  await countTogether([leader, learner], 'count')
  await follow(leader, learner, 'green')
  await follow(learner, leader, 'yellow')

  await learner.transaction(async tx => {
    tx.put('across', 1)
    tx.in(learner.space('made later')).put('across', 2)
  })
  expect([await leader.get('across'), await leader.space('made later').get('across')]).toEqual([1, 2])
})

test.runIf(isDeep).each(['leader', 'learner'])('it exchanges snapshots and large values as the %s', async role => {
  const released = await buildOf(lastRelease)
  const [leading, learning] = role === 'leader' ? [released, current] : [current, released]
  const signaling = localSignaling()
  const join = async ({ openDatabase }: Build, name: string, how: Partial<current.JoinOptions>) => {
    const db = await openDatabase({ name, storage: 'memory' })
    await db.cluster.join({ ...room, signaling, ...how })
    return db
  }
  const photo = new Uint8Array(randomBytes(3_000_000))
  await using leader = await join(leading, 'leader', { role: 'server', bootstrap: true })
  for (let n = 0; leader.status().log.firstIndex < 10; n++) await leader.put(['photo', n % 5], photo)
  await using learner = await join(learning, 'learner', { role: 'learner' })
  expect(learner.status().log.firstIndex).toBeGreaterThan(9)
  await Promise.all([leader, learner].map((db, n) => db.put(['photo', 5 + n], photo)))
  for (let n = 0; n < 7; n++) expect(Buffer.compare((await learner.get<Uint8Array>(['photo', n]))!, photo)).toBe(0)
})

test('it is linked directly, and over TCP, although the server offers pipes', async () => {
  const server = await current.startSignalingServer({ port: 0 })
  onTestFinished(() => server.close())
  const join = ({ openDatabase }: Build, name: string, bootstrap: boolean) =>
    openDatabase({ name, storage: 'memory', cluster: { ...room, signaling: server.url, bootstrap } })
  await using former = await join(await buildOf(lastRelease), 'former', true)
  await using present = await join(current, 'present', false)
  const links = () => [former, present].map(db => db.cluster.members().find(({ self }) => !self)?.link)
  await expect.poll(links).toEqual(['tcp', 'tcp'])
})

test('K11: it shares a compound index with documents whose arrays are empty', async () => {
  const signaling = localSignaling()
  const join = ({ openDatabase }: Build, name: string, how: Partial<current.JoinOptions>) =>
    openDatabase({ name, storage: 'memory', cluster: { ...room, signaling, ...how }, ...app })
  const red = { index: 'byTeam', eq: ['red'] } as const
  const redIn = async ({ collections: { people } }: App) => [idsOf(await people.find(red)), await people.count(red)]
  const person = (id: string, skills: string[] = []) => ({ id, mail: id, team: 'red', skills })
  await using older = await join(await buildOf(lastRelease), 'older', { role: 'server', bootstrap: true })
  for (const one of [person('a'), person('b'), person('c'), person('z', ['tea'])])
    await older.collections.people.insert(one)
  await using newer = await join(current, 'newer', { role: 'learner' })
  expect(await redIn(newer)).toEqual([['a', 'b', 'c', 'z'], 4])
  // The takeover is a commit, and so is each step of the repair and of the copy.
  const settled = async (db: App): Promise<void> => {
    let last = ''
    const isQuiet = async () => {
      await Promise.all([redIn(db), redIn(older)])
      const before = last
      await using state = await db.snapshot()
      last = state.version
      return before === last
    }
    await expect.poll(isQuiet, { interval: 150, timeout: 20_000 }).toBe(true)
  }
  await settled(newer)

  await older.collections.people.delete('a')
  await older.collections.people.update('b', { team: 'blue', skills: undefined })
  await newer.collections.people.insert(person('d'))
  expect(await redIn(older)).toEqual([['c', 'd', 'z'], 3])
  expect(await redIn(newer)).toEqual([['c', 'd', 'z'], 3])

  await older.collections.people.insert(person('e'))
  await using next = await join(current, 'next', { role: 'learner' })
  await expect.poll(() => redIn(next), { timeout: 20_000 }).toEqual([['c', 'd', 'e', 'z'], 4])
})

describe('with the host of this build, the last release', () => {
  const start = async (entries: Entries, project: string, ...args: string[]): Promise<Host> => {
    const host = await startHost(entries, folder.in(project), ...args)
    onTestFinished(async () => void (await host.stop('SIGKILL')))
    return host
  }
  const visit = async ({ guest }: Host, token?: string): Promise<App> => {
    const cluster = token === undefined ? { guest } : { guest, token: () => token }
    return (await buildOf(lastRelease)).openDatabase({ name: 'guest', storage: 'memory', cluster, ...app })
  }

  beforeEach(async () => {
    const files = Object.entries(readFixture<Files>(lastRelease, 'app')).filter(([path]) => path.startsWith('host/'))
    putFiles(folder.path, Object.fromEntries(files))
  })

  test('is a guest: keys, transactions, documents, watches, live results and calls', async () => {
    const host = await start(await bundle(), 'host')
    const cluster = { ...room, signaling: host.signal }
    await using member = await current.openDatabase({ name: 'member', storage: 'memory', cluster, ...app })
    await using guest = await visit(host, await member.cluster.invite({ sub: 'zoe' }))
    const me = 'invite:zoe'
    // It passes the host, and must not disturb a guest that does not listen.
    member.presence.set('here')
    member.presence.send('wave')

    const { version: since } = await guest.put(['own', me, 'key'], new Set([1n]))
    expect(await member.get(['own', me, 'key'])).toEqual(new Set([1n]))
    await expect(guest.put(['own', 'other'], 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await expect(guest.get(['own', 'other'])).rejects.toMatchObject({ code: 'FORBIDDEN' })
    const watching = guest.watch({ prefix: ['own', me] }, { since })
    const next = watching.next()
    await member.put(['own', me, 'key'], 'from the member')
    expect((await next).value.events).toMatchObject([{ type: 'put', value: 'from the member' }])
    await watching.return?.()
    await countTogether([guest, member], ['own', me, 'count'])
    expect((await guest.scan({ prefix: ['own', me] }).toArray()).map(({ value }) => value)).toEqual([
      6,
      'from the member',
    ])

    const { orders } = guest.collections
    const own = { index: 'byOwner', eq: [me] } as const
    const count = orders.liveCount(own)
    const notes = guest.live(['notes'], state => state.get(['notes', 'zoe']))
    const stops = [count, notes].map(result => result.subscribe(() => {}))
    await orders.insert({ id: 10, by: 'ada', owner: me, item: 'pen' })
    await member.collections.orders.insert({ id: 11, by: 'ada', owner: me, item: 'ink' })
    await orders.update(11, { item: 'red ink' })
    expect((await orders.find(own)).map(({ item }) => item)).toEqual(['pen', 'red ink'])
    await expect.poll(() => count.current).toBe(2)
    await orders.delete(10)
    expect(idsOf(await member.collections.orders.find(own))).toEqual([11])
    const stray = orders.insert({ id: 12, by: 'stranger', owner: me, item: 'pen' })
    await expect(stray).rejects.toMatchObject({ code: 'ABSENT' })

    await guest.mutate.note({ list: 'zoe', text: 'called' }).committed
    await member.mutate.note({ list: 'zoe', text: 'by the member' }).committed
    await expect.poll(() => notes.current).toEqual(['called', 'by the member'])
    for (const stop of stops) stop()
    await guest.mutate.book({ seat: 1 }).committed
    const refused = guest.mutate.book({ seat: 1 })
    await expect(refused.committed).rejects.toMatchObject({ code: 'REFUSED' })
    expect([refused.reason, await member.get(['booked', 1])]).toEqual(['taken', me])

    await member.put(['own', me, 'photo'], new Blob(['photo']))
    const photo = guest.get<Blob>(['own', me, 'photo']).then(blob => blob?.text())
    expect(await photo).toBe('photo')
    expect(await guest.get(['own', me, 'count'])).toBe(6)

    await member.cluster.revoke(me)
    await expect.poll(() => guest.get(['booked', 1]).catch(error => error.code)).toBe('UNAUTHORIZED')
  })

  test('is a host after a rollback, which takes the drafts and calls of this build', async () => {
    const before = await start(await bundle(), 'host')
    await using guest = await current.openDatabase({
      name: 'guest',
      storage: 'memory',
      cluster: { guest: before.guest },
      ...app,
    })
    await guest.call['book']!({ seat: 1 })
    await before.stop()
    await start(entriesOf(lastRelease), 'host', '--port', new URL(before.guest).port)
    expect(await guest.mutate.book({ seat: 2 }).committed).toEqual({ version: expect.any(String) })
    const own = ['own', guest.cluster.status().guest!.id]
    await guest.call['book']!({ seat: 3 })
    await guest.put([...own, 'photo'], new Blob([]))
    await guest.add([...own, 'count'], 1)
    expect(await guest.get(['booked', 1])).toBe(guest.cluster.status().guest?.id)
  })

  test('is a guest whose drafts wait while the host is upgraded', async () => {
    const before = await start(entriesOf(lastRelease), 'host')
    await using guest = await visit(before)
    await guest.mutate.note({ list: 'upgrade', text: 'before' }).committed
    await before.stop()
    const waiting = guest.mutate.note({ list: 'upgrade', text: 'meanwhile' })
    await waiting.kept
    await start(await bundle(), 'host', '--port', new URL(before.url).port)
    await waiting.committed
    expect(await guest.get(['notes', 'upgrade'])).toEqual(['before', 'meanwhile'])
  })

  test('is a second host with the same rules', async () => {
    const older = await start(entriesOf(lastRelease), 'host')
    for (const name of ['package.json', 'rules.js', 'app.js'])
      cpSync(folder.in(`host/${name}`), folder.in(`newer/${name}`))
    const newer = await start(await bundle(), 'newer', '--signaling', older.signal, '--no-bootstrap')
    for (const [text, host] of Object.entries({ newer, older })) {
      await using guest = await visit(host)
      await guest.mutate.note({ list: 'hosts', text }).committed
      await expect(visit(host, tokenOf('blocked'))).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    }
    await using guest = await visit(newer)
    expect(await guest.get(['notes', 'hosts'])).toEqual(['newer', 'older'])
  })
})
