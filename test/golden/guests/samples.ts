/** One message of each type that guests and hosts exchange: first those of 0.3, then later ones. */

import { timestamp } from '../../../src/base/ids.ts'
import type { Answer, HostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { draftIds, encodeRecord } from '../../../src/hosting/sync/protocol/draft-ids.ts'
import type { GuestRequest } from '../../../src/hosting/sync/protocol/requests.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'

const [key, to, value] = [encodeKey(['a']), encodeKey(['b']), encodeValue('v')]
const [number, version, run] = [1, 300, '0123456789abcdef'.repeat(2)]
const at = { state: 2, staleMs: 3, seen: 4 }
const range = { from: key, to }
const head = { number, serial: 5, startVersion: 6 }
const write = { type: 'write', ...head, idempotencyKey: undefined, ops: [], checks: [], ranges: [] } as const
const page = { reverse: true, keysOnly: false, limit: 7, keep: true, after: key, catalog: false, follow: false }

export const requests: readonly GuestRequest[] = [
  { type: 'get', number, at, keys: [key, to] },
  { type: 'page', number, at, range, ...page },
  { type: 'hold', number, at },
  { type: 'release', state: 2 },
  { type: 'watch', number, since: version, ranges: [range] },
  { type: 'next', number, watch: 8 },
  { type: 'requestProgress', watch: 8 },
  { type: 'unwatch', watch: 8 },
  {
    ...write,
    idempotencyKey: 'k',
    ops: [
      { type: 'put', key, value },
      { type: 'delete', key: to },
    ],
    checks: [{ key, at: timestamp(9) }],
    ranges: [{ ...range, at: timestamp(10), count: 11 }],
  },
  { ...write, additions: [{ key, delta: 1, max: 2 }] },
  { type: 'call', ...head, run, name: 'f', args: value },
  { type: 'invoke', ...head, name: 'f', args: value, idempotencyKey: 'k' },
  { type: 'done', number, at, run },
  { type: 'rows', number, after: key },
  { type: 'changes', number, since: version, isUrgent: true },
  { type: 'flush' },
  { type: 'latest', number },
  { type: 'presence', number, key: run, request: Uint8Array.of(1) },
  { type: 'ping', number },
  { type: 'bye' },
]

const entries = { count: 0, bytes: new Uint8Array(0) }
const batches = Uint8Array.of(0)
const answers: readonly Answer[] = [
  { type: 'entries', version, entries },
  { type: 'page', version, state: 2, done: false, last: key, entries },
  { type: 'state', version, state: 2 },
  { type: 'watching', version, watch: 8, rights: 9 },
  { type: 'commits', batches },
  { type: 'written', version },
  { type: 'written', version, result: value },
  { type: 'done', version, serial: 5 },
  { type: 'latest', version },
  { type: 'presence', bytes: Uint8Array.of(1) },
  { type: 'pong' },
  { type: 'error', code: 'TIMEOUT', retryable: true, message: 'm' },
  {
    type: 'error',
    code: 'REFUSED',
    retryable: false,
    message: 'm',
    issues: [{ message: 'i', path: ['p'] }],
    refusedBy: 'UNIQUE',
  },
]
export const welcome = {
  type: 'welcome',
  id: 'u',
  claims: { a: 1 },
  version,
  rules: 2,
  rights: 3,
  messageBytes: 4,
} as const

export const hostMessages: readonly HostMessage[] = [
  { type: 'hello', hello: Uint8Array.of(1), proof: new Uint8Array(64) },
  { type: 'refused', code: 'FORBIDDEN', message: 'm' },
  ...answers.map(answer => ({ type: 'answer', number, answer }) as const),
]

const sequence = { acknowledged: 3, predecessor: 0, isRepeated: false, maxWaitMs: 200 }
const call = { ...head, name: 'f', args: value }
const ancestry = [
  { id: '0011223344556677', first: 1, last: 9 },
  { id: '8899aabbccddeeff', first: 10, last: Number.POSITIVE_INFINITY },
]
const limit = { code: 'TIMEOUT', message: 'm', details: { limit: 'l' } } as const

const digests = { input: 7, parts: [8, 8] }
const drawn = { ids: [{ path: ['id'], seed: 0 }], elements: [{ path: ['steps', 0], ...digests }] }
const record = encodeRecord(
  { hasMutator: true, writes: [{ space: '', collection: 'c', id: 0, fields: [], ...digests, ...drawn }] },
  draftIds('ada', run, 5, 'content'),
)

export const negotiatedRequests: readonly GuestRequest[] = [
  { type: 'pipelined', sequence, write: { ...write, ops: [{ type: 'put', key, value }] } },
  { type: 'pipelined', sequence, write: { type: 'invoke', ...call, idempotencyKey: 'k' } },
  {
    type: 'pipelined',
    sequence: { acknowledged: 3, predecessor: 4, isRepeated: true, maxWaitMs: 0 },
    write: { type: 'call', ...call, run },
  },
  { type: 'acknowledge', outbox: run, serial: 5 },
  { type: 'moreChanges', number },
  { type: 'renew', number, token: Uint8Array.of(7, 8) },
  { type: 'compare', number, ancestry },
  { type: 'wasLost', number, registration: 'r' },
  { type: 'declare', fields: Uint8Array.of(7, 8) },
  { type: 'recall', outbox: run, serial: 5 },
  { type: 'call', ...call, run, record },
]

/** For live results. */
export const liveRequests: readonly GuestRequest[] = [
  {
    type: 'pages',
    number,
    state: 3,
    pages: [{ range: { from: key, to: undefined }, reverse: true, keysOnly: false, limit: 9 }],
  },
]

export const liveHostMessages: readonly HostMessage[] = [
  {
    type: 'answer',
    number,
    answer: { type: 'pages', pages: [{ done: true, entries: { count: 0, bytes: new Uint8Array() } }] },
  },
]

export const intentRequests: readonly GuestRequest[] = [
  {
    type: 'write',
    number,
    serial: 2,
    startVersion: 5,
    idempotencyKey: 'k',
    ops: [],
    checks: [],
    ranges: [],
    intent: encodeValue({ collection: 'c', terms: '[1,"id",[]]', steps: [['delete', { id: 0 }]], query: {} }),
  },
]

export const negotiatedHostMessages: readonly HostMessage[] = [
  { type: 'refused', ...limit },
  { type: 'ancestry', ancestry },
  { type: 'expiring' },
  { type: 'answer', number, answer: { type: 'renewed', claims: { a: 1 } } },
  { type: 'answer', number, answer: { type: 'compared', version, ancestry } },
  { type: 'answer', number, answer: { type: 'lost', isLost: true } },
  { type: 'answer', number, answer: { type: 'error', retryable: true, ...limit } },
]

const payload = Uint8Array.of(0, 7, 8)
const compact = { type: 'compact', version, last: undefined, dataBytes: 0, offer: undefined, bytes: payload } as const

/** For the transfers of members. */
export const compactRequests: readonly GuestRequest[] = [
  { type: 'fetch', number, from: 3, length: 1024 },
  { type: 'packed', isDraft: true, isDelta: false, isBase: true, payload },
  { type: 'upload', number, isDraft: true, isBase: false, manifest: payload },
  { type: 'part', number, isDraft: false, payload },
  { type: 'uploaded', isDraft: true },
]

export const compactHostMessages: readonly HostMessage[] = [
  { type: 'answer', number, answer: compact },
  { type: 'answer', number, answer: { ...compact, last: key, dataBytes: 9, offer: { window: 2, keys: [key] } } },
  { type: 'answer', number, answer: { type: 'fetched', payload } },
  { type: 'answer', number, answer: { type: 'missing', flags: Uint8Array.of(1, 0) } },
]
