/** Presence in simulated rooms, browsers, hosts and cells. A case for each rule and each way. */
import { expect, vi } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { graceMs, silentTicks, tickMs } from '../../../src/engine/presence/limits.ts'
import { encodeTabRequest, noBytes } from '../../../src/engine/presence/wire.ts'
import { RoomGuests } from '../../../src/hosting/host/room-guests.ts'
import {
  type GuestCore,
  type GuestSocket,
  openGuestCore,
  type SocketEvents,
} from '../../../src/hosting/sync/client/guest-core.ts'
import type { HostLink } from '../../../src/hosting/sync/client/host-link.ts'
import { decodeHostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { SimulatedBrowser } from '../../../tools/runs/workloads/tabs/browser.ts'
import { strict } from '../../support/open-rules.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { GuestWorld } from '../guests/guest-world.ts'

/** Until a silent tab is off every list. */
const silenceMs = (silentTicks + 1) * tickMs + graceMs.silent

export const statesAt = (db: Database): unknown[] =>
  (db.presence.live<unknown>().current ?? []).map(({ state }) => state).sort()

/** Each list that the tab shows from now on. */
function listsAt(db: Database): unknown[][] {
  const lists: unknown[][] = []
  db.presence.live().subscribe(() => lists.push(statesAt(db)))
  return lists
}

export function wavesAt(db: Database): unknown[] {
  const waves: unknown[] = []
  db.presence.on('wave', data => waves.push(data))
  return waves
}

const coreAt = ({ db }: { db: Database }) => (db as unknown as { core: GuestCore }).core

/** The codes of the events `error` of a guest. */
function errorsAt(db: Database): string[] {
  const codes: string[] = []
  coreAt({ db }).events(event => event.type === 'error' && codes.push(event.error.code))
  return codes
}

async function room(seed: string, count = 3) {
  const cluster = simulate(seed)
  const peers = await cluster.peers(count)
  const enter = async (): Promise<void> => {
    for (const [at, { db }] of peers.entries()) db.presence.set('abcde'[at])
    await cluster.advance(1_000)
  }
  return { cluster, peers: peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer], enter }
}

const member = ['member']
const rules: Rules = {
  ...strict,
  version: 1,
  claims: z.object({ name: z.string(), mail: z.string() }),
  authenticate: async sub => ({ sub, claims: { name: sub.toUpperCase(), mail: 'closed' }, expiresMs: 1e14 }),
  access: async ({ id }, read) => (await read.get<'member' | false>([...member, id])) ?? 'guest',
  presence: async ({ id, claims }, read) => {
    const verdict = await read.get<boolean | 'named'>(['shown', id])
    return verdict === 'named' ? { claims: { name: claims.name } } : verdict
  },
}

/** A cell of three, whose users each enter by a host of their choice. */
async function hosted(seed: string, more?: Partial<Rules>) {
  const cell = await new CellWorld(seed, { rules: { ...rules, ...more } }).start()
  const { cluster, machines } = cell
  const { clock } = cluster.world.process('users').platform
  const random = seededRandom(seed)
  const doors = machines.map(({ host }) => new RoomGuests(host))
  await cluster.run(machines[0].host.rooms.create('flat'))
  const write = (key: string[], value: unknown) => cell.use(machines[0], 'flat', db => db.put(key, value))
  async function user(name: string, host: number) {
    const line = { host, held: undefined as (() => void)[] | undefined, received: [] as Uint8Array[], cut: () => {} }
    const openSocket = (_url: string, events: SocketEvents): GuestSocket => {
      const later = (run: () => void): void => cluster.world.after(0, 'socket', () => line.held?.push(run) ?? run())
      const guests = doors[line.host]!
      const close = (): void =>
        later(() => {
          connection.onClosed()
          events.onClose()
        })
      const send = (bytes: Uint8Array, sent: () => void): void => {
        line.received.push(bytes)
        sent()
        later(() => events.onMessage(bytes))
      }
      const connection = guests.gateway.accept({ send, close }, guests.destination('flat'))
      later(events.onOpen)
      line.cut = close
      return { send: bytes => later(() => connection.onMessage(bytes)), close }
    }
    const seed = new Uint8Array(32)
    random.fill(seed)
    const options = { clock, random: random.fork(), openSocket, token: name }
    const core = await cluster.run(openGuestCore({ host: 'ws://localhost/db', room: 'flat' }, seed, options))
    return { db: createDatabase(core), line }
  }
  const flatmate = async (name: string, host: number) => {
    await write([...member, `token:${name}`], 'member')
    const one = await user(name, host)
    one.db.presence.set(name)
    await cluster.advance(300)
    return one
  }
  return { cell, cluster, write, user, flatmate }
}

const sentBy = (peer: SimulatedPeer): number => coreOf(peer).peer.room!.links.counters().bytesSent

async function bytesDuring(
  cluster: SimulatedCluster,
  peer: SimulatedPeer,
  each: (at: number) => void,
): Promise<number> {
  const before = sentBy(peer)
  for (let at = 0; at < 100; at++) {
    each(at)
    await cluster.advance(10)
  }
  await cluster.advance(500)
  return sentBy(peer) - before
}

export const cases: Readonly<Record<string, () => Promise<void>>> = {
  async 'PRESENCE1 moves cause no entry, no write and no sync, and only the newest is sent'() {
    const { cluster, peers, enter } = await room('moves')
    await cluster.advance(60_000)
    const stored = () => [
      peers.map(({ db }) => db.cluster.status().lastIndex),
      cluster.world.processes.map(({ disk }) => disk.operations),
    ]
    const before = stored()
    await enter()
    const lists = listsAt(peers[1].db)
    const requests = vi.spyOn(coreOf(peers[0]), 'presence')
    await bytesDuring(cluster, peers[0], at => peers[0].db.presence.set(at))
    expect(lists.at(-1)).toEqual([99, 'b', 'c'])
    expect(requests.mock.calls.length).toBeLessThan(30)
    await cluster.advance(30_000)
    expect(stored()).toEqual(before)
  },

  async 'PRESENCE3 a peer without tabs gets no states, and `ready` has those of other peers'() {
    const { cluster, peers } = await room('unused')
    const [a, b] = peers
    await cluster.advance(60_000)
    const move = (at: number): void => a.db.presence.set(`${at}`.padEnd(5_000))
    expect(await bytesDuring(cluster, a, move)).toBeLessThan(1_000)
    expect(await cluster.run(b.db.presence.live().ready)).toHaveLength(1)
    expect(await bytesDuring(cluster, a, move)).toBeGreaterThan(50_000)
  },

  async 'PRESENCE4 peers without a link see each other through the others, and leave no ghost'() {
    const { cluster, peers, enter } = await room('relay', 4)
    const [a, b] = peers
    cluster.partition([a.name], [b.name])
    await cluster.advance(40_000)
    // The peers between them have no tabs.
    const waves = wavesAt(b.db)
    a.db.presence.set('a')
    await cluster.advance(1_000)
    expect(statesAt(b.db)).toEqual(['a'])
    await enter()
    for (const n of [1, 2]) a.db.presence.send('wave', n)
    await cluster.advance(1_000)
    expect(waves).toEqual([1, 2])
    a.crash()
    await cluster.advance(silenceMs)
    for (const { db } of peers.slice(1)) expect(statesAt(db)).toEqual(['b', 'c', 'd'])
  },

  async 'PRESENCE5 a frozen or cut peer disappears and comes back, also without a quorum'() {
    const { cluster, peers, enter } = await room('frozen', 5)
    const [a, b, c] = peers
    await enter()
    // Too short for the links to end, so only the frames are lost.
    coreOf(c).partition(true)
    c.db.presence.set('lost')
    await cluster.advance(200)
    coreOf(c).partition(false)
    await cluster.advance(silentTicks * tickMs)
    expect(statesAt(a.db)).toContain('lost')
    c.db.presence.set('c')
    await cluster.advance(500)
    for (const peer of peers.slice(2)) peer.freeze()
    await cluster.advance(silenceMs)
    a.db.presence.set('A')
    await cluster.advance(500)
    expect(statesAt(b.db)).toEqual(['A', 'b'])
    c.thaw()
    await cluster.advance(20_000)
    expect([statesAt(a.db), statesAt(c.db)]).toEqual([0, 1].map(() => ['A', 'b', 'c']))
    coreOf(c).partition(true)
    c.db.presence.set('C')
    await cluster.advance(silenceMs)
    expect([statesAt(a.db), statesAt(c.db)]).toEqual([['A', 'b'], ['C']])
    coreOf(c).partition(false)
    await cluster.advance(10_000)
    expect([statesAt(a.db), statesAt(c.db)]).toEqual([0, 1].map(() => ['A', 'C', 'b']))
  },

  async 'PRESENCE6 a silent peer is gone with its link, and one that a relay reaches stays'() {
    const { cluster, peers, enter } = await room('silent', 4)
    const [a, b, c] = peers
    await enter()
    const lists = listsAt(a.db)
    const keepBusy = (): void => {
      a.db.put('busy', true).catch(() => {})
      cluster.world.after(400, 'a write', keepBusy)
    }
    keepBusy()
    cluster.partition([a.name], [c.name])
    await cluster.advance(6_000)
    b.freeze()
    // The limit of a link, the pause between its pings, and the time for a relay to take over.
    await cluster.advance(4_000 + 500 + 500)
    expect(lists.map(list => list.join(''))).toEqual(['abcd', 'acd'])
  },

  async 'PRESENCE6 a peer that closes is gone at once, and its last message arrives'() {
    const { cluster, peers, enter } = await room('closing')
    const [a, b] = peers
    const waves: unknown[] = []
    b.db.presence.on('wave', (data, { state }) => waves.push(data, state))
    await enter()
    a.db.presence.send('wave', 'bye')
    void a.close()
    await cluster.advance(500)
    expect([statesAt(b.db), waves]).toEqual([
      ['b', 'c'],
      ['bye', 'a'],
    ])
  },

  async 'PRESENCE6 shared tabs are separate, and a change of holder causes no flicker'() {
    const cluster = simulate('tabs')
    const browser = new SimulatedBrowser(cluster, 'browser')
    const tabs = [0, 1, 2, 3].map(() => browser.open())
    const random = seededRandom('tabs')
    const cores = await cluster.run(Promise.all(tabs.map(({ opened }) => opened)))
    const dbs = cores.map(core => createDatabase(core, undefined, { random }))
    for (const [at, db] of dbs.entries()) db.presence.set(at)
    await cluster.advance(60_000)
    const lists = listsAt(dbs[3]!)
    browser.kill(tabs[0]!)
    await cluster.advance(graceMs.lost + 2_000)
    browser.hang(tabs[2]!)
    await cluster.advance(silenceMs)
    browser.thaw(tabs[2]!)
    await cluster.advance(2_000)
    browser.freeze(tabs[2]!)
    await cluster.advance(graceMs.lost + 500)
    browser.thaw(tabs[2]!)
    await cluster.advance(2_000)
    expect(lists.map(list => list.join(''))).toEqual(['0123', '123', '13', '123', '13', '123'])
    expect(statesAt(dbs[2]!)).toEqual([1, 2, 3])
  },

  async 'PRESENCE8 members meet across a cell, change hosts without flicker, and let the room sleep'() {
    const { cell, cluster, flatmate } = await hosted('cell')
    const [ada, bob, cy] = [await flatmate('ada', 0), await flatmate('bob', 1), await flatmate('cy', 2)]
    const lists = listsAt(bob.db)
    const waves = wavesAt(cy.db)
    for (const host of [2, 2, 1, 0]) {
      ada.line.host = host
      ada.line.cut()
      await cluster.advance(2 * graceMs.lost)
      ada.db.presence.send('wave', host)
      await cluster.advance(100)
    }
    expect([lists, waves]).toEqual([[['ada', 'bob', 'cy']], [2, 2, 1, 0]])
    const held: (() => void)[] = []
    ada.line.held = held
    await cluster.advance(silenceMs)
    expect(statesAt(bob.db)).toEqual(['bob', 'cy'])
    await cluster.advance(graceMs.lost)
    expect(statesAt(ada.db)).toEqual(['ada'])
    ada.line.held = undefined
    for (const deliver of held) deliver()
    await cluster.advance(1_000)
    expect([statesAt(ada.db), statesAt(bob.db)]).toEqual([0, 1].map(() => ['ada', 'bob', 'cy']))
    for (const { db } of [ada, bob, cy]) await cluster.run(db.close())
    await cell.untilAsleep()
  },

  async 'PRESENCE9 a removed or blocked member is gone at once, and sees nobody'() {
    const { cell, cluster, write, flatmate } = await hosted('removed')
    const [ada, bob, cy] = [await flatmate('ada', 0), await flatmate('bob', 1), await flatmate('cy', 2)]
    await write([...member, 'token:bob'], false)
    await cluster.advance(300)
    expect(statesAt(ada.db)).toEqual(['ada', 'cy'])
    await cell.use(cell.machines[0], 'flat', db => db.cluster.revoke('token:cy'))
    await cluster.advance(300)
    expect(statesAt(ada.db)).toEqual(['ada'])
    await cluster.advance(graceMs.lost)
    const { current, error } = bob.db.presence.live()
    expect([current, error]).toMatchObject([undefined, { code: 'FORBIDDEN' }])
    expect(cy.db.presence.live().current).toBeUndefined()
    await write([...member, 'token:bob'], 'member')
    await cluster.advance(20_000)
    expect([statesAt(ada.db), statesAt(bob.db)]).toEqual([0, 1].map(() => ['ada', 'bob']))
  },

  async 'PRESENCE9 a guest takes part only while the rule allows it, and learns nothing otherwise'() {
    const { cluster, write, user, flatmate } = await hosted('guest')
    const ada = await flatmate('ada', 0)
    const eve = await user('eve', 1)
    const [heard, overheard] = [wavesAt(ada.db), wavesAt(eve.db)]
    const isShut = async (): Promise<void> => {
      eve.line.received.length = 0
      ada.db.presence.send('wave')
      await cluster.advance(10_000)
      const answers = eve.line.received.map(bytes => Object(decodeHostMessage(bytes)).answer?.type)
      expect(answers.filter(type => type !== 'error' && type !== 'pong')).toEqual([])
      expect([statesAt(ada.db), heard, overheard]).toEqual([['ada'], [], []])
      expect(eve.db.presence.live()).toMatchObject({ current: undefined, error: { code: 'FORBIDDEN' } })
      expect(() => eve.db.presence.send('wave')).toThrow('the rule "presence"')
    }
    const errors = errorsAt(eve.db)
    eve.db.presence.set('eve')
    eve.db.presence.send('wave')
    await isShut()
    expect(errors).toEqual(['FORBIDDEN'])
    await write(['shown', 'token:eve'], true)
    await cluster.advance(4_000)
    expect([statesAt(ada.db), statesAt(eve.db)]).toEqual([0, 1].map(() => ['ada', 'eve']))
    await write(['shown', 'token:eve'], false)
    await cluster.advance(300)
    expect(statesAt(ada.db)).toEqual(['ada'])
    await isShut()
    expect(errors).toEqual(['FORBIDDEN', 'FORBIDDEN'])
  },

  async 'PRESENCE11 nothing passes after the commit that takes the right, while a slow rule still runs'() {
    for (const [rule, prefix, verdict] of [
      ['access', 'member', 'guest'],
      ['access', 'member', false],
      ['presence', 'shown', false],
    ] as const) {
      let delay: Promise<void> | undefined
      const slow = async (...args: unknown[]) => {
        await delay
        return (rules[rule] as (...args: unknown[]) => unknown)(...args)
      }
      const { cluster, write, flatmate } = await hosted('slow rule', { [rule]: slow })
      const [ada, bob] = [await flatmate('ada', 0), await flatmate('bob', 0)]
      const seen = [ada, bob].flatMap(({ db }) => [wavesAt(db), listsAt(db)])
      delay = sleepIn(cluster, 500)
      await write([prefix, 'token:bob'], verdict)
      ada.db.presence.set('late')
      for (const { db } of [ada, bob]) db.presence.send('wave', 'late')
      await cluster.advance(2_000)
      expect([seen[0], seen[2], seen[3]].flat(2)).not.toContain('late')
      expect(statesAt(ada.db)).toEqual(['late'])
    }
  },

  async 'PRESENCE11 nothing passes a host of the cell that has not applied that commit yet'() {
    for (const host of [0, 1, 2])
      for (const how of ['demoted', 'blocked']) {
        const { cell, cluster, flatmate } = await hosted('follower')
        const other = (host + 1) % 3
        const [ada, bob] = [await flatmate('ada', other), await flatmate('bob', host)]
        const waves = [wavesAt(ada.db), wavesAt(bob.db)]
        await cell.use(cell.machines[other]!, 'flat', async db => {
          await (how === 'blocked' ? db.cluster.revoke('token:bob') : db.put([...member, 'token:bob'], 'guest'))
          for (const one of [ada, bob]) one.db.presence.send('wave', `${how} at ${host}`)
        })
        await cluster.advance(1_000)
        expect(waves).toEqual([[], []])
      }
  },

  async 'PRESENCE11 the last message of a member that closes its database arrives'() {
    const { cluster, flatmate } = await hosted('last message')
    const waves = wavesAt((await flatmate('ada', 0)).db)
    for (const host of [0, 1, 2]) {
      const { db } = await flatmate(`user ${host}`, host)
      db.presence.send('wave', host)
      await cluster.run(db.close())
    }
    await cluster.advance(1_000)
    expect(waves).toEqual([0, 1, 2])
  },

  async 'PRESENCE11 the members of a host without a quorum still hear each other'() {
    const { cell, cluster, flatmate } = await hosted('no quorum')
    const [ada, bob] = [await flatmate('ada', 0), await flatmate('bob', 0)]
    const waves = wavesAt(bob.db)
    for (const machine of cell.machines.slice(1)) machine.crash()
    for (const wave of [1, 2, 3]) {
      ada.db.presence.send('wave', wave)
      await cluster.advance(5_000)
    }
    expect([waves, statesAt(bob.db)]).toEqual([
      [1, 2, 3],
      ['ada', 'bob'],
    ])
  },

  async 'PRESENCE10 others see the id of a user, and only the claims that the rule shows'() {
    const { cell, cluster, write, flatmate } = await hosted('claims')
    const [ada, bob] = [await flatmate('ada', 0), await flatmate('bob', 1)]
    const bobAt = (db: Database) => db.presence.live().current?.find(({ id }) => id === bob.db.presence.id)?.who
    expect(bobAt(ada.db)).toEqual({ id: 'token:bob', claims: {} })
    await write(['shown', 'token:bob'], 'named')
    await cluster.advance(500)
    for (const { db } of [ada, bob]) expect(bobAt(db)).toEqual({ id: 'token:bob', claims: { name: 'BOB' } })
    await write(['shown', 'token:bob'], { claims: {}, salary: 'closed' })
    await cluster.advance(500)
    expect(bobAt(ada.db)).toBeUndefined()
    expect(cell.machines[1].reports).toMatchObject([{ error: { message: 'the rule "presence" has failed' } }])
    // Hello, ancestry and welcome come first. The welcome has her own claims.
    expect(Buffer.concat(ada.line.received.slice(3)).includes('closed')).toBe(false)
  },

  async 'PRESENCE9 a guest has limits of its own for presence, and cannot take the id of another tab'() {
    const { cluster, peers } = await room('limits', 1)
    const [host] = peers
    const world = new GuestWorld(cluster, 'limits')
    const limits = { requestsPerSecond: 1, requestsBurst: 2 }
    await cluster.run(world.serve(host, { ...strict, version: 1, presence: true, guests: { limits } }))
    const [fair, rude] = [await cluster.run(world.guest()), await cluster.run(world.guest())]
    for (let at = 0; at <= 300; at++) {
      for (const { presence } of [fair.db, host.db]) presence.set(at)
      await cluster.advance(10)
    }
    await cluster.advance(200)
    expect([statesAt(fair.db), coreAt(fair).connection]).toEqual([[300, 300], 1])

    const waves = wavesAt(host.db)
    const { link } = coreAt(rude) as unknown as { link: HostLink }
    const say = (from: number) => {
      const messages = Array.from({ length: 200 }, (_, at) => ({ serial: from + at, name: 'wave', data: noBytes }))
      const request = encodeTabRequest({
        type: 'say',
        serial: 1e6,
        state: encodeValue('rude'),
        messages,
        leaves: false,
      })
      return link.ask('presence', number => ({ type: 'presence', number, key: fair.db.presence.id, request }), {})
    }
    const outcomes = await cluster.run(Promise.allSettled([1, 201, 401, 601].map(say)))
    await cluster.advance(200)
    expect(outcomes[3]).toMatchObject({ reason: { message: expect.stringContaining('(limit presence)') } })
    expect(waves.length).toBeLessThanOrEqual(600)
    expect(statesAt(host.db)).toEqual([300, 300, 'rude'])
  },

  async 'a guest splits its messages to fit messageBytes, and is refused what cannot fit'() {
    const { cluster, peers } = await room('small', 1)
    const world = new GuestWorld(cluster, 'small')
    await cluster.run(
      world.serve(peers[0], { ...strict, version: 1, presence: true, guests: { limits: { messageBytes: 2_000 } } }),
    )
    const { presence } = (await cluster.run(world.guest())).db
    const waves = wavesAt(peers[0].db)
    await cluster.advance(200)
    const sent = [...'abcde'].map(letter => letter.repeat(1_800))
    presence.set(sent[0])
    for (const data of sent) presence.send('wave', data)
    await cluster.advance(1_000)
    expect([statesAt(peers[0].db), waves]).toEqual([[sent[0]], sent])
    const large = 'x'.repeat(2_000)
    for (const call of [() => presence.set(large), () => presence.send('wave', large)])
      expect(call).toThrow('limit messageBytes')
  },

  async 'PRESENCE9 without a rule, each call of a guest is refused at once'() {
    const { cluster, peers } = await room('no rule', 1)
    const world = new GuestWorld(cluster, 'no rule')
    await cluster.run(world.serve(peers[0], { ...strict, version: 1 }))
    const { presence } = (await cluster.run(world.guest())).db
    for (const call of [() => presence.set(1), () => presence.send('wave'), () => presence.on('wave', () => {})])
      expect(call).toThrow(expect.objectContaining({ code: 'FORBIDDEN' }))
    await expect(cluster.run(presence.live().ready)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  },
}
