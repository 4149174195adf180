/** What a learner pays for the other learners, and what must work although it pays so little. */
import { describe, expect, test } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import type { SimulatedPeer } from '../../../platform/simulation/entry.ts'
import { witnessWorld } from '../witnesses/witness-world.ts'

type Kind = 'three voters' | 'one voter' | 'a witness'

const idOf = ({ db }: SimulatedPeer): string => db.cluster.status().self
const stateOf = (other: string, { db }: SimulatedPeer) => db.cluster.members().find(({ id }) => id === other)?.state

async function crowd(kind: Kind, size: number) {
  const w = await witnessWorld(kind, { witness: kind === 'a witness', cacheBytes: 1 << 20 })
  const peers = [w.laptop]
  async function arrive(): Promise<void> {
    const peer = await w.open(`p${peers.length}`)
    await w.run(
      peer.db.cluster.join(w.link, { role: kind === 'three voters' && peers.length < 3 ? 'auto' : 'learner' }),
    )
    peers.push(peer)
  }
  while (peers.length < size) await arrive()
  await w.cluster.advance(6000)
  const { network } = w.cluster.world
  return {
    ...w,
    peers,
    arrive,
    network,
    learners: peers.slice(3),
    /** What the links of this peer carry in both directions. */
    async cost(peer: SimulatedPeer, work: () => Promise<unknown>) {
      const before = insideOf(peer)!.room!.links.counters()
      await work()
      const after = insideOf(peer)!.room!.links.counters()
      return {
        messages: after.sent + after.received - before.sent - before.received,
        bytes: after.bytesSent + after.bytesReceived - before.bytesSent - before.bytesReceived,
      }
    },
    /** Breaks the link of each pair in turn. Returns those that stay apart. */
    async apartAfterReset(pairs: readonly (readonly [SimulatedPeer, SimulatedPeer])[]): Promise<string[]> {
      const apart: string[] = []
      for (const [one, other] of pairs) {
        network.reset(one.name, other.name)
        // One end learns of a reset up to three seconds late.
        await w.cluster.advance(5000)
        if (stateOf(idOf(other), one) !== 'connected') apart.push(`${one.name} ${other.name}`)
      }
      return apart
    },
  }
}

describe.each(['three voters', 'a witness'] as const)('in a crowd with %s', kind => {
  test('each further learner costs a learner one ping and its answer in five seconds', async () => {
    const w = await crowd(kind, 10)
    const inTenSeconds = async () => {
      await w.run(w.laptop.db.put('awake', true))
      await w.cluster.advance(2000)
      return (await w.cost(w.learners[0]!, () => w.cluster.advance(10_000))).messages
    }
    const amongTen = await inTenSeconds()
    while (w.peers.length < 16) await w.arrive()
    // At the busy pace it would be 400 more.
    expect((await inTenSeconds()) - amongTen).toBeLessThan(50)
  })

  test('an arrival sends a learner no list of neighbours from the other learners', async () => {
    const w = await crowd(kind, 20)
    const during = (work: () => Promise<unknown>) => async () => {
      const endMs = w.cluster.nowMs + 2000
      await work()
      await w.cluster.advance(endMs - w.cluster.nowMs)
    }
    const usual = await w.cost(w.learners[0]!, () => w.cluster.advance(2000))
    const arrival = await w.cost(w.learners[0]!, during(w.arrive))
    // Lists of 16 bytes an id to and from all 19 peers would alone take 12,000 bytes.
    expect(arrival.bytes - usual.bytes).toBeLessThan(6000)
  })

  test('the reads of one learner send nothing to another, which still watches and reads', async () => {
    const w = await crowd(kind, 10)
    const [reader, other] = w.learners as [SimulatedPeer, SimulatedPeer]
    const watched = other.db.watch(['question'])[Symbol.asyncIterator]().next()
    const startMs = w.cluster.nowMs
    let reads = 0
    const { messages } = await w.cost(other, async () => {
      for (; w.cluster.nowMs < startMs + 3000; reads++) {
        await w.run(reader.db.get('note'))
        expect(other.db.cluster.status().health).toBe('ok')
      }
    })
    const usual = await w.cost(other, () => w.cluster.advance(3000))
    expect(reads).toBeGreaterThan(100)
    expect(messages - usual.messages).toBeLessThan(reads / 2)
    await w.run(reader.db.put('question', 7))
    expect((await w.run(watched)).done).toBe(false)
    expect(await w.run(other.db.get('question'))).toBe(7)
  })

  test('a learner that falls silent leaves the presence and the connected members of the others', async () => {
    const w = await crowd(kind, 10)
    const [gone, other] = w.learners as [SimulatedPeer, SimulatedPeer]
    let online = 0
    other.db.presence.live().subscribe(tabs => {
      online = tabs?.length ?? 0
    })
    gone.db.presence.set('here')
    await w.cluster.advance(12_000)
    expect([online, stateOf(idOf(gone), other)]).toEqual([1, 'connected'])
    await w.run(other.db.put('awake', true))
    w.network.isolate(gone.name)
    await w.cluster.advance(10_000)
    expect(stateOf(idOf(gone), other)).not.toBe('connected')
    expect(online).toBe(0)
  })
})

test('a learner that becomes a voter is pinged at the busy pace by the others, and names all its neighbours', async () => {
  const w = await crowd('one voter', 10)
  const other = w.learners[0]!
  const [first, second] = [await w.join('first'), await w.join('second')]
  const promoted = () => other.db.cluster.members().filter(({ role }) => role === 'voter').length === 3
  for (let waits = 0; !promoted() && waits < 100; waits++) await w.cluster.advance(200)
  await w.cluster.advance(1000)
  const { links } = insideOf(other)!.room!
  expect([...links.neighboursOf(insideOf(w.learners[1]!)!.id)].sort()).toEqual(
    [w.laptop, first, second].map(idOf).sort(),
  )
  w.network.isolate(first.name)
  await w.cluster.advance(2000)
  expect(insideOf(second)!.links.qualityOf(insideOf(first)!.id)?.isOverdue).toBe(true)
})

test('a learner soon knows which voters it waits for', async () => {
  const w = await crowd('three voters', 10)
  const gone = w.peers.slice(0, 2)
  const ids = gone.map(idOf).sort()
  for (const { name } of gone) w.network.isolate(name)
  await w.cluster.advance(3000)
  const { health, waitingFor } = w.learners[0]!.db.cluster.status()
  expect([health, waitingFor?.map(({ id }) => id)]).toEqual(['no-quorum', ids])
})

test('the links of a device that the witness elects are pinged at the busy pace', async () => {
  const w = await crowd('a witness', 10)
  await w.laptop.close()
  await w.run(w.peers[1]!.db.put('awake', true))
  const leader = w.peers.slice(1).find(({ db }) => db.cluster.status().role === 'leader')!
  const other = w.learners.find(peer => peer !== leader)!
  await w.cluster.advance(1000)
  w.network.isolate(other.name)
  await w.cluster.advance(2000)
  expect(insideOf(leader)!.links.qualityOf(insideOf(other)!.id)?.isOverdue).toBe(true)
})

describe('four relayed players with a witness', () => {
  async function game() {
    const w = await crowd('a witness', 4)
    for (const { name } of w.peers) w.network.blockDirect(name)
    await w.cluster.advance(10_000)
    return w
  }

  test('send under 60 messages a second, with a move every five', async () => {
    const w = await game()
    const sent = () => w.peers.reduce((sum, peer) => sum + insideOf(peer)!.room!.links.counters().sent, 0)
    const before = sent()
    for (const { db } of w.peers) {
      await w.run(db.add('moves', 1))
      await w.cluster.advance(5000)
    }
    expect((sent() - before) / 20).toBeLessThan(60)
  })

  test('WAIT5 keep a leader whose timers fire once a second', async () => {
    const w = await game()
    await w.run(w.laptop.db.add('moves', 1))
    w.laptop.time.throttle(1000)
    let withoutLeader = 0
    for (let look = 0; look < 100; look++) {
      await w.cluster.advance(100)
      if (w.peers[1]!.db.cluster.status().leader !== idOf(w.laptop)) withoutLeader++
    }
    expect(withoutLeader).toBeLessThan(15)
  })

  test('all miss a silent leader within the longest election timeout', async () => {
    const w = await game()
    await w.run(w.laptop.db.add('moves', 1))
    await w.cluster.advance(2000)
    const leaders = () => w.peers.slice(1).map(({ db }) => db.cluster.status().leader)
    expect(new Set(leaders())).toEqual(new Set([idOf(w.laptop)]))
    w.network.isolate(w.laptop.name)
    await w.cluster.advance(1200)
    expect(leaders()).not.toContain(idOf(w.laptop))
    expect((await w.run(w.peers[1]!.db.add('moves', 1))).value).toBe(2)
  })
})

describe('without signalling', () => {
  test.each(['three voters', 'one voter'] as const)('a crowd with %s restores any link', async kind => {
    const w = await crowd(kind, 10)
    w.network.signaling.setDown(true)
    await w.cluster.advance(1000)
    // The lower id dials. A learner must then hear of the sole voter from other learners.
    if (kind === 'one voter') expect(new Set(w.learners.map(peer => idOf(peer) < idOf(w.laptop))).size).toBe(2)
    const pairs = w.learners.map(peer => [peer, w.laptop] as const)
    expect(await w.apartAfterReset([...pairs, [w.learners[0]!, w.learners[1]!]])).toEqual([])
    await w.run(w.learners[0]!.db.put('healed', true))
  })

  test.each(['one voter', 'a witness'] as const)(
    'a crowd with %s restores links while it has no leader',
    async kind => {
      const w = await crowd(kind, 11)
      w.network.signaling.setDown(true)
      w.laptop.crash()
      await w.cluster.advance(8000)
      const [lowest, second, third, fourth] = w.peers.slice(1).sort((a, b) => (idOf(a) < idOf(b) ? -1 : 1))
      expect(lowest!.db.cluster.status().leader).toBeUndefined()
      expect(
        await w.apartAfterReset([
          [third!, fourth!],
          [lowest!, third!],
          [lowest!, second!],
        ]),
      ).toEqual([])
    },
  )
})
