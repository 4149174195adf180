/**
 * What the pages and hosts of the last release rely on. The encoders of releases wrote the files in
 * `guests/`, so they never change. `0.11.txt` has a whole handshake.
 */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { ByteReader } from '../../src/base/byte-codec.ts'
import { hexDecode, hexEncode } from '../../src/base/hex.ts'
import { buildLevel, levelRefusal } from '../../src/base/levels.ts'
import { commonVersion, ownVersions } from '../../src/engine/mesh/guest-handshake.ts'
import { noAccess } from '../../src/hosting/sync/protocol/access.ts'
import { decodeHostMessage, encodeHostMessage } from '../../src/hosting/sync/protocol/answers.ts'
import { Chunks } from '../../src/hosting/sync/protocol/chunks.ts'
import { decodeRecord, draftIds, encodeRecord } from '../../src/hosting/sync/protocol/draft-ids.ts'
import { ForGuest, LimitError, overLimit, refusedMessage } from '../../src/hosting/sync/protocol/errors.ts'
import { handshakeOptionsIn, withHandshakeOptions } from '../../src/hosting/sync/protocol/handshake-options.ts'
import {
  decodeRequest,
  encodeRequest,
  isIntent,
  requests as requestTypes,
} from '../../src/hosting/sync/protocol/requests.ts'
import { expanded, ValueTable } from '../../src/hosting/sync/protocol/value-table.ts'
import { decodeValue } from '../../src/kv/encoding/value-decode.ts'
import { encodeValue } from '../../src/kv/encoding/value-encode.ts'
import {
  compactHostMessages,
  compactRequests,
  hostMessages,
  intentRequests,
  liveHostMessages,
  liveRequests,
  negotiatedHostMessages,
  negotiatedRequests,
  requests,
  welcome,
} from './guests/samples.ts'

/** Has tests of its own: a welcome varies by release, and the two answers are no longer sent. */
const apart = /^host (welcome|rows|changes) /

const samplesIn = (file: string, side: string): string[] =>
  readFileSync(new URL(`guests/${file}.txt`, import.meta.url), 'utf8')
    .split(/\r?\n/)
    .filter(line => line.startsWith(side) && (side !== 'host' || !apart.test(line)))
    .map(line => line.split(' ')[2]!)

describe.each([
  ['0.3', requests, hostMessages],
  ['negotiated', negotiatedRequests, negotiatedHostMessages],
  ['live', liveRequests, liveHostMessages],
  ['compact', compactRequests, compactHostMessages],
  ['intents', intentRequests, []],
])('%s', (file, ofGuest, ofHost) => {
  test('requests keep their bytes', () => {
    const samples = samplesIn(file, 'guest')
    expect(ofGuest.map(one => hexEncode(encodeRequest(one)))).toEqual(samples)
    expect(samples.map(hex => decodeRequest(hexDecode(hex)!))).toMatchObject(ofGuest)
  })

  test('the messages of a host keep their bytes', () => {
    const samples = samplesIn(file, 'host')
    expect(ofHost.map(one => hexEncode(encodeHostMessage(one)))).toEqual(samples)
    expect(samples.map(hex => decodeHostMessage(hexDecode(hex)!))).toMatchObject(ofHost)
  })
})

test('each type of request has a sample', () => {
  const sampled = [...requests, ...negotiatedRequests, ...liveRequests, ...compactRequests, ...intentRequests].map(
    one => (isIntent(one) ? 'intent' : one.type),
  )
  expect(new Set(sampled)).toEqual(new Set(Object.keys(requestTypes)))
})

describe('beside release 0.11', () => {
  const sample = (side: string): Uint8Array => hexDecode(samplesIn('0.11', side)[0]!)!
  /** All fields of the object that begins at this byte, also those that this build ignores. */
  const fieldsAt = (bytes: Uint8Array, at: number) => decodeValue(new ByteReader(bytes, at).bytes())

  test('LEVEL9: each release has a version of its own, and shares one only with its neighbours', () => {
    const releasesSince = buildLevel - 4
    expect(ownVersions).toEqual({ version: 2 + releasesSince, versionMin: 1 + releasesSince })
    const after = (n: number) => ({ version: ownVersions.version + n, versionMin: ownVersions.versionMin + n })
    const shares = [-2, -1, 0, 1, 2].map(n => commonVersion(ownVersions, after(n)) !== undefined)
    expect(shares).toEqual([false, true, true, true, false])
  })

  test('its handshake options are understood, and this build sends the one that its host demands', () => {
    const [bytes, token] = [sample('handshake'), Uint8Array.of(7, 8)]
    const requested = { create: true, roomId: 'i', compress: true }
    expect(handshakeOptionsIn(bytes)).toEqual({ requested, token })
    expect(fieldsAt(withHandshakeOptions(requested, token), 0)).toMatchObject({
      value: { ...requested, compact: true },
    })
  })

  test('its welcome is understood, and this build sends the field that its client demands', () => {
    const bytes = sample('host welcome')
    const ofMember = { access: 'member', history: 'h', registration: 'r', compact: true }
    const about = { room: 'r', roomId: 'i', peer: 'p', presence: true, writeWindow: 500, ...ofMember }
    expect(decodeHostMessage(bytes)).toEqual({ ...welcome, about })
    const own = encodeHostMessage({ ...welcome, about })
    const headBytes = samplesIn('0.3', 'host welcome')[0]!.length / 2
    expect(own.subarray(0, headBytes)).toEqual(bytes.subarray(0, headBytes))
    expect(fieldsAt(own, headBytes)).toMatchObject({ value: { ...about, intents: true } })
  })

  test('a gap keeps its bytes', () => {
    const message = { type: 'answer', number: 1, answer: { type: 'gap' } } as const
    expect(encodeHostMessage(message)).toEqual(sample('host gap'))
    expect(decodeHostMessage(sample('host gap'))).toEqual(message)
  })
})

test.each(['0.3', 'negotiated', 'live', 'compact', 'intents'])('a welcome in %s is decoded', file => {
  for (const hex of samplesIn(file, 'host welcome')) expect(decodeHostMessage(hexDecode(hex)!)).toMatchObject(welcome)
})

test.each(['host rows', 'host changes'])('the former answer "%s" is not taken for another', side => {
  expect(samplesIn('0.3', side).map(hex => decodeHostMessage(hexDecode(hex)!))).toEqual([undefined])
})

test.each([undefined, encodeValue('done')])('an answer with inserted documents keeps its bytes (%#)', result => {
  const answer = { type: 'written', version: 9, inserted: [5, 2 ** 48 - 1], result } as const
  const message = { type: 'answer', number: 1, answer } as const
  const sample = `19010205ffffffffffff3f09${result ? hexEncode(result) : ''}`
  expect(hexEncode(encodeHostMessage(message))).toBe(sample)
  expect(decodeHostMessage(hexDecode(sample)!)).toEqual(message)
})

describe('the record of a draft', () => {
  test.each([
    [{}, []],
    [{ fields: true }, [true]],
    [{ fields: false, creator: 2 ** 50, claim: { at: 1 } }, [false, 2 ** 50, { at: 1 }]],
    [{ fields: Uint8Array.of(1, 2) }, [Uint8Array.of(1, 2)]],
  ])('has %o after the two parts of release 0.5', (more, parts) => {
    const record = { hasMutator: true, writes: [], ...more }
    const sample = encodeValue([true, [], ...parts])
    expect(encodeRecord(record, draftIds('ada', '00', 1, 'content'))).toEqual(sample)
    expect(decodeRecord(sample)).toEqual(record)
  })

  test.each([[['fields']], [[true, 'creator']]])('is not read with the parts %j', parts => {
    expect(decodeRecord(encodeValue([true, [], ...parts]))).toBeUndefined()
  })
})

describe('frames', () => {
  const chunk = 'aa'.repeat(16_384)

  function endpoint() {
    const written: string[] = []
    const chunks = new Chunks({
      clock: { now: () => 0 },
      timeouts: { pause() {} },
      messageBytesMax: 2 ** 20,
      write: frame => void written.push(hexEncode(frame)),
    })
    return { chunks, written }
  }

  test('chunks and their acks keep their bytes', () => {
    const [sender, receiver] = [endpoint(), endpoint()]
    const message = hexDecode(`${chunk}${chunk}bbcc`)!
    const frames = [`06828001${chunk}`, `0602${chunk}`, '0600bbcc']
    sender.chunks.send(message)
    expect(sender.written).toEqual(frames)
    expect(frames.map(hex => receiver.chunks.receive(hexDecode(hex)!))).toEqual([undefined, undefined, message])
    expect(receiver.written).toEqual(['07', '07'])
  })

  test('a backlog keeps its bytes', () => {
    const { chunks, written } = endpoint()
    chunks.queue.add(hexDecode('1501')!, undefined)
    chunks.send(hexDecode('1502')!)
    expect(written).toEqual(['081501', '1502'])
    expect(chunks.receive(hexDecode('081501')!)).toEqual(hexDecode('1501'))
  })

  test('indexed values keep their meaning', () => {
    const table = new ValueTable<number, Uint8Array>()
    const frames = ['090001100102aabb0101cc', '0900011102010200']
    expect(frames.map(hex => hexEncode(expanded(hexDecode(hex)!, table)!))).toEqual(['10aabbcc', '11ccaabb'])
  })
})

test.each([
  [overLimit('writesPerSecond', 'many'), { limit: 'writesPerSecond' }],
  [new LimitError('TIMEOUT', 'awakeMax', 'many'), { limit: 'awakeMax' }],
])('a refusal names its limit in its details: %s', (error, details) => {
  expect(refusedMessage(error, () => {})).toMatchObject({ details })
})

test.each([
  [new ForGuest(noAccess('token:a')), { deniedUser: 'token:a' }],
  [levelRefusal(2, 'a peer is old'), { level: 2 }],
])('a refusal has its details: %s', (error, details) => {
  expect(refusedMessage(error, () => {})).toMatchObject({ details })
})
