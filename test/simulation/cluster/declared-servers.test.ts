/**
 * `servers: N` where the seeded operator does not go: other data, other options, and the messages.
 */
import { describe, expect, it } from 'vitest'
import {
  type ClusterOptions,
  coreOf,
  insideOf,
  type SimulatedPeer,
  simulate,
} from '../../../platform/simulation/cluster.ts'
import type { JoinOptions } from '../../../src/api/types.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { coreJoin } from '../../../src/kv/ports/join-options.ts'
import { secret } from '../../support/room-secret.ts'
import { advanceUntil } from '../../support/virtual-time.ts'
import { initialise } from './init.ts'

const healthOf = ({ db }: SimulatedPeer) => db.cluster.status().health
const idOf = ({ db }: SimulatedPeer) => db.cluster.status().self
const votesOf = (peer: SimulatedPeer) => insideOf(peer)!.progress().raft.configuration.voters.length
const fewer = (text: string) => ({ code: 'NO_QUORUM', message: expect.stringContaining(text), maybeCommitted: false })

function site(options?: ClusterOptions) {
  const cluster = simulate(1, options)
  const errors: string[] = []
  const peer = (name: string) =>
    cluster.peer(name, { onEvent: event => event.type === 'error' && errors.push(`${name}: ${event.error.message}`) })
  const [a, b, c, d, e] = [peer('a'), peer('b'), peer('c'), peer('d'), peer('e')]
  async function start(peers: SimulatedPeer[], options: Partial<JoinOptions> = { servers: 3 }): Promise<void> {
    for (const one of peers) {
      await one.close()
      await one.open()
      one.enter(options).catch(error => error.code === 'CLOSED' || errors.push(`${one.name} fails: ${error}`))
    }
  }
  const ready = (...peers: SimulatedPeer[]) =>
    advanceUntil(cluster, () => peers.every(one => healthOf(one) === 'ok'), 30_000, 20)
  async function three(options?: Partial<JoinOptions>): Promise<void> {
    await start([a, b, c], options)
    await initialise(cluster, a)
    await ready(a, b, c)
    await cluster.run(a.db.put('seat', 'ada'))
  }
  return { cluster, errors, a, b, c, d, e, start, ready, three }
}

it.each<Partial<JoinOptions>>([
  ...[0, 1, 4, '3' as never].map(servers => ({ servers })),
  { servers: 3, role: 'auto' },
  { servers: 3, bootstrap: true },
  { servers: 3, voters: 'everyone' },
])('%j is refused', options => {
  expect(() => coreJoin({ room: 'shop', secret, ...options })).toThrow(expect.objectContaining({ code: 'VALIDATION' }))
})

describe('SERVERS1', () => {
  it('two servers wait for the third without a limit, and say so once', async () => {
    const { cluster, errors, a, b, c, start, ready } = site()
    await start([a, b])
    await initialise(cluster, a)
    await expect(cluster.run(a.db.put('seat', 'ada'))).rejects.toMatchObject(fewer('2 of 3 servers'))
    await cluster.advance(100_000)
    expect(errors).toEqual(['a', 'b'].map(name => expect.stringContaining(`${name}: only 2 of 3 servers`)))
    await start([c])
    await ready(a, b, c)
    expect(await cluster.run(c.db.get('seat'))).toBeUndefined()
  })

  it.each([undefined, false])('with bootstrap: %s, three wait for init without a limit', async bootstrap => {
    const { cluster, errors, a, b, c, start, ready } = site()
    await start([a], { servers: 3, bootstrap })
    await expect(cluster.run(a.db.put('seat', 'ada'))).rejects.toMatchObject(fewer('"harmonydb init" on one server'))
    await start([b, c], { servers: 3, bootstrap })
    await cluster.advance(100_000)
    expect([a, b, c].map(healthOf)).toEqual(['no-quorum', 'no-quorum', 'no-quorum'])
    for (const call of [() => b.db.put('seat', 'ada'), () => b.db.get('seat')])
      await expect(cluster.run<unknown>(call)).rejects.toMatchObject(fewer('"harmonydb init" on one server'))
    expect(errors).toEqual(Array(3).fill(expect.stringMatching(/none is in the room.*"harmonydb init"/)))
    await initialise(cluster, c)
    await ready(a, b, c)
    for (const one of [a, b, c]) await expect(initialise(cluster, one)).rejects.toMatchObject({ code: 'EXISTS' })
  })

  it('three new disks do not begin the room again', async () => {
    const { cluster, a, b, c, start, three } = site()
    await three()
    for (const one of [a, b, c]) {
      one.crash()
      one.wipe()
    }
    await start([a, b, c])
    await cluster.advance(40_000)
    await expect(cluster.run(a.db.get('seat'))).rejects.toMatchObject(fewer('harmonydb init'))
  })

  it('init outlasts a power failure, and on several empty servers it makes one room', async () => {
    const { cluster, a, b, c, start, ready } = site()
    for (const one of [a, b, c]) {
      await one.open()
      await initialise(cluster, one)
      one.crash('lost')
    }
    await start([a, b, c])
    await ready(a, b, c)
    expect(new Set([a, b, c].map(({ db }) => db.cluster.status().clusterId)).size).toBe(1)
  })

  it('of two calls of init beside a close, one succeeds, and all are answered', async () => {
    const { cluster, a } = site()
    const db = await a.open()
    const calls = ['one', 'two'].map(room => coreOf(a).rooms.createRoom(room))
    const closing = Promise.race(calls).then(() => db.close())
    const ends = await cluster.run(Promise.allSettled([...calls, closing]))
    expect(ends).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'EXISTS' } }, { status: 'fulfilled' }])
  })

  it('an empty server that is initialised waits for init on the one with data', async () => {
    const { cluster, a, b, c, start, ready } = site()
    await cluster.run((await b.open()).put('seat', 'ada'))
    await start([a, b, c])
    await initialise(cluster, a)
    await cluster.advance(10_000)
    for (const one of [a, c])
      await expect(cluster.run(one.db.get('seat'))).rejects.toMatchObject(fewer(`${idOf(b)}, which has data`))
    await expect(cluster.run(b.db.get('seat'))).rejects.toMatchObject(fewer('on this server, which has data'))
    await initialise(cluster, b)
    await ready(a, b, c)
    expect(await cluster.run(a.db.get('seat'))).toBe('ada')
  })

  it('a store with data confirms nothing before its join, and a failed join fails its calls', async () => {
    const { cluster, a } = site()
    await cluster.run((await a.open()).put('seat', 'ada'))
    const end = coreOf(a).rooms.expectJoin(coreJoin({ room: 'shop', secret, servers: 3 }))
    const calls = Promise.allSettled([a.db.put('seat', 'bob'), a.db.get('seat')])
    await cluster.advance(1000)
    expect([healthOf(a), await cluster.run(a.db.get('seat', { consistency: 'local' }))]).toEqual(['electing', 'ada'])
    end()
    expect(await cluster.run(calls)).toMatchObject(Array(2).fill({ reason: { code: 'NOT_MEMBER' } }))
  })

  it('an old backup that opens beside its room reports that, and confirms nothing', async () => {
    const { cluster, errors, d, three } = site()
    await three()
    await cluster.run((await d.open()).put('seat', 'old'))
    await cluster.run(joinOnOpen(coreOf(d), { ...coreOf(cluster.peer('a')).context.room!, servers: 3 }))
    await cluster.advance(40_000)
    expect([healthOf(d), errors.length]).toEqual(['no-quorum', 1])
    await expect(cluster.run(d.db.put('seat', 'bob'))).rejects.toMatchObject({ code: 'NO_QUORUM' })
  })

  it('a server with other data merges them into the room', async () => {
    const { cluster, a, d, start, ready, three } = site()
    await three()
    await cluster.run((await d.open()).put('lamp', 1))
    await start([d], { servers: 3, onConflict: 'merge' })
    await ready(d)
    await advanceUntil(cluster, () => d.db.cluster.status().merge === undefined)
    expect(await cluster.run(a.db.getMany(['seat', 'lamp']))).toEqual(['ada', 1])
  })
})

describe('SERVERS2', () => {
  it.each([3, 5])('a room with one voter and a space pauses until %i servers run', async servers => {
    const { cluster, a, b, c, d, e, start, ready } = site()
    const [visitor, others] = [cluster.peer('visitor'), [b, c, d, e].slice(0, servers - 1)]
    await start([a], { role: 'server' })
    await start([visitor], { bootstrap: false })
    await ready(a, visitor)
    await cluster.run(a.db.space('shop').put('seat', 'ada'))
    await start([a, ...others.slice(1)], { servers })
    const text = `${servers - 1} of ${servers} servers`
    for (const db of [a.db, a.db.space('shop')])
      await expect(cluster.run(db.put('seat', 'bob'))).rejects.toMatchObject(fewer(text))
    for (const db of [visitor.db, visitor.db.space('shop')])
      await expect(cluster.run(db.put('lamp', 1, { timeoutMs: 2000 }))).rejects.toMatchObject({ retryable: true })
    expect(healthOf(a)).toBe('no-quorum')
    await start([b], { servers })
    await ready(a, ...others)
    a.crash()
    await cluster.advance(5000)
    expect(await cluster.run(b.db.space('shop').get('seat'))).toBe('ada')
  })

  it('after recover, the survivor waits for two empty servers', async () => {
    const { cluster, a, b, c, d, e, start, ready, three } = site()
    await three()
    await cluster.run(a.db.space('shop').put('seat', 'bob'))
    for (const lost of [b, c]) lost.crash()
    await advanceUntil(cluster, () => healthOf(a) === 'no-quorum')
    await cluster.run(a.db.cluster.recover({ confirmDataLoss: true }))
    await expect(cluster.run(a.db.put('seat', 'cyd'))).rejects.toMatchObject(fewer('1 of 3 servers'))
    await start([d, e])
    await ready(a, d, e)
    expect(await cluster.run(Promise.all([e.db.get('seat'), e.db.space('shop').get('seat')]))).toEqual(['ada', 'bob'])
  })
})

describe('SERVERS3', () => {
  it.each(['leader', 'follower'])('a %s that leaves has left a vacant vote, which no list shows', async role => {
    const { cluster, a, b, c, d, start, ready, three } = site()
    await three()
    const leaver = [a, b, c].find(({ db }) => db.cluster.status().role === role)!
    const [first, second] = [a, b, c].filter(one => one !== leaver) as [SimulatedPeer, SimulatedPeer]
    await cluster.run(leaver.db.cluster.leave())
    await cluster.run(first.db.space('shop').put('seat', 'bob'))
    await cluster.run(coreOf(first).requireLevel(4, 5000))
    expect([votesOf(first), first.db.cluster.members().length]).toEqual([3, 2])

    for (const call of [() => second.db.cluster.leave(), () => second.db.cluster.remove(idOf(first))])
      await expect(cluster.run(call)).rejects.toMatchObject(fewer('Start another'))

    const id = idOf(second)
    await second.close()
    await advanceUntil(cluster, () => healthOf(first) === 'no-quorum')
    expect(first.db.cluster.status().waitingFor).toMatchObject([{ id }])
    await expect(cluster.run(first.db.put('seat', 1))).rejects.toMatchObject(fewer(`(${id}), and 1 of 3 servers`))
    await start([second, d])
    await ready(first, second, d)
    expect(d.db.cluster.members().map(({ role }) => role)).toEqual(['voter', 'voter', 'voter'])
  })

  it('of two that leave at once, one learns that the room needs it, and a new server waits for that', async () => {
    const { cluster, errors, a, b, c, d, start, ready, three } = site()
    await three()
    const ends = await cluster.run(Promise.allSettled([b, c].map(({ db }) => db.cluster.leave())))
    expect(ends).toContainEqual({ status: 'rejected', reason: expect.objectContaining(fewer('Keep its directory')) })
    await start([d])
    await cluster.advance(70_000)
    await start([b, c].filter((_, at) => ends[at]!.status === 'rejected'))
    await ready(a, d)
    expect(errors.filter(error => error.includes('fails'))).toEqual([])
  })

  it('a machine that is replaced twice in a row adds no votes', async () => {
    const { cluster, a, b, c, start, ready, three } = site()
    await three()
    const replaced = [a, b, c].find(({ db }) => db.cluster.status().role === 'follower')!
    for (let round = 0; round < 2; round++) {
      replaced.crash()
      replaced.wipe()
      await start([replaced])
      await cluster.advance(500)
    }
    await ready(a, b, c)
    expect(votesOf(a)).toBe(3)
  })

  it('three of five voters are ready only once they have three votes again', async () => {
    const { cluster, a, b, c, d, e, start, ready, three } = site()
    await three()
    await start([d, e])
    await advanceUntil(cluster, () => votesOf(c) === 5)
    for (const old of [a, b]) await old.close()
    await cluster.advance(100)
    await ready(c, d, e)
    c.crash()
    await cluster.advance(5000)
    expect(await cluster.run(d.db.get('seat'))).toBe('ada')
  })

  it('a witness and a new link are refused', async () => {
    const { cluster, a, three } = site()
    await three()
    for (const call of [() => a.db.cluster.setWitness(true), () => a.db.cluster.move()])
      await expect(cluster.run<unknown>(call)).rejects.toMatchObject({
        code: 'VALIDATION',
        message: expect.stringContaining('servers'),
      })
  })

  it('rolling restarts add the option, grow to five, and take it away', async () => {
    const { cluster, errors, a, b, c, d, e, start, ready, three } = site()
    async function roll(peers: SimulatedPeer[], options: Partial<JoinOptions>): Promise<void> {
      for (const one of peers) {
        await start([one], options)
        await ready(...peers)
        await cluster.run(one.db.put('rolled', one.name))
      }
    }
    await three({ role: 'server' })
    await advanceUntil(cluster, () => [a, b, c].every(one => votesOf(one) === 3))
    await roll([a, b, c], { servers: 3 })
    await start([d, e], { servers: 5 })
    await ready(d, e)
    await roll([a, b, c], { servers: 5 })
    await roll([a, b, c, d, e], { role: 'server' })
    expect(errors).toEqual([])
    for (const one of [d, e]) await cluster.run(one.db.cluster.leave())
    expect(votesOf(a)).toBe(3)
  })
})

it.each(['leader', 'follower'])('without the option, a closing %s gives its vote to a new server', async role => {
  const { cluster, a, b, c, d, three } = site()
  const having = (wanted: string, peers: SimulatedPeer[]) => peers.find(one => one.db.cluster.status().role === wanted)!
  await three({ role: 'server' })
  await cluster.advance(3000)
  const first = having('follower', [a, b, c])
  await first.close()
  await d.open()
  await d.join({ role: 'server', bootstrap: false })
  await having(
    role,
    [a, b, c].filter(one => one !== first),
  ).close()
  await cluster.advance(3000)
  expect(await cluster.run(d.db.get('seat'))).toBe('ada')
})

describe('SERVERS4', () => {
  it('no server is ok as a spare beside a voter that is no server', async () => {
    const { cluster, a, b, c, d, start, ready, three } = site()
    await three()
    await start([d])
    await ready(d)
    const demoted = [a, b, c].find(({ db }) => db.cluster.status().role === 'follower')!
    await start([demoted], { bootstrap: false })
    const spare = insideOf(d)!
    const voter = insideOf(demoted)!.id
    const votes = (id: typeof voter) => spare.progress().raft.configuration.voters.includes(id)
    const shown = new Set<string>()
    const hasVote = (): boolean => {
      const isBack = spare.links.adverts.has(voter) && spare.links.adverts.get(voter)!.server !== true
      if (isBack && votes(voter) && !votes(spare.id)) shown.add(spare.room!.servers.shown('ok'))
      return votes(spare.id)
    }
    await advanceUntil(cluster, hasVote, 30_000, 1)
    expect([...shown]).toEqual(['electing'])
  })

  it('the join of a replacement resolves once it votes in every space', async () => {
    const { cluster, a, c, d, three } = site()
    await three()
    await cluster.run(a.db.space('shop').put('seat', 'bob'))
    c.crash()
    await d.open()
    await d.join({ servers: 3 })
    const { raft, spaces } = insideOf(d)!.status()
    const voting = { changePending: false, configuration: { voters: expect.arrayContaining([idOf(d)]) } }
    expect([healthOf(d), raft, spaces[0]?.raft]).toMatchObject(['ok', voting, voting])
  })

  it.each(['leader', 'follower'])('an idle %s that is cut off is soon no longer ok', async role => {
    const { cluster, a, b, c, three } = site()
    await three()
    await cluster.advance(10_000)
    const lost = [a, b, c].find(({ db }) => db.cluster.status().role === role)!
    cluster.isolate(lost.name)
    await cluster.advance(2500)
    expect(healthOf(lost)).not.toBe('ok')
  })

  it('a spare is ok while it reaches all voters, and neither it nor a space disturbs them', async () => {
    const { cluster, a, b, c, d, start, ready, three } = site()
    await three()
    const seen = new Set<string>()
    for (const { db } of [a, b, c]) db.cluster.subscribe(({ health }) => void seen.add(health))
    await start([d])
    await ready(d)
    await cluster.run(d.db.space('shop').put('seat', 'bob'))
    expect([d.db.cluster.status().role, ...seen]).toEqual(['learner', 'ok'])
    await [a, b, c].find(({ db }) => db.cluster.status().role === 'follower')!.close()
    await advanceUntil(cluster, () => healthOf(d) === 'electing', 1000)
    await ready(d)
    expect(d.db.cluster.status().role).toBe('follower')
  })
})

describe('INVITE8 for a declared server', () => {
  const failedJoin = { code: 'NOT_MEMBER', message: expect.stringContaining('join has failed') }

  /** A server with data, and no others. */
  async function timedOut() {
    const all = site()
    const { cluster, a } = all
    await a.open()
    for (const db of [a.db, a.db.space('shop')]) await cluster.run(db.put('seat', 'ada'))
    await expect(a.join({ servers: 3, timeoutMs: 1000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    return all
  }

  it('a server confirms nothing between a join that has timed out and the next one', async () => {
    const { cluster, a, b, c, start } = await timedOut()
    await expect(cluster.run(a.db.put('seat', 'bob'))).rejects.toMatchObject({ maybeCommitted: false })
    await cluster.advance(10_000)
    for (const db of [a.db, a.db.space('shop')]) {
      await expect(cluster.run(db.put('seat', 'bob'))).rejects.toMatchObject(failedJoin)
      expect(await cluster.run(db.get('seat', { consistency: 'local' }))).toBe('ada')
    }
    expect(healthOf(a)).toBe('left')
    await start([b, c])
    await initialise(cluster, a)
    await a.join({ servers: 3 })
    for (const db of [c.db, c.db.space('shop')]) expect(await cluster.run(db.get('seat'))).toBe('ada')
  })

  it('an old backup sells no seat after its join has met the room', async () => {
    const { cluster, d, three } = site()
    await three()
    await cluster.run((await d.open()).put('lamp', 1))
    await expect(d.join({ servers: 3 })).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
    for (const call of [() => d.db.put('seat', 'bob'), () => d.db.get('seat')])
      await expect(cluster.run<unknown>(call)).rejects.toMatchObject(failedJoin)
    await d.join({ servers: 3, onConflict: 'discard-local' })
    expect(await cluster.run(d.db.getMany(['seat', 'lamp']))).toEqual(['ada', undefined])
  })

  it('a join without the option that is refused changes nothing', async () => {
    const { cluster, a } = site()
    await cluster.run((await a.open()).put('seat', 'ada'))
    const declared = a.enter({ servers: 3, timeoutMs: 1000 }).catch(({ code }) => code)
    await cluster.advance(100)
    await expect(a.join({ room: 'other' })).rejects.toMatchObject({ code: 'VALIDATION' })
    expect(await cluster.run(declared)).toBe('TIMEOUT')
    await cluster.advance(1000)
    await expect(cluster.run(a.db.put('seat', 'bob'))).rejects.toMatchObject(failedJoin)
  })

  it.each(['leader', 'follower'])('a %s that was removed can still call leave', async role => {
    const { cluster, a, b, c, three } = site()
    await three()
    const removed = [a, b, c].find(({ db }) => db.cluster.status().role === role)!
    await cluster.run((removed === a ? b : a).db.cluster.remove(idOf(removed)))
    await advanceUntil(cluster, () => healthOf(removed) === 'left')
    await cluster.run(removed.db.cluster.leave())
    await expect(cluster.run(removed.db.put('seat', 'bob'))).rejects.toMatchObject({ code: 'NOT_MEMBER' })
  })

  it.each<[string, string, (peer: SimulatedPeer) => Promise<unknown>]>([
    ['leave', 'solo', ({ db }) => db.cluster.leave()],
    [
      'leave amid another join',
      'solo',
      peer => Promise.allSettled([peer.enter({ servers: 3 }), peer.db.cluster.leave()]),
    ],
    ['a join without the option', 'ok', peer => peer.enter()],
  ])('after %s, it is %s, and commits alone', async (_, health, goOn) => {
    const { cluster, a } = await timedOut()
    await cluster.advance(1000)
    await cluster.run(goOn(a))
    for (const db of [a.db, a.db.space('shop')]) await cluster.run(db.put('seat', 'bob'))
    expect(healthOf(a)).toBe(health)
  })
})

describe('SERVERS6', () => {
  const healthsOf = (...peers: SimulatedPeer[]): string[] => {
    const seen: string[] = []
    for (const { db } of peers) db.cluster.subscribe(({ health }) => void (seen.at(-1) === health || seen.push(health)))
    return seen
  }

  it.each([
    ['leader', 'log'],
    ['follower', 'log'],
    ['leader', 'pages'],
    ['follower', 'pages'],
  ])('a %s is not ok while a sync of its %s hangs, and its subscribers hear of it', async (role, file) => {
    const { cluster, a, b, c, ready, three } = site()
    await three()
    await cluster.advance(15_000)
    const stuck = [a, b, c].find(({ db }) => db.cluster.status().role === role)!
    const others = [a, b, c].filter(one => one !== stuck)
    const [own, theirs] = [healthsOf(stuck), healthsOf(...others)]
    cluster.world.process(stuck.name).disk.hang(new RegExp(file))
    await cluster.run(others[0]!.db.put('seat', 'bob'))
    const compacted = file === 'pages' ? stuck.db.compact() : Promise.resolve()
    // All servers make their checkpoints together, and confirm entries meanwhile.
    await cluster.advance(file === 'pages' ? 7800 : 1800)
    expect(own).toEqual(['ok'])
    await cluster.advance(600)
    expect(own).toEqual(['ok', 'electing'])
    await cluster.advance(30_000)
    expect(own).toEqual(['ok', 'electing'])
    cluster.world.process(stuck.name).disk.mend()
    await cluster.run<unknown>(compacted)
    await ready(a, b, c)
    await cluster.advance(500)
    expect([own, theirs]).toEqual([['ok', 'electing', 'ok'], ['ok']])
  })

  it('servers whose syncs take 400 ms stay ok under steady writes', async () => {
    const { cluster, a, b, c, three } = site({ disk: { syncMsMin: 400, syncMsMax: 400, slowSyncEvery: 0 } })
    await three()
    await cluster.advance(5000)
    const seen = healthsOf(a, b, c)
    const write = async ({ db, name }: SimulatedPeer): Promise<void> => {
      for (let n = 0; n < 15; n++) await db.put(name, n)
      await db.compact()
    }
    await cluster.run(Promise.all([a, b, c].map(write)))
    expect(seen).toEqual(['ok'])
  })

  it('the time in which a server was suspended does not count', async () => {
    const { cluster, a, b, c, three } = site()
    await three()
    const stuck = [a, b, c].find(({ db }) => db.cluster.status().role === 'follower')!
    cluster.world.process(stuck.name).disk.hang()
    void stuck.db.put('seat', 'bob').catch(() => {})
    await cluster.advance(500)
    stuck.freeze()
    await cluster.advance(5000)
    stuck.thaw()
    await cluster.advance(200)
    expect(insideOf(stuck)!.room!.servers.hasHungSync).toBe(false)
    await cluster.advance(1500)
    expect(insideOf(stuck)!.room!.servers.hasHungSync).toBe(true)
  })
})
