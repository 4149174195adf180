/**
 * What released pages and hosts rely on. The encoders of 0.3 wrote the bytes in `guests/0.3.txt`,
 * so that file never changes. `guests/negotiated.txt` has the messages that 0.3 lacks.
 */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { hexDecode, hexEncode } from '../../src/base/hex.ts'
import { levelRefusal } from '../../src/base/levels.ts'
import { noAccess } from '../../src/hosting/sync/protocol/access.ts'
import { decodeHostMessage, encodeHostMessage } from '../../src/hosting/sync/protocol/answers.ts'
import { Chunks } from '../../src/hosting/sync/protocol/chunks.ts'
import { decodeRecord, draftIds, encodeRecord } from '../../src/hosting/sync/protocol/draft-ids.ts'
import {
  errorAnswer,
  ForGuest,
  LimitError,
  negotiated,
  overLimit,
  refusedMessage,
} from '../../src/hosting/sync/protocol/errors.ts'
import { handshakeOptionsIn, withHandshakeOptions } from '../../src/hosting/sync/protocol/handshake-options.ts'
import {
  decodeRequest,
  encodeRequest,
  isIntent,
  requests as requestTypes,
} from '../../src/hosting/sync/protocol/requests.ts'
import { expanded, ValueTable } from '../../src/hosting/sync/protocol/value-table.ts'
import { encodeValue } from '../../src/kv/encoding/value-encode.ts'
import {
  compactHostMessages,
  compactRequests,
  features,
  hostMessages,
  intentHostMessages,
  intentRequests,
  liveHostMessages,
  liveRequests,
  negotiatedHostMessages,
  negotiatedRequests,
  requests,
} from './guests/samples.ts'

const samplesIn = (file: string, side: string): string[] =>
  readFileSync(new URL(`guests/${file}.txt`, import.meta.url), 'utf8')
    .split(/\r?\n/)
    .filter(line => line.startsWith(side))
    .map(line => line.split(' ')[2]!)

describe.each([
  ['0.3', {}, requests, hostMessages],
  ['negotiated', features, negotiatedRequests, negotiatedHostMessages],
  ['live', features, liveRequests, liveHostMessages],
  ['compact', features, compactRequests, compactHostMessages],
  ['intents', features, intentRequests, intentHostMessages],
])('%s', (file, options, ofGuest, ofHost) => {
  test('requests keep their bytes', () => {
    const samples = samplesIn(file, 'guest')
    expect(ofGuest.map(one => hexEncode(encodeRequest(one)))).toEqual(samples)
    expect(samples.map(hex => decodeRequest(hexDecode(hex)!))).toMatchObject(ofGuest)
  })

  test('the messages of a host keep their bytes', () => {
    const samples = samplesIn(file, 'host')
    expect(ofHost.map(one => hexEncode(encodeHostMessage(negotiated(one, options))))).toEqual(samples)
    expect(samples.map(hex => decodeHostMessage(hexDecode(hex)!))).toMatchObject(ofHost)
  })
})

test('each type of request has a sample', () => {
  const sampled = [...requests, ...negotiatedRequests, ...liveRequests, ...compactRequests, ...intentRequests].map(
    one => (isIntent(one) ? 'intent' : one.type),
  )
  expect(new Set(sampled)).toEqual(new Set(Object.keys(requestTypes)))
})

test('handshake options keep their bytes', () => {
  const [sample] = samplesIn('negotiated', 'handshake')
  const token = Uint8Array.of(7, 8)
  expect(hexEncode(withHandshakeOptions(features, token))).toBe(sample)
  expect(handshakeOptionsIn(hexDecode(sample!)!)).toEqual({ requested: features, token })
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
  [overLimit('writesPerSecond', 'many'), 'TIMEOUT', /\(limit writesPerSecond\)/],
  [new LimitError('TIMEOUT', 'awakeMax', 'many'), 'TIMEOUT', /\(limit awakeMax\)/],
  [new ForGuest(noAccess('token:a')), 'FORBIDDEN', /^the rules give token:a no access to this room$/],
  [levelRefusal(2, 'a peer is old'), 'VERSION_MISMATCH', /^this call needs level 2/],
])('a released page gets the sentence that it parses, and no details: %s', (error, code, sentence) => {
  const expected = { code, message: expect.stringMatching(sentence), details: undefined }
  const report = (): void => {}
  const answer = errorAnswer(error, report)
  expect(negotiated({ type: 'answer', number: 1, answer }, {})).toMatchObject({ answer: expected })
  expect(negotiated(refusedMessage(error, report), {})).toMatchObject(expected)
})
