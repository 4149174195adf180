import { expect, test } from 'vitest'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { Hub } from '../../../src/engine/presence/hub.ts'
import { graceMs, presenceBytesMax } from '../../../src/engine/presence/limits.ts'
import { Roster } from '../../../src/engine/presence/roster.ts'
import {
  decodeFrame,
  decodeHeard,
  decodeTabRequest,
  encodeFrame,
  encodeHeard,
  encodeTabRequest,
  type News,
  noBytes,
  noNews,
  type OwnMessage,
} from '../../../src/engine/presence/wire.ts'
import { seedsOf } from '../../support/seeds.ts'

const idOf = (n: number): string => `${n}`.padStart(32, '0')
const who = Uint8Array.of(7)

/** A tab that is driven by hand. */
function tabAt(hub: Hub, id: string) {
  const heard: News[] = []
  let serial = 0
  let number = 0
  const say = (state: Uint8Array, messages: readonly OwnMessage[] = []): void =>
    hub.request(id, who, encodeTabRequest({ type: 'say', serial: ++serial, state, messages, leaves: false }), () => {})
  const listen = (then = (_: News): void => {}): void =>
    hub.request(id, who, encodeTabRequest({ type: 'listen', after: number, number: ++number }), result => {
      if (!result.ok) throw result.error
      heard.push(decodeHeard(result.value)!.news)
      then(heard.at(-1)!)
    })
  return { heard, say, listen }
}

test('PRESENCE1, PRESENCE2 a slow receiver gets one state of each tab, and a bounded number of messages', () => {
  const { world } = simulate('slow')
  const hub = new Hub({ clock: world.process('hub').platform.clock, send() {} })
  const [slow, busy] = [tabAt(hub, idOf(1)), tabAt(hub, idOf(2))]
  slow.listen()
  world.run(100)
  for (let n = 1; n <= 200; n++) {
    busy.say(Uint8Array.of(n), [{ serial: n, name: 'wave', data: new Uint8Array(presenceBytesMax) }])
    world.run(10)
  }
  slow.listen()
  world.run(100)
  expect(slow.heard.map(({ entries }) => entries.map(({ state }) => state[0]))).toEqual([[], [200]])
  const serials = slow.heard[1]!.messages.map(({ serial }) => serial)
  expect([serials.length, serials.at(-1)]).toEqual([15, 200])
})

test('PRESENCE2, PRESENCE4, PRESENCE7 hubs converge although frames are lost and links come and go', () => {
  for (const seed of seedsOf(10, 1_000)) {
    const { world } = simulate(seed)
    const { clock } = world.process('hubs').platform
    const random = seededRandom(seed)
    const numbers = [0, 1, 2, 3, 4]
    const links = new Map<string, (() => void)[]>()
    let loss = 0.3
    const nodes = numbers.map(own => {
      const send = (peer: string, frame: Uint8Array): void => {
        const name = `${own} ${Number(peer)}`
        const queue = links.get(name)!
        if (random.chance(loss)) return
        queue.push(
          () => links.get(name) === queue && expect(nodes[Number(peer)]!.hub.receive(idOf(own), frame)).toBe(true),
        )
        clock.after(random.below(300), () => queue.shift()!())
      }
      const hub: Hub = new Hub({ clock, send })
      const node = { hub, tab: tabAt(hub, idOf(10 + own)), roster: new Roster(), state: 0 }
      const listen = (): void =>
        node.tab.listen(news => {
          const before = new Map(node.roster.entries)
          node.roster.learn(news, clock.now())
          for (const [id, { serial }] of node.roster.entries)
            expect(serial).toBeGreaterThanOrEqual(before.get(id)?.serial ?? 0)
          clock.after(random.below(100), listen)
        })
      // The last one only relays.
      if (own < 4) listen()
      return node
    })
    const isLinked = (a: number, b: number): boolean => links.has(`${a} ${b}`)
    for (let step = 1; step <= 120; step++) {
      const [a, b] = [random.pick(numbers), random.pick(numbers)]
      if (a !== b && random.chance(0.4)) {
        const wasLinked = isLinked(a, b)
        for (const [from, to] of [
          [a, b],
          [b, a],
        ] as const) {
          if (wasLinked) links.delete(`${from} ${to}`)
          else links.set(`${from} ${to}`, [])
          nodes[from]!.hub[wasLinked ? 'unlinked' : 'linked'](idOf(to))
        }
      } else if (a < 4) {
        nodes[a]!.state = random.chance(0.2) ? 0 : step
        nodes[a]!.tab.say(nodes[a]!.state === 0 ? noBytes : Uint8Array.of(step))
      }
      if (step % 20 === 0) loss = random.pick([0, 0.3, 1])
      world.run(random.pick([1, 30, 1_500]))
    }
    loss = 0
    world.run(20_000)
    for (const own of numbers.slice(0, 4)) {
      const { roster } = nodes[own]!
      roster.expire(clock.now() + graceMs.lost)
      const isNear = (other: number) =>
        isLinked(own, other) || numbers.some(by => isLinked(own, by) && isLinked(by, other))
      const expected = numbers.filter(other => other !== own && isNear(other)).map(other => nodes[other]!.state)
      expect(new Set([...roster.entries.values()].map(({ state }) => state[0]))).toEqual(
        new Set(expected.filter(Boolean)),
      )
    }
  }
})

test('pitfall 43: the decoders accept any bytes, and so does a hub', () => {
  const origin = { id: idOf(1), serial: 300, hops: 1, who }
  const message = { serial: 300, name: 'wave', data: Uint8Array.of(1) }
  const news = {
    ...noNews,
    entries: [{ ...origin, state: who }],
    gone: [{ id: idOf(2), why: 'silent' as const }],
    messages: [{ ...origin, ...message }],
  }
  const frame = { sent: 1, heard: 0, isBroken: false, asks: true, interest: { wants: true, links: [idOf(3)] }, news }
  const say = { type: 'say', serial: 1, state: who, messages: [message], leaves: false } as const
  const samples = [
    [frame, encodeFrame(frame), decodeFrame],
    [{ who, news }, encodeHeard({ who, news }), decodeHeard],
    [say, encodeTabRequest(say), decodeTabRequest],
  ] as const
  const { world } = simulate('bytes')
  const hub = new Hub({
    clock: world.process('hub').platform.clock,
    send: (_, sent) => expect(decodeFrame(sent)).toBeDefined(),
  })
  hub.linked(idOf(9))
  for (const [value, bytes, decode] of samples) {
    expect(decode(bytes)).toEqual(value)
    for (let at = 0; at < bytes.length; at++) {
      if (at > 0) expect(decode(bytes.subarray(0, at))).toBeUndefined()
      for (const bits of [1, 0x7f, 0xff]) {
        const changed = bytes.with(at, bytes[at]! ^ bits)
        decode(changed)
        hub.receive(idOf(9), changed)
        hub.request(idOf(8), who, changed, () => {})
        world.run(30)
      }
    }
  }
  expect(decodeTabRequest(encodeTabRequest({ ...say, state: new Uint8Array(presenceBytesMax + 1) }))).toBeUndefined()
})
