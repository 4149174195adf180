/**
 * Seeded clients at one door of the real signalling server's `Rooms`, with sockets that only record
 * and a clock that the test sets. A model says what each of them must get.
 */
import { expect } from 'vitest'
import {
  decodePipeFrame,
  encodePipeFrame,
  frameOverheadBytes,
  type PipeFrame,
} from '../../../platform/network/pipe-wire.ts'
import type { Client, ServerSocket } from '../../../platform/network/server/connection.ts'
import { burstMs, Limits, type SignalingLimits } from '../../../platform/network/server/limits.ts'
import { Rooms } from '../../../platform/network/server/rooms.ts'
import { closeCodes } from '../../../platform/network/signal-wire.ts'
import { World } from '../../../platform/simulation/world.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { doorName, doorOf, keeperPlace } from '../../../src/engine/mesh/door.ts'
import { seedsOf } from '../../support/seeds.ts'
import type { Scenes } from '../scenes.ts'

const pass = '5'.repeat(32)
const room = doorName(doorOf(pass))
const addresses = ['192.0.2.1', '192.0.2.1', '192.0.2.1', '192.0.2.2', '192.0.2.2', '192.0.2.3']

class Socket implements ServerSocket {
  readyState = 1
  readonly bufferedAmount = 0
  readonly address: string
  readonly keeps: boolean
  readonly frames: PipeFrame[] = []
  texts = 0
  closeCode: number | undefined
  client!: Client

  constructor(address: string, keeps: boolean) {
    this.address = address
    this.keeps = keeps
  }

  send(frame: string | Uint8Array, sent?: () => void): void {
    if (typeof frame === 'string') this.texts++
    else this.frames.push(decodePipeFrame(frame)!)
    sent?.()
  }

  close(code: number): void {
    this.readyState = 3
    this.closeCode = code
  }

  terminate(): void {
    this.readyState = 3
  }

  ping(): void {}
  pause(): void {}
  resume(): void {}

  all<T extends PipeFrame['type']>(type: T) {
    return this.frames.filter(frame => frame.type === type) as (PipeFrame & { type: T })[]
  }
}

function serverOf(seed: number, limits: SignalingLimits) {
  const world = new World(seed)
  const rooms = new Rooms(new Limits(limits, () => {}, undefined), true, world.process('server').platform)
  const random = world.random('clients')
  const sockets: Socket[] = []
  const present = () => sockets.filter(({ readyState }) => readyState === 1)
  return {
    world,
    random,
    sockets,
    present,
    /** A guest may show a wrong pass. */
    arrive(address: string, keeps: boolean): Socket {
      const socket = new Socket(address, keeps)
      const shown = keeps ? pass : random.pick([undefined, '6'.repeat(32)])
      const id = keeperPlace(sockets.push(socket))
      const arrival = { room, id, level: buildLevel, pipes: true, replaces: undefined, pass: shown, address }
      socket.client = rooms.accept(socket, arrival, undefined)
      return socket
    },
    leave(socket: Socket): void {
      socket.terminate()
      rooms.onClosed(socket.client)
    },
    send: ({ client }: Socket, frame: PipeFrame | string): void =>
      rooms.receive(client, typeof frame === 'string' ? frame : encodePipeFrame(frame)),
  }
}

function pipesAndSignals(seed: number): void {
  const { random, sockets, present, arrive, leave, send } = serverOf(seed, {})
  /** By a guest, its pipe and the keeper at the other end. */
  const pipes = new Map<Socket, { readonly pipe: number; readonly keeper: Socket }>()
  for (let step = 0, pipe = 1; step < 80; step++, pipe += 2) {
    const one = present().length > 0 ? random.pick(present()) : undefined
    const act = random.pick(['arrive', 'arrive', 'open', 'open', 'open', 'close', 'leave', 'signal'])
    const keepers = present().filter(({ keeps }) => keeps)
    if (one === undefined || act === 'arrive') arrive(random.pick(addresses), random.chance(0.3))
    else if (act === 'leave') leave(one)
    else if (act === 'signal') {
      send(one, JSON.stringify({ to: '*', message: 'hello' }))
      expect(one.closeCode).toBe(closeCodes.malformed)
    } else if (act === 'close') {
      send(one, { type: 'close', pipe: pipes.get(one)?.pipe ?? pipe, reason: '' })
      pipes.delete(one)
    } else {
      // The ids of the clients look like places, too.
      const index = random.below(sockets.length + 1)
      const keeper = one.keeps || pipes.has(one) ? undefined : keepers.toReversed()[index % keepers.length]
      const expected = sockets.map(other => other.all('open').length + (other === keeper ? 1 : 0))
      send(one, { type: 'open', pipe, peer: keeperPlace(index) })
      expect(sockets.map(other => other.all('open').length)).toEqual(expected)
      if (keeper === undefined) expect(one.frames.at(-1)).toMatchObject({ type: 'close', pipe })
      else pipes.set(one, { pipe, keeper })
    }
    for (const [guest, { keeper }] of pipes) if (guest.readyState !== 1 || keeper.readyState !== 1) pipes.delete(guest)
    const count = Math.min(15, present().filter(({ keeps }) => keeps).length)
    expect(present().filter(socket => socket.all('offer').at(-1)!.keepers !== count)).toEqual([])
  }
  expect(sockets.filter(({ texts }) => texts > 0)).toEqual([])
}

/** The relay slows a sender down by holding back the acks for it. Keepers acknowledge at once. */
function rates(seed: number): void {
  const bytesPerMs = 100
  const rate = 1000 * bytesPerMs
  const server = serverOf(seed, { relayBytesPerSecondMax: rate, relayRoomBytesPerSecondMax: rate })
  const { world, random, arrive, leave, send } = server
  const keeper = arrive('192.0.2.9', true)
  const connect = (address: string) => {
    const socket = arrive(address, false)
    send(socket, { type: 'open', pipe: 1, peer: keeperPlace(0) })
    return { socket, far: keeper.all('open').at(-1)!.pipe, dueMs: [] as number[] }
  }
  const data = (pipe: number, length: number): PipeFrame => ({
    type: 'data',
    pipe,
    lane: 'consensus',
    isMarked: true,
    bytes: new Uint8Array(length),
  })
  const guests = addresses.map(connect)
  const paidUntilMs = new Map<string, number>()
  for (let step = 0; step < 150; step++) {
    const at = random.below(guests.length)
    const { address } = guests[at]!.socket
    if (random.chance(0.25)) {
      leave(guests[at]!.socket)
      guests[at] = connect(address)
    }
    const { socket, far, dueMs } = guests[at]!
    const length = random.between(1, 16_000)
    const fromMs = Math.max(paidUntilMs.get(address) ?? -Infinity, world.nowMs - burstMs)
    paidUntilMs.set(address, fromMs + (length + frameOverheadBytes) / bytesPerMs)
    dueMs.push(paidUntilMs.get(address)!)
    send(socket, data(1, length))
    send(keeper, { type: 'ack', pipe: far, lane: 'consensus' })

    // However much the guests owe, the keeper gets its ack at once.
    send(keeper, data(far, 1))
    send(socket, { type: 'ack', pipe: 1, lane: 'consensus' })
    expect(keeper.all('ack')).toHaveLength(step + 1)

    world.run(random.pick([0, 0, 5, 30]))
    for (const { socket, dueMs } of guests) {
      // A timer may be a millisecond late.
      const [least, most] = [-2, 0.001].map(ms => dueMs.filter(one => one <= world.nowMs + ms).length)
      const acks = socket.all('ack').length
      if (acks < least! || acks > most!) throw new Error(`step ${step}: ${acks} acks, and not ${least} to ${most}`)
    }
  }
  expect(Math.max(...paidUntilMs.values()), 'the largest debt').toBeGreaterThan(world.nowMs)
}

function fullDoor(seed: number): void {
  const places = 3 + (seed % 5)
  const { random, present, arrive, leave } = serverOf(seed, { connectionsPerRoomMax: places })
  for (let step = 0; step < 80; step++) {
    const before = present()
    if (before.length > 0 && random.chance(0.25)) {
      leave(random.pick(before))
      continue
    }
    const [address, keeps] = [random.pick(addresses), random.chance(0.12)]
    const guestsOf = (from: string) => before.filter(one => !one.keeps && one.address === from)
    const most = Math.max(...addresses.map(from => guestsOf(from).length))
    const newest = addresses.map(guestsOf).flatMap(all => (all.length === most ? all.slice(-1) : []))
    const isFull = before.length === places
    const displaces = isFull && most > 0 && (keeps || most >= guestsOf(address).length + 2)
    const arrived = arrive(address, keeps)
    const gone = before.filter(({ readyState }) => readyState !== 1)
    expect(arrived.closeCode).toBe(isFull && !displaces ? closeCodes.roomFull : undefined)
    expect(gone.map(one => [newest.includes(one), one.closeCode])).toEqual(
      displaces ? [[true, closeCodes.roomFull]] : [],
    )
  }
}

const seeded = (run: (seed: number) => void) => async (): Promise<void> => {
  for (const seed of seedsOf(6, 100)) run(seed)
}

export const scenes: Scenes = {
  'DOOR1: a guest has one pipe, to a keeper, and nobody sends signals': seeded(pipesAndSignals),
  "DOOR1: the guests of an address share one rate, which is not the door's": seeded(rates),
  'DOOR2: at a full door, the newest guest of the busiest address gives way': seeded(fullDoor),
}
