/** What a pipe at a door costs an owner before its guest has shown a link. */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { initiate } from '../../../src/engine/mesh/paths/noise.ts'
import { lane, noiseOptionsOf, noPayload } from '../../../src/hosting/links/channel.ts'
import { DoorPipes } from '../../../src/hosting/links/door-pipes.ts'
import type { EndpointEvents, Pipe } from '../../../src/platform.ts'

const filled = (byte: number) => new Uint8Array(32).fill(byte)
const noise = noiseOptionsOf(filled(1), filled(2))

/** The test decides when a key exchange has its turn, and when time is up. */
function owner(links = 8) {
  const turns: { admit(): void; refuse(): void }[] = []
  const timers = new Set<() => void>()
  const admissions = { request: (_: unknown, admit: () => void, refuse: () => void) => turns.push({ admit, refuse }) }
  const gateway = { limits: { links, linksPerAddress: links }, random: seededRandom(1), admissions }
  const after = (_ms: number, run: () => void) => {
    timers.add(run)
    return () => void timers.delete(run)
  }
  const pipes = new DoorPipes({ gateway, accept: () => ({ onClosed() {} }) } as never, { after, soon: run => run() })
  function open(address = 'a') {
    const seen = { answers: 0, isClosed: false }
    let events: EndpointEvents | undefined
    const pipe = {
      listen: (given: EndpointEvents) => {
        events = given
      },
      send: () => seen.answers++,
      close: () => Object.assign(seen, { isClosed: true }),
    }
    pipes.accept(pipe as unknown as Pipe, noise, ['crowd', address])
    return {
      seen,
      greet: (options = noise) => events!.onMessage(lane, initiate(options, filled(3), noPayload).message),
    }
  }
  return { turns, timers, open }
}

test('a key exchange waits for its turn among the admissions, and a refused one ends its pipe', () => {
  const { turns, open } = owner()
  const guests = [open(), open(), open()]
  for (const { greet } of guests) greet()
  turns[0]!.admit()
  turns[1]!.refuse()
  expect(guests.map(({ seen }) => seen)).toEqual([
    { answers: 1, isClosed: false },
    { answers: 0, isClosed: true },
    { answers: 0, isClosed: false },
  ])
})

test('a stranger without any link gets no turn', () => {
  const { turns, open } = owner()
  const { seen, greet } = open()
  greet(noiseOptionsOf(filled(9), filled(2)))
  expect([turns, seen]).toEqual([[], { answers: 0, isClosed: true }])
})

test('a silent pipe loses its place in time, and a turn that comes too late does nothing', () => {
  const { turns, timers, open } = owner(2)
  const [silent, waiting] = [open(), open()]
  waiting.greet()
  expect(open().seen.isClosed).toBe(true)
  for (const run of [...timers]) run()
  turns[0]!.admit()
  expect([silent.seen, waiting.seen]).toEqual(Array(2).fill({ answers: 0, isClosed: true }))
  expect(open().seen.isClosed).toBe(false)
})

test('at a full owner, the busiest address gives up one pipe for a newcomer', () => {
  const { open } = owner(4)
  const crowd = Array.from({ length: 4 }, () => open('busy'))
  expect(open('other').seen.isClosed).toBe(false)
  expect(crowd.filter(({ seen }) => seen.isClosed)).toHaveLength(1)
})
