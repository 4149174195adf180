/**
 * Two databases that differ only in what a guest may not read. With the same seed, a guest that
 * asks for anything has to receive the same bytes from both (U12), and never a closed value.
 * Response times may differ. So each answer is compared with that to the same request, and the
 * commits of a watch together, however many arrive at once.
 */
import { z } from 'zod'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { definitionsOf } from '../../../src/app/collections/layer.ts'
import { type IntendedEdit, type Intent, termsOf } from '../../../src/app/collections/write/intent.ts'
import { type ByteRange, concatBytes, keySuccessor } from '../../../src/base/bytes.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { timestamp } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { encodeGuestHello, guestTranscript, ownVersions, proveGuest } from '../../../src/engine/mesh/guest-handshake.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import type { GuestSocket } from '../../../src/hosting/sync/client/guest-core.ts'
import { ChunkedTransport } from '../../../src/hosting/sync/client/transport.ts'
import { decodeHostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { withHandshakeOptions } from '../../../src/hosting/sync/protocol/handshake-options.ts'
import {
  encodeRequest,
  type GuestRequest,
  helloType,
  proofWithOptionsType,
} from '../../../src/hosting/sync/protocol/requests.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeRange } from '../../../src/kv/encoding/range.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from './guest-world.ts'

const orders = collection({
  schema: z.object({ id: z.number(), owner: z.string(), text: z.string() }),
  key: 'id',
  indexes: { byOwner: ['owner'] },
})
const collections = { orders }
/** The numbers that a new catalog gives. */
const [documents, byOwner] = [16, 17]
const marker = 'marker'
const keysOfAKind = 12
const sequence = { acknowledged: 0, predecessor: 0, isRepeated: false }

const many = 1e6
const shop = defineRules({
  ...strict,
  version: 1,
  collections,
  read: who => [['seat'], { orders: { byOwner: [who.id] } }],
  write: {
    seats: {
      prefix: 'seat',
      // It reads what is closed, but its verdict does not depend on it.
      allow: async (_who, { key }, read) => {
        await read.get(['fixed', key[1]!])
        return true
      },
    },
    orders: { collection: 'orders', allow: (_who, { key }) => (key[0] as number) < keysOfAKind },
    phones: { prefix: ['phone'], allow: () => 'closed' },
  },
  guests: {
    limits: { requestsPerSecond: many, requestsBurst: many, writesPerSecond: many, writesBurst: many, snapshots: many },
  },
})

interface Received {
  /** The messages by the request that they answer, or by the watch whose commits they have. */
  readonly told: ReadonlyMap<string, string>
  readonly answers: number
  readonly leaks: number
}

async function received(seed: number, isOther: boolean): Promise<Received> {
  const cluster = simulate(`secrets ${seed}`)
  const random = seededRandom(`secrets ${seed}`)
  const closedRandom = seededRandom(`closed ${seed} ${isOther}`)
  const [member, host] = (await cluster.peers(2, { collections })) as unknown as [
    SimulatedPeer<typeof collections>,
    SimulatedPeer<typeof collections>,
  ]
  const world = new GuestWorld(cluster, `${seed}`)
  const seen: Uint8Array[] = []
  world.onBytes = (_guest, bytes) => seen.push(bytes)
  await cluster.run(world.serve(host as unknown as SimulatedPeer, shop))

  const visitor = makeIdentity(new Uint8Array(32).fill(seed % 251))
  const who = `visitor:${visitor.id}`
  const hello = encodeGuestHello({
    ...ownVersions,
    publicKey: visitor.publicKey,
    nonce: new Uint8Array(32),
    run: '1'.repeat(32),
  })
  let transport: ChunkedTransport | undefined
  let isOver = false
  const answered = new Set<number>()
  const watchOf = new Map<number, number>()
  const { clock } = cluster.world.process('guests').platform
  const socket: GuestSocket = world.connect(who, {
    onOpen: () => socket.send(concatBytes(Uint8Array.of(helloType), hello)),
    onMessage(frame) {
      const bytes = transport === undefined ? frame : transport.receive(frame)
      const message = typeof bytes === 'object' ? decodeHostMessage(bytes) : undefined
      if (message?.type === 'hello') {
        const transcript = guestTranscript(hello, message.hello)
        const proof = proveGuest(visitor, transcript, withHandshakeOptions({}, new Uint8Array(0)))
        socket.send(concatBytes(Uint8Array.of(proofWithOptionsType), proof))
      }
      if (message?.type === 'welcome')
        transport = new ChunkedTransport({ clock, timeouts: { pause() {} }, write: socket.send })
      if (message?.type === 'answer') answered.add(message.number)
    },
    onClose() {
      isOver = true
    },
  })
  while (transport === undefined && !isOver) await cluster.advance(5)

  // Writes of the member take the same way in both worlds, so that answers take the same time.
  const closed100 = Array.from({ length: 100 }, (_, n) => n)
  closedRandom.shuffle(closed100)
  for (let n = 0; n < keysOfAKind; n++) await cluster.run(member.db.put(['fixed', n], closedRandom.below(100)))

  /** Writes of the member are as many and as long in both worlds. */
  const write = async (): Promise<void> => {
    const phone = ['phone', closedRandom.below(keysOfAKind)]
    const closed = { type: 'put', key: phone, value: `${marker}${closedRandom.below(10)}` } as const
    const seat = { type: 'put', key: ['seat', random.below(keysOfAKind)], value: random.below(1000) } as const
    const id = 100 + closed100.pop()!
    await cluster.run(member.db.batch(random.chance(0.5) ? [closed, seat] : [closed]))
    const order = { id, owner: 'Eve', text: `${marker}${closedRandom.below(10)}` }
    await cluster.run(member.db.collections.orders.insert(order))
    if (random.chance(0.3))
      await cluster.run(member.db.collections.orders.put({ id: random.below(keysOfAKind), owner: who, text: 'own' }))
  }
  for (let i = 0; i < 5; i++) await write()

  const row = (number: number, key: Uint8Array): Uint8Array => concatBytes(Uint8Array.of(0x60, 0, number), key)
  const keyOf = (): Uint8Array => {
    const n = random.below(keysOfAKind)
    switch (random.below(6)) {
      case 0:
        return encodeKey(['phone', n])
      case 1:
        return row(documents, encodeKey(100 + random.below(100)))
      case 2:
        return row(documents, encodeKey(n))
      case 3:
        return row(
          byOwner,
          concatBytes(encodeKey(random.chance(0.5) ? 'Eve' : who), encodeKey(100 + random.below(100))),
        )
      default:
        return encodeKey(['seat', n])
    }
  }
  const rangeOf = (): ByteRange => {
    const key = keyOf()
    switch (random.below(5)) {
      case 0:
        return { from: key, to: keySuccessor(key) }
      case 1:
        return encodeRange({ prefix: random.chance(0.8) ? 'seat' : 'phone' })
      case 2:
        return { from: row(documents, new Uint8Array(0)), to: row(documents, Uint8Array.of(0xff)) }
      case 3:
        return {
          from: row(byOwner, encodeKey(who)),
          to: row(byOwner, concatBytes(encodeKey(who), Uint8Array.of(0xff))),
        }
      default:
        return { from: key, to: keyOf() }
    }
  }
  const at = { state: 0, staleMs: 0, seen: 0 }
  let serial = 0
  const intentOf = (): Intent => {
    const id = random.chance(0.7) ? 100 + random.below(100) : random.below(keysOfAKind)
    const step = random.pick<readonly [string, object]>([
      ['update', { version: 1, id, change: { owner: who } }],
      ['put', { version: 1, document: { id, owner: who, text: 'own' } }],
      ['delete', { id, names: { isBlind: random.chance(0.5) } }],
    ]) as IntendedEdit
    const intent = { collection: 'orders', terms: termsOf(definitionsOf(collections)[0]!), steps: [step] }
    const query = { where: random.chance(0.7) ? { text: `${marker}${random.below(10)}` } : { id } }
    const ids = random.chance(0.2) ? [encodeKey(id)] : undefined
    return random.chance(0.5) ? intent : { ...intent, query, ids }
  }
  const requestOf = (number: number): GuestRequest => {
    const value = encodeValue(number)
    if (random.chance(0.35)) {
      const head = { number, serial: ++serial, startVersion: many, idempotencyKey: undefined }
      return { type: 'write', ...head, ops: [], checks: [], ranges: [], intent: encodeValue(intentOf()) }
    }
    switch (random.below(7)) {
      case 0:
        return { type: 'get', number, at, keys: [keyOf(), ...(random.chance(0.3) ? [keyOf()] : [])] }
      case 1:
      case 2: {
        const after = random.chance(0.2) ? keyOf() : undefined
        const [keysOnly, follow, catalog] = [random.chance(0.2), random.chance(0.3), random.chance(0.2)]
        return {
          type: 'page',
          number,
          at,
          range: rangeOf(),
          reverse: random.chance(0.3),
          keysOnly,
          limit: 5,
          keep: false,
          after,
          catalog,
          follow,
        }
      }
      case 3:
        return {
          type: 'watch',
          number,
          since: undefined,
          ranges: [rangeOf(), ...(random.chance(0.3) ? [rangeOf()] : [])],
        }
      case 4:
        return { type: 'next', number, watch: 1 + random.below(4) }
      default: {
        const key = keyOf()
        const op = random.chance(0.7) ? ({ type: 'put', key, value } as const) : ({ type: 'delete', key } as const)
        const checks = random.chance(0.5)
          ? [{ key: keyOf(), at: timestamp(random.chance(0.5) ? 0 : random.below(60)) }]
          : []
        const ranges = random.chance(0.2)
          ? [{ ...rangeOf(), at: timestamp(random.below(60)), count: random.below(4) }]
          : []
        return {
          type: 'write',
          number,
          serial: ++serial,
          startVersion: many,
          idempotencyKey: undefined,
          ops: [op],
          checks,
          ranges,
        }
      }
    }
  }
  for (let number = 1; number <= 90 && !isOver; number++) {
    const request = requestOf(number)
    if (request.type === 'next') watchOf.set(number, request.watch)
    transport!.send(encodeRequest(request.type === 'write' ? { type: 'pipelined', sequence, write: request } : request))
    await cluster.advance(random.below(100))
    if (random.chance(0.2)) await write()
  }
  await cluster.advance(2000)
  const told = new Map<string, string>()
  for (const bytes of seen) {
    const message = decodeHostMessage(bytes)
    const isCommits = message?.type === 'answer' && message.answer.type === 'commits'
    const about = isCommits ? `watch ${watchOf.get(message.number)}` : message?.type === 'answer' ? message.number : ''
    const content = isCommits ? JSON.stringify(unpackBatches(message.answer.batches)).slice(1, -1) : hexEncode(bytes)
    told.set(`${about}`, `${told.get(`${about}`) ?? ''}${content},`)
  }
  return { told, answers: answered.size, leaks: Buffer.concat(seen).includes(marker) ? 1 : 0 }
}

export interface SecretsRun {
  readonly violations: readonly string[]
  readonly answers: number
}

export async function runSecrets(seed: number): Promise<SecretsRun> {
  const one = await received(seed, false)
  const other = await received(seed, true)
  const violations: string[] = []
  if (one.leaks + other.leaks > 0) violations.push('a guest has received a closed value')
  for (const about of new Set([...one.told.keys(), ...other.told.keys()])) {
    const [here = '', there = ''] = [one.told.get(about), other.told.get(about)]
    // The last commits of a watch may still be on their way.
    const isEqual = about.startsWith('watch') ? here.startsWith(there) || there.startsWith(here) : here === there
    if (!isEqual) violations.push(`a guest can tell two databases apart: ${about}: ${here} | ${there}`)
  }
  return { violations, answers: one.answers }
}
