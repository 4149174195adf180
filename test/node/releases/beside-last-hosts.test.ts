/**
 * The real code of the last release beside this build: as a host, in a cell, as a member, and
 * as a peer by link. Each build also opens what the other has stored, as after a rollback.
 */
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import type { DatabaseEvent } from '../../../platform/node/entry.ts'
import { room } from '../../released/app.ts'
import { type Board, nextCollections, nextRules } from '../../released/board.ts'
import {
  boardDifferences,
  changeBoard,
  continueBoard,
  decideEdits,
  fillBoard,
  leaveEdits,
  sentDifferences,
  waitingDifferences,
} from '../../released/board-content.ts'
import { Site, untilCaughtUp, untilLed, untilSaved } from '../../released/board-site.ts'
import { lastRelease } from '../../released/fixture.ts'
import { current, load, thisBuild } from '../any-build.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const pairs = [
  [lastRelease, thisBuild],
  [thisBuild, lastRelease],
]

async function expectPresence(sender: Board, receiver: Board): Promise<void> {
  const present = receiver.presence.live()
  const stop = present.subscribe(() => {})
  sender.presence.set('typing')
  await expect.poll(() => present.current).toMatchObject([{ id: sender.presence.id, state: 'typing' }])
  stop()
}

describe.each(pairs)('first %s, then %s', (firstName, secondName) => {
  let first: typeof current
  let second: typeof current
  let folder: TemporaryFolder
  let site: Site

  beforeEach(async () => {
    first = await load(firstName)
    second = await load(secondName)
    folder = temporaryFolder()
    site = new Site(folder.path)
  })

  afterEach(async () => {
    await site.close()
    folder.remove()
  })

  async function startFirstHost() {
    const listener = await site.listen()
    const { backup } = await site.bucket()
    const host = await site.host(first, 'host', { backup }, listener)
    await host.rooms.create('home')
    await host.use('home', fillBoard)
    return { host, listener, backup }
  }

  test('a host changes its build under users of both, and its backup goes on', async () => {
    const { host, listener, backup } = await startFirstHost()
    const ada = await site.user(first, 'ada', listener)
    const bob = await site.user(second, 'bob', listener)
    const users = Object.entries({ ada, bob, guest: await site.user(first, 'guest', listener) })
    expect(await boardDifferences(bob)).toEqual([])
    await expectPresence(ada, bob)
    for (const [name, db] of users) await decideEdits(db, name)
    await host.close()
    for (const [name, db] of users) await leaveEdits(db, name)

    const next = await site.host(second, 'host', { backup }, listener)
    for (const [name, db] of users) expect(await sentDifferences(db, name)).toEqual([])
    expect(await changeBoard(ada)).toEqual([])
    await expect.poll(() => bob.get('stock', { consistency: 'local' })).toBe(4)
    await untilSaved(next)
    await next.close()

    await site.host(first, 'restored', { backup, restore: true }, listener)
    for (const [list, db] of users) {
      await db.mutate.log({ list, text: 'restored' }).committed
      expect(await db.get(['log', list])).toEqual(['sent', 'waited', 'new', 'restored'])
    }
    expect(site.errors).toEqual([])
  })

  test('a guest of the other build repeats a write with its idempotency key', async () => {
    const { listener } = await startFirstHost()
    const { cards } = (await site.user(second, 'guest', listener)).collections
    const insert = () => cards.insert({ id: 'once', title: 'Once', list: 'new', price: 1 }, { idempotencyKey: 'once' })
    const inserted = await insert()
    expect(await insert()).toEqual(inserted)
  })

  test('a member changes its build offline, with waiting drafts, and changes back', async () => {
    const { host, listener } = await startFirstHost()
    const before = await site.user(first, 'ada', listener)
    await decideEdits(before, 'ada')
    await host.close()
    await leaveEdits(before, 'ada')
    await before.close()
    const after = await site.user(second, 'ada', listener)
    expect(await waitingDifferences(after, 'ada')).toEqual([])
    await site.host(first, 'host', {}, listener)
    expect(await sentDifferences(after, 'ada')).toEqual([])
    await after.close()
    const again = await site.user(first, 'ada', listener)
    expect(await again.mutate.log({ list: 'ada', text: 'back' }).committed).toMatchObject({ result: 4 })
    expect(await changeBoard(again)).toEqual([])
  })

  test('a host with a newer schema converts the drafts of an open page', async () => {
    const { host, listener } = await startFirstHost()
    const before = await site.user(first, 'ada', listener)
    await decideEdits(before, 'ada')
    await host.close()
    await leaveEdits(before, 'ada')
    await site.host(second, 'host', { rules: nextRules }, listener)
    await before.drafts.current!.at(-1)!.committed
    await before.close()
    const after = await site.user(second, 'ada', listener, { collections: nextCollections })
    expect(await sentDifferences(after, 'ada')).toEqual([])
  })

  test.each(['host', 'voter'])('a %s that changes its build back and forth keeps one history', async role => {
    const listener = await site.listen()
    const signaling = role === 'voter' ? site.signal(listener) : []
    const alarms: DatabaseEvent[] = []
    const onEvent = (event: DatabaseEvent) => void (/error|replaced/.test(event.type) && alarms.push(event))
    const peer = (build: typeof current, name: string, how: object) =>
      site.peer(build, name, { cluster: { ...room, signaling, ...how }, onEvent })
    const device = (name: string) =>
      role === 'host' ? site.user(current, name, listener, { onEvent }) : peer(current, name, { role: 'learner' })
    const lines: string[] = []
    for (const [round, build] of [first, second, first].entries()) {
      const server = await (role === 'host'
        ? site.host(build, 'host', {}, listener)
        : peer(build, 'voter', { bootstrap: round === 0 }))
      if ('rooms' in server && round === 0) await server.rooms.create('home')
      // One device misses the build in between.
      for (const text of round === 1 ? ['ada'] : ['ada', 'bob']) {
        await using db = await device(text)
        await db.mutate.log({ list: 'rounds', text }).committed
        lines.push(text)
        expect(await db.get(['log', 'rounds'])).toEqual(lines)
      }
      await server.close()
    }
    expect(alarms).toEqual([])
  })

  test('a cell changes its build one host at a time', async () => {
    const { start, listeners } = await site.cell()
    const hosts = await Promise.all([start(first, 0), start(first, 1), start(first, 2)])
    await untilCaughtUp(hosts)
    await hosts[0].rooms.create('home')
    await hosts[0].use('home', fillBoard)
    const ada = await site.user(current, 'ada', listeners[1]!)
    for (const at of [0, 1, 2] as const) {
      await hosts[at].close()
      const draft = ada.mutate.log({ list: 'cell', text: `${at}` })
      hosts[at] = await start(second, at)
      await untilCaughtUp(hosts)
      await draft.committed
      await untilLed(hosts[at])
      expect(await hosts[at].use('home', boardDifferences)).toEqual([])
    }
    expect(await ada.get(['log', 'cell'])).toEqual(['0', '1', '2'])
    expect(await hosts[0].use('home', continueBoard)).toEqual([])
  })

  test('SAVE16: a cell in which only this build has the backup saves every commit', async () => {
    const { start } = await site.cell()
    const { backup } = await site.bucket()
    const builds = [first, first, second]
    const hosts = await Promise.all(builds.map((build, at) => start(build, at, build === current ? { backup } : {})))
    await untilCaughtUp(hosts)
    const saver = hosts[builds.indexOf(current)]!
    const other = hosts[builds.findIndex(build => build !== current)]!
    // Its founder leads a new room.
    await other.rooms.create('home')
    await other.use('home', db => db.put('orders', 2))
    expect(await saver.verifyBackup()).toEqual({ rooms: 1, problems: [] })
    await Promise.all(hosts.map(host => host.close()))
    const restored = await site.host(second, 'restored', { backup, restore: true })
    expect(await restored.use('home', db => db.get('orders'))).toBe(2)
  })

  test('a peer merges into the room of a link, and both swap their builds', async () => {
    const via = site.signal(await site.listen())
    const laptop = await site.peer(first, 'laptop')
    await laptop.put('title', 'Laptop')
    const phone = await site.peer(second, 'phone')
    await fillBoard(phone)
    await phone.cluster.join(await laptop.cluster.share({ via }), { onConflict: 'merge', role: 'learner' })
    expect(await boardDifferences(laptop)).toEqual([])
    await expectPresence(phone, laptop)
    await decideEdits(phone, 'phone')
    await laptop.close()
    await leaveEdits(phone, 'phone')
    await phone.close()

    const swapped = await site.peer(first, 'phone')
    expect(await waitingDifferences(swapped, 'phone')).toEqual([])
    await site.peer(second, 'laptop')
    expect(await sentDifferences(swapped, 'phone')).toEqual([])
    expect(await continueBoard(swapped)).toEqual([])
  })
})
