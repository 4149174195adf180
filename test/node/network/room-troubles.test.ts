/** What the status says of signalling that is down, and of a second database in the room. */
import { afterEach, describe, expect, it } from 'vitest'
import { announceControl, newToken, serveFile } from '../../../platform/node/control/address-file.ts'
import { generateSecret, openDatabase } from '../../../platform/node/entry.ts'
import { createNodeRendezvous } from '../../../platform/node/signaling/client.ts'
import type { Database, DatabaseEvent, Signaling } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { lingerMs } from '../../../src/engine/mesh/link.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { serveControl } from '../../support/served-control.ts'
import { until } from '../../support/waiting.ts'
import { runHere as harmonydb, temporaryFolder } from '../cli-kit.ts'
import { clock, random } from '../network-kit.ts'
import { closeAll, server, toClose } from './signaling-kit.ts'

afterEach(closeAll)

const room = { room: 'troubles', secret: generateSecret() }

/** `told` has each change that a subscriber has seen. */
async function peer(shown: 'signalingDown' | 'roomConflict') {
  const events: DatabaseEvent[] = []
  const linked = new Set<string>()
  function onEvent(event: DatabaseEvent): void {
    events.push(event)
    if (event.type === 'member' && event.change === 'connected') linked.add(event.id)
    if (event.type === 'member' && event.change === 'disconnected') linked.delete(event.id)
  }
  const db = await openDatabase({ name: 'troubles', storage: 'memory', onEvent })
  toClose.push(() => db.close())
  const told: (boolean | undefined)[] = [undefined]
  db.cluster.subscribe(status => {
    if (status[shown] !== told.at(-1)) told.push(status[shown])
  })
  const shows = (value: true | undefined) => until(() => told.at(-1) === value, `${shown} is ${value}`)
  const outages = () => events.filter(event => event.type === 'signaling' && event.state === 'down').length
  return { db, told, shows, outages, linked }
}

/** Makes `db` the room's creator, which may return there while no server answers. */
async function createOffline(db: Database): Promise<void> {
  await db.cluster.join({ ...room, signaling: [], bootstrap: true })
  await db.cluster.leave()
}

describe('signalingDown', () => {
  it('holds only while all servers are down', async () => {
    const [first, second] = [await server(), await server()]
    const { db, told, shows, outages } = await peer('signalingDown')
    await db.cluster.join({ ...room, signaling: [first.url, second.url], bootstrap: true })
    await first.close()
    await until(() => outages() > 0, 'the first outage')
    expect(db.cluster.status()).not.toHaveProperty('signalingDown')
    await second.close()
    await shows(true)
    await server({ port: first.port })
    await shows(undefined)
    expect(told).toEqual([undefined, true, undefined])
  })

  it('ends with a leave, and a join without servers never has it', async () => {
    const { url, close } = await server()
    await close()
    const { db, told, shows } = await peer('signalingDown')
    await createOffline(db)
    await db.cluster.join({ ...room, signaling: url, bootstrap: true })
    await shows(true)
    await db.cluster.leave()
    await shows(undefined)
    await db.cluster.join({ ...room, signaling: [] })
    expect(told).toEqual([undefined, true, undefined])
  })

  it("follows an app's own signalling", async () => {
    let works = false
    const signaling: Signaling = {
      connect: async () => (works ? { send() {}, close() {} } : Promise.reject(new Error('no channel'))),
    }
    const { db, told, shows } = await peer('signalingDown')
    await createOffline(db)
    await db.cluster.join({ ...room, signaling, bootstrap: true })
    await shows(true)
    works = true
    await shows(undefined)
    expect(told).toEqual([undefined, true, undefined])
  })
})

it('the shell shows both troubles of a running peer', async () => {
  const [signals, token] = [await server(), newToken()]
  const core = await openLoneCore({ rendezvous: () => [createNodeRendezvous({ url: signals.url, clock, random })] })
  const [db, control, folder] = [createDatabase(core), await serveControl(core, undefined, token), temporaryFolder()]
  toClose.push(folder.remove, () => db.close(), control.close)
  // The shell asks for a running peer only in a directory that has a database.
  await harmonydb(['put', 'a', '1', '--dir', folder.path])
  await announceControl(folder.path, serveFile, { url: control.url, token })
  const status = async (...flags: string[]) => (await harmonydb(['status', '--dir', folder.path, ...flags])).out
  const rival = (await peer('roomConflict')).db
  await db.put('owner', 'the first')
  await db.cluster.join({ ...room, bootstrap: true })
  expect(await status()).toSatisfy((out: string) => out.includes('health') && !/^(signaling|conflict)/m.test(out))
  await rival.put('owner', 'the second')
  // A newcomer would be refused. Only members stay in a room that has another database.
  await rival.cluster.join({ ...room, signaling: signals.url, role: 'server', bootstrap: true })
  await until(() => db.cluster.status().roomConflict === true, 'the conflict')
  await signals.close()
  await until(() => db.cluster.status().signalingDown === true, 'the outage')
  expect(await status()).toMatch(/^signaling {2}down.*\nconflict {3}.*second database/m)
  expect(JSON.parse(await status('--json')).cluster).toMatchObject({ signalingDown: true, roomConflict: true })
})

describe('roomConflict', () => {
  /** Two databases with data, of two members each, which meet once `meet` starts their server. */
  async function rivals() {
    const common = await server()
    await common.close()
    async function pair() {
      const join = { ...room, signaling: [common.url, (await server()).url] }
      const peers = [await peer('roomConflict'), await peer('roomConflict')] as const
      await peers[0].db.cluster.join({ ...join, bootstrap: true })
      await peers[0].db.put('owner', peers[0].db.cluster.status().self)
      await peers[1].db.cluster.join({ ...join, bootstrap: false })
      return { peers, join }
    }
    const [kept, given] = [await pair(), await pair()]
    const all = [...kept.peers, ...given.peers]
    expect(all.map(({ told }) => told)).toEqual(all.map(() => [undefined]))
    await server({ port: common.port })
    await Promise.all(all.map(({ shows }) => shows(true)))
    // A peer that leaves amid a handshake cannot tell the other side.
    await until(() => all.every(({ linked }) => linked.size === 3), 'all links')
    return { kept, given, all }
  }

  it('holds on every member of both, until one database has given way', async () => {
    const { kept, given, all } = await rivals()
    for (const { db } of given.peers) await db.cluster.leave()
    await Promise.all(all.map(({ shows }) => shows(undefined)))
    for (const { db } of given.peers) await db.cluster.join({ ...given.join, onConflict: 'discard-local' })
    expect(await given.peers[0].db.get('owner')).toBe(kept.peers[0].db.cluster.status().self)
    expect(all.map(({ told }) => told)).toEqual(all.map(() => [undefined, true, undefined]))
  })

  it('ends although a member of the other database was offline when that gave way', async () => {
    const { kept, given } = await rivals()
    const [first, second] = given.peers
    await second.db.close()
    await first.db.cluster.leave()
    await Promise.all(kept.peers.map(({ shows }) => shows(undefined)))
    expect(kept.peers.map(({ db }) => db.cluster.status().roomConflict)).toEqual([undefined, undefined])
  })

  it('ends although the peer that gave way has closed at once', async () => {
    const { kept, given } = await rivals()
    await given.peers[1].db.close()
    await given.peers[0].db.cluster.leave()
    await given.peers[0].db.close()
    await Promise.all(kept.peers.map(({ shows }) => shows(undefined)))
    expect(kept.peers.map(({ told }) => told)).toEqual(kept.peers.map(() => [undefined, true, undefined]))
  })

  it('outlasts the links to the other database, but not a leave', async () => {
    const { kept, given } = await rivals()
    const [, { db, shows, linked }] = kept.peers
    for (const other of given.peers) await other.db.close()
    await until(() => linked.size === 1, 'the end of the links')
    expect(db.cluster.status().roomConflict).toBe(true)
    await db.cluster.leave()
    await db.cluster.join(kept.join)
    await shows(undefined)
  })
})

it('a peer writes on alone after its join has timed out beside a member with data', async () => {
  const join = { ...room, signaling: (await server()).url }
  const [voter, learner, folder] = [await peer('roomConflict'), await peer('roomConflict'), temporaryFolder()]
  // On disk, a put is under way nearly all the time.
  const db = await openDatabase({ name: 'troubles', storage: { dir: folder.path }, onEvent() {} })
  toClose.push(folder.remove, () => db.close())
  await voter.db.cluster.join({ ...join, bootstrap: true })
  await voter.db.put('owner', 'the room')
  await learner.db.cluster.join({ ...join, role: 'learner' })
  await voter.db.close()
  await db.put('own', 0)
  const joining = db.cluster.join({ ...join, onConflict: 'merge', timeoutMs: 2500 })
  await expect(joining).rejects.toMatchObject({ code: 'TIMEOUT' })
  // The peer leaves in the background. If that ended late, it would fail the put under way.
  let count = 0
  for (const endMs = performance.now() + 2 * lingerMs; performance.now() < endMs;) await db.put('own', ++count)
  expect(await db.get('own')).toBe(count)
})
