/** One of each message between a device and a witness. */
import { index, peerId, term } from '../../src/base/ids.ts'
import { type Answer, movedMessage, type Request, removedMessage } from '../../src/engine/witness/wire.ts'

export const device = peerId('dd'.repeat(16))
export const log = peerId('aa'.repeat(16))
export const snapshot = '55'.repeat(16)
export const base = { index: index(7), term: term(2) }
export const data = Uint8Array.of(0xca, 0xfe)
const last = { index: index(8), term: term(3 * 2 ** 26 + 1) }
export const entries = [{ ...last, kind: 'command', data }] as const
const append = { type: 'append', prevIndex: base.index, prevTerm: base.term, commit: index(6), entries } as const
const space = { allowedBytes: 300, reserveBytes: 100, isFull: true }
const none = { log: undefined, manifest: undefined, tombstone: undefined, leader: undefined }
const summary = {
  id: log,
  votes: true,
  term: last.term,
  base,
  last,
  snapshot,
  snapshotBytes: 9,
  entryBytes: 66,
  terms: 1,
}

export const requests: readonly Request[] = [
  { type: 'hello', version: 1, publicKey: new Uint8Array(32).fill(1), signature: new Uint8Array(64).fill(2), device },
  { type: 'pull', serial: 5, commit: base, after: last, wantsEntries: true },
  { type: 'raft', votes: true, message: { ...append, from: device, to: log, term: last.term } },
  { type: 'pong', isLeading: true },
  { type: 'upload', snapshot, log, replaces: undefined, base, bytes: 300, manifest: data },
  { type: 'chunk', snapshot, number: 4, data },
  { type: 'download', snapshot, number: 4 },
  { type: 'remove', log },
  { type: 'full', isFull: true },
  { type: 'seal' },
  { type: 'dismiss', device, isRemoved: true },
]

export const answers: readonly Answer[] = [
  { type: 'state', ...none, ...space, log: summary, manifest: data, leader: device },
  ...(['removed', 'expired', 'deleted'] as const).map(
    (why): Answer => ({ type: 'state', ...none, ...space, tombstone: { why, log, lastIndex: 8 } }),
  ),
  { type: 'pulled', serial: 5, prev: base, entries: [{ term: last.term, data }] },
  { type: 'raft', message: { type: 'voteReply', from: log, to: device, term: last.term, granted: true } },
  { type: 'ping' },
  { type: 'alive' },
  { type: 'stored', snapshot, chunks: 4 },
  ...(['later', 'outdated', 'quota', 'limit'] as const).map(
    (why): Answer => ({ type: 'declined', snapshot, why, message: why }),
  ),
  { type: 'chunk', snapshot, number: 4, data },
  ...(['FORBIDDEN', 'UNAUTHORIZED', 'VERSION_MISMATCH', 'QUOTA'] as const).map(
    (code): Answer => ({ type: 'refused', code, message: code }),
  ),
  ...[movedMessage, removedMessage].map((message): Answer => ({ type: 'refused', code: 'FORBIDDEN', message })),
  { type: 'revocation', sealedBy: device, removed: [log] },
]
