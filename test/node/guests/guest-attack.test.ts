/** Hosts against guests that send anything, at any time, and as much as they can. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { keySuccessor } from '../../../src/base/bytes.ts'
import { timestamp } from '../../../src/base/ids.ts'
import { type FrameType, FrameWriter, frameTypes } from '../../../src/engine/mesh/frame.ts'
import {
  encodeRequest,
  type GuestRequest,
  type RequestType,
  requests,
} from '../../../src/hosting/sync/protocol/requests.ts'
import type { GuestLimits } from '../../../src/hosting/sync/rules/limits.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeRange } from '../../../src/kv/encoding/range.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost, type TestHost } from './guest-kit.ts'
import { pipelined, RawGuest } from './raw-guest.ts'

const roomy: Partial<GuestLimits> = { requestsPerSecond: 1e6, requestsBurst: 1e6, handshakesPerSecond: 1e6 }
const at = { state: 0, staleMs: 0, seen: 0 }
const key = encodeKey(['seat', 1])
const closed = encodeKey(['phone', 'Ada'])
const range = encodeRange({ prefix: 'seat' })

/** One of each type: the compiler finds a new one that is missing here. */
const samples: { readonly [Type in RequestType]: GuestRequest & { type: Type extends 'intent' ? 'write' : Type } } = {
  get: { type: 'get', number: 1, at, keys: [key, encodeKey('seat')] },
  page: {
    type: 'page',
    number: 1,
    at,
    range,
    reverse: false,
    keysOnly: false,
    limit: 9,
    keep: true,
    after: key,
    catalog: false,
    follow: false,
  },
  hold: { type: 'hold', number: 1, at },
  release: { type: 'release', state: 1 },
  watch: { type: 'watch', number: 1, since: 1, ranges: [range] },
  next: { type: 'next', number: 1, watch: 1 },
  requestProgress: { type: 'requestProgress', watch: 1 },
  unwatch: { type: 'unwatch', watch: 1 },
  write: {
    type: 'write',
    number: 1,
    serial: 1,
    startVersion: 0,
    idempotencyKey: 'k',
    ops: [
      { type: 'put', key, value: encodeValue(1) },
      { type: 'delete', key },
    ],
    checks: [{ key, at: timestamp(1) }],
    ranges: [{ ...range, at: timestamp(9), count: 1 }],
  },
  intent: {
    type: 'write',
    number: 1,
    serial: 1,
    startVersion: 0,
    idempotencyKey: 'k',
    ops: [],
    checks: [],
    ranges: [],
    intent: encodeValue({ collection: 'cards', terms: '', steps: [['delete', { id: 1 }]], query: {} }),
  },
  call: {
    type: 'call',
    number: 1,
    run: '1'.repeat(32),
    serial: 1,
    startVersion: 0,
    name: 'book',
    args: encodeValue(1),
  },
  invoke: {
    type: 'invoke',
    number: 1,
    serial: 1,
    startVersion: 0,
    name: 'a',
    args: new Uint8Array(0),
    idempotencyKey: 'k',
  },
  pipelined: {
    type: 'pipelined',
    sequence: { acknowledged: 0, predecessor: 0, isRepeated: true, maxWaitMs: 0 },
    write: {
      type: 'call',
      number: 1,
      run: '1'.repeat(32),
      serial: 1,
      startVersion: 0,
      name: 'a',
      args: encodeValue(1),
    },
  },
  recall: { type: 'recall', outbox: '1'.repeat(32), serial: 1 },
  acknowledge: { type: 'acknowledge', outbox: '1'.repeat(32), serial: 1 },
  pages: { type: 'pages', number: 1, state: 1, pages: [{ range, reverse: false, keysOnly: false, limit: 1 }] },
  moreChanges: { type: 'moreChanges', number: 1 },
  done: { type: 'done', number: 1, at, run: '1'.repeat(32) },
  presence: { type: 'presence', number: 1, key: '1'.repeat(32), request: Uint8Array.of(2, 1, 0) },
  compare: { type: 'compare', number: 1, ancestry: [{ id: '1'.repeat(16), first: 1, last: 2 }] },
  declare: { type: 'declare', fields: Uint8Array.of(1, 1, 255) },
  renew: { type: 'renew', number: 1, token: Uint8Array.of(97) },
  wasLost: { type: 'wasLost', number: 1, registration: 'a b 1' },
  rows: { type: 'rows', number: 1, after: key },
  changes: { type: 'changes', number: 1, since: 1, isUrgent: true },
  flush: { type: 'flush' },
  latest: { type: 'latest', number: 1 },
  fetch: { type: 'fetch', number: 1, from: 0, length: 1024 },
  packed: { type: 'packed', isDraft: false, isDelta: false, isBase: true, payload: Uint8Array.of(0, 41) },
  upload: { type: 'upload', number: 1, isDraft: true, isBase: false, manifest: new Uint8Array(17).fill(1) },
  part: { type: 'part', number: 1, isDraft: true, payload: Uint8Array.of(0, 1) },
  uploaded: { type: 'uploaded', isDraft: true },
  ping: { type: 'ping', number: 1 },
  bye: { type: 'bye' },
}

let host: TestHost
const start = async (limits: Partial<GuestLimits>): Promise<void> => {
  host = await startHost({ ...strict, version: 1, read: () => [['seat']], guests: { limits } })
  await host.db.put(['seat', 1], 'Ada')
  await host.db.put(['phone', 'Ada'], 'marker')
}
afterEach(() => host.close())

const guests: RawGuest[] = []
afterEach(() => void guests.splice(0))

/** Sends the message and returns whether the host has closed the connection. */
const isCut = async (guest: RawGuest, message: Uint8Array): Promise<boolean> => {
  guest.send(message)
  await guest.ask({ type: 'ping', number: 1_000_000 })
  return guest.isClosed
}
const admitted = async (): Promise<RawGuest> => {
  const guest = await RawGuest.in(host.address, 'admitted')
  guests.push(guest)
  return guest
}
const state = async () => ({
  data: await host.db.scan().toArray(),
  log: host.db.cluster.status().lastIndex,
  members: host.db.cluster.members().map(({ id, role }) => [id, role]),
  locks: host.db.status().locks,
  prepared: host.db.status().prepared,
})

const whole = Object.values(samples).map(pipelined).map(encodeRequest)

async function sendMalformed(): Promise<void> {
  const frames = Object.keys(frameTypes).map(type => {
    const writer = new FrameWriter()
    writer.frame(type as FrameType, new Uint8Array(40))
    return writer.finish()
  })

  // Before the handshake, in each of its stages.
  for (const stage of ['connected', 'greeted'] as const) {
    for (const message of [...whole, ...frames, new Uint8Array(0)]) {
      const guest = await RawGuest.in(host.address, stage)
      guests.push(guest)
      expect(await isCut(guest, message), `${stage}: ${message}`).toBe(true)
    }
  }

  // Afterwards, every cut request, every message of members, and writes outside of a pipeline.
  const short = whole.flatMap(message => Array.from(message, (_, length) => message.subarray(0, length)))
  const bare = [samples.write, samples.intent, samples.call].map(encodeRequest)
  for (const message of [...short, ...frames, ...bare])
    expect(await isCut(await admitted(), message), `${message}`).toBe(true)
}

/** Returns all that the host has sent. */
async function sendAnything(): Promise<Buffer> {
  const before = await state()
  await sendMalformed()

  // Whole and mutated requests get an answer, or close the connection.
  let guest = await admitted()
  for (const message of whole) {
    for (let i = 0; i < message.length; i++) {
      for (const change of [0, 1, 0x80]) {
        const mutated = message.slice()
        mutated[i] = mutated[i]! ^ change
        if (await isCut(guest, mutated)) guest = await admitted()
      }
    }
  }

  expect(await state()).toEqual(before)
  const bytes = Buffer.concat(guests.flatMap(one => one.bytes))
  expect(bytes.length).toBeGreaterThan(0)
  expect(host.reports).toEqual([])
  const honest = await host.guest()
  expect(await honest.get(['seat', 1])).toBe('Ada')
  return bytes
}

describe('a hostile member', () => {
  const reserved = Array.from({ length: 15 }, (_, i) => Uint8Array.of(0x60, 0, i + 1, 0x7e))
  beforeEach(async () => {
    const write = { all: { prefix: [], allow: () => 'closed' } }
    host = await startHost({ ...strict, version: 1, access: () => 'member', write, guests: { limits: roomy } })
    await host.db.put(['seat', 1], 'Ada')
  })
  /** Leaves out the rows that a host reads, or deletes when they are old. */
  const mark = () => {
    const ops = reserved.map(key => ({ type: 'put' as const, key, value: encodeValue('marker') }))
    return host.core.write({
      ops: ops.filter(({ key }) => ![2, 4, 6, 13].includes(key[2]!)),
      checks: [],
      idempotencyKey: undefined,
      timeoutMs: 1_000,
    })
  }

  it('breaks no rule and learns nothing of the rows of the host, whatever it sends', async () => {
    await mark()
    const bytes = await sendAnything()
    expect([bytes.includes('Ada'), bytes.includes('marker')]).toEqual([true, false])
  })

  it('USER2 can neither read nor write those rows', async () => {
    await mark()
    const member = await admitted()
    const all = { from: Uint8Array.of(0x10), to: Uint8Array.of(0x61) }
    const among = { from: Uint8Array.of(0x60), to: Uint8Array.of(0x60, 0, 0x10) }
    let number = 0
    for (const range of [all, among, { from: undefined, to: undefined }]) {
      const asking = [
        { ...samples.page, range, after: undefined },
        { ...samples.watch, ranges: [range] },
        { ...samples.write, ops: [], checks: [], ranges: [{ ...range, at: timestamp(9), count: 1 }] },
      ]
      for (const request of asking)
        expect(await member.ask({ ...request, number: ++number })).toMatchObject({ code: 'FORBIDDEN' })
    }
    for (const after of [undefined, ...reserved]) await member.ask({ type: 'rows', number: ++number, after })
    expect(await member.ask({ ...samples.changes, number: ++number, since: 0 })).toMatchObject({ type: 'compact' })
    expect(Buffer.concat(member.bytes).includes('marker')).toBe(false)
    for (const key of reserved) {
      const ops = [{ type: 'delete' as const, key }]
      expect(await isCut(await admitted(), encodeRequest(pipelined({ ...samples.write, ops })))).toBe(true)
    }
  })
})

describe('a hostile guest', () => {
  beforeEach(() => start(roomy))

  it('changes nothing and learns nothing, whatever it sends', async () => {
    expect((await sendAnything()).includes('marker')).toBe(false)
  })

  it('gets no copy', async () => {
    const guest = await admitted()
    for (const request of [samples.rows, { ...samples.changes, number: 2 }])
      expect(await guest.ask(request)).toMatchObject({ type: 'error', code: 'FORBIDDEN' })
  })

  it('U4 lists a right for each request, which the host checks', async () => {
    const guest = await admitted()
    const phone = { from: closed, to: keySuccessor(closed) }
    const [openPage, closedPage] = [samples.pages.pages[0]!, { ...samples.pages.pages[0]!, range: phone }]
    await guest.ask(samples.hold)
    const mixed = await guest.ask({ ...samples.pages, number: 2, pages: [openPage, closedPage, openPage] })
    expect(mixed).toMatchObject({ pages: [{ entries: { count: 1 } }] })
    const asking: Partial<Record<RequestType, GuestRequest & { number: number }>> = {
      get: { ...samples.get, keys: [key, closed] },
      page: { ...samples.page, range: phone, after: undefined },
      watch: { ...samples.watch, ranges: [range, phone] },
      pages: { ...samples.pages, pages: [closedPage] },
    }
    const needRead = Object.entries(requests).filter(([, { needs }]) => needs === 'read')
    expect(Object.keys(asking)).toEqual(needRead.map(([type]) => type))
    for (const [i, request] of Object.values(asking).entries())
      expect(await guest.ask({ ...request, number: 10 + i })).toMatchObject({ type: 'error', code: 'FORBIDDEN' })
    // Continuing after a closed key would tell whether it comes before the range.
    expect(await guest.ask({ ...samples.page, number: 7, after: closed })).toMatchObject({ code: 'FORBIDDEN' })
    // The rows of the database itself, and of collections, are no keys.
    const own = { from: Uint8Array.of(0x60), to: Uint8Array.of(0x61) }
    expect(await guest.ask({ ...samples.page, number: 8, range: own })).toMatchObject({ code: 'FORBIDDEN' })
    expect(await isCut(guest, encodeRequest({ ...samples.get, keys: [Uint8Array.of(0x60, 1)] }))).toBe(true)
  })

  it('U11 cannot continue a scan from one readable prefix to another, past what is closed', async () => {
    await host.close()
    host = await startHost({ ...strict, version: 1, read: () => [['order'], ['seat']], guests: { limits: roomy } })
    await host.db.put(['phone', 'Ada'], 'marker')
    const guest = await admitted()
    const page = { ...samples.page, limit: 100 }
    const ends = [
      { ...page, number: 1, range: encodeRange({ prefix: 'seat' }), reverse: false, after: encodeKey(['order', 1]) },
      { ...page, number: 2, range: encodeRange({ prefix: 'order' }), reverse: true, after: encodeKey(['seat', 1]) },
    ]
    for (const request of ends) expect(await guest.ask(request)).toMatchObject({ type: 'error', code: 'FORBIDDEN' })
    expect(Buffer.concat(guest.bytes).includes('marker')).toBe(false)
  })

  it('cannot name the states and watches of another guest', async () => {
    const one = await admitted()
    const other = await admitted()
    const held = await one.ask(samples.hold)
    expect(held).toMatchObject({ type: 'state' })
    const state = (held as { state: number }).state
    const asked = await other.ask({ ...samples.get, at: { ...at, state } })
    expect(asked).toMatchObject({ type: 'error', code: 'SNAPSHOT_TOO_OLD' })
    await one.ask({ ...samples.watch, number: 2 })
    expect(await other.ask({ ...samples.next, number: 2, watch: 1 })).toMatchObject({ type: 'error', code: 'CLOSED' })
  })

  it('is refused with a token, which these rules do not know, and with the proof of another', async () => {
    const guest = await RawGuest.in(host.address, 'greeted')
    guest.send(guest.proof(new Uint8Array(9)))
    await guest.until(() => false)
    expect(guest.received.at(-1)).toMatchObject({ type: 'refused', code: 'UNAUTHORIZED' })
    const [a, b] = [await RawGuest.in(host.address, 'greeted'), await RawGuest.in(host.address, 'greeted')]
    a.send(b.proof())
    await a.until(() => false)
    expect(a.received).toHaveLength(1)
  })
})

describe('limits for guests', () => {
  const limited = (name: string) => ({
    type: 'error',
    code: 'TIMEOUT',
    retryable: true,
    details: { limit: name },
    message: expect.stringContaining(`(limit ${name})`),
  })

  it('requests: a retryable TIMEOUT names the limit, and a flood ends the connection', async () => {
    await start({ requestsPerSecond: 0.01, requestsBurst: 10 })
    const guest = await RawGuest.in(host.address, 'admitted')
    for (let number = 1; number <= 12; number++) guest.send(encodeRequest({ ...samples.get, number }))
    expect(await guest.answerTo(10)).toMatchObject({ type: 'entries' })
    expect(await guest.answerTo(11)).toEqual(limited('requestsPerSecond'))
    for (let number = 13; number <= 100; number++) guest.send(encodeRequest({ ...samples.get, number }))
    await guest.until(() => false)
    expect(guest.isClosed).toBe(true)
  })

  it('watches, snapshots and what is sent: one guest cannot take the place of others', async () => {
    await start({ watches: 1, snapshots: 1, snapshotMs: 200, bytesPerSecond: 0.01, bytesBurst: 2_000 })
    const guest = await RawGuest.in(host.address, 'admitted')
    expect(await guest.ask(samples.watch)).toMatchObject({ type: 'watching' })
    expect(await guest.ask({ ...samples.watch, number: 2 })).toEqual(limited('watches'))
    // Both are asked for at once, and the second gets the place when the first has expired.
    guest.send(encodeRequest({ ...samples.hold, number: 3 }))
    expect(await guest.ask({ ...samples.hold, number: 4 })).toMatchObject({ type: 'state' })
    const first = await guest.answerTo(3)
    expect(first).toMatchObject({ type: 'state' })
    const { state } = first as { state: number }
    const late = { ...samples.get, number: 5, at: { ...at, state } }
    expect(await guest.ask(late)).toMatchObject({ type: 'error', code: 'SNAPSHOT_TOO_OLD' })
    await host.db.put(['seat', 1], 'x'.repeat(3_000))
    expect(await guest.ask({ ...samples.get, number: 6 })).toMatchObject({ type: 'entries' })
    expect(await guest.ask({ ...samples.get, number: 7 })).toEqual(limited('bytesPerSecond'))
    // Haste does not help.
    guest.send(encodeRequest({ ...samples.next, number: 8 }))
    guest.send(encodeRequest(samples.requestProgress))
    for (let number = 9; number < 20; number++) await guest.ask({ type: 'ping', number })
    expect(guest.received).not.toContainEqual(expect.objectContaining({ number: 8 }))
  })

  it('lookups: a request for many keys counts as several, and none makes the host scan without end', async () => {
    await start({ requestsPerSecond: 0.01, requestsBurst: 10 })
    const guest = await RawGuest.in(host.address, 'admitted')
    const endless = { ...range, at: timestamp(1), count: 2 ** 40 }
    expect(await guest.ask({ ...samples.write, ranges: [endless] })).toMatchObject({ code: 'TOO_LARGE' })
    const keys = Array.from({ length: 2_000 }, () => key)
    expect(await guest.ask({ ...samples.get, number: 2, keys })).toMatchObject({ type: 'entries' })
    expect(await guest.ask({ ...samples.get, number: 3 })).toEqual(limited('requestsPerSecond'))
  })

  it('turns: however short they are, no message waits for the next one', async () => {
    await start({ turnMs: 1e-9 })
    const guest = await host.guest()
    expect(await guest.get(['seat', 1])).toBe('Ada')
  })

  it('memory: messages far above it end the connection before they are read', async () => {
    await start({ memoryBytes: 1_000 })
    const guest = await RawGuest.in(host.address, 'admitted')
    const keys = Array.from({ length: 200 }, () => key)
    // So do not the values that one request may collect.
    await host.db.put(['seat', 1], 'x'.repeat(100))
    const many = { ...samples.get, number: 2, keys: keys.slice(0, 32) }
    expect(await guest.ask(many)).toEqual(limited('memoryBytes'))
    expect(await guest.ask({ ...samples.get, keys })).toBe(undefined)
    expect(guest.isClosed).toBe(true)
  })

  it('connections, handshakes and the size of a message', async () => {
    await start({ linksPerAddress: 2, handshakesPerSecond: 1, messageBytes: 1_000 })
    const guest = await RawGuest.in(host.address, 'admitted')
    const next = await RawGuest.in(host.address, 'greeted')
    expect(next.received).toEqual([expect.objectContaining({ type: 'refused', code: 'TIMEOUT' })])
    await next.until(() => false)
    await RawGuest.in(host.address, 'connected')
    expect(await new RawGuest(host.address).opened).toContain('429')
    guest.send(new Uint8Array(1_001))
    await guest.until(() => false)
    expect(guest.isClosed).toBe(true)
  })
})
