/** Bytes of each format in `formatLevels`, from this build's encoders. */

import { encodeCatalog, type StoredIndex, type StoredTotal } from '../../../src/app/collections/format/catalog.ts'
import { encodeId, entryKeys } from '../../../src/app/collections/format/layout.ts'
import { encodeDocument } from '../../../src/app/collections/format/stored-document.ts'
import { ExecutedWatermark } from '../../../src/app/drafts/send/executed-watermark.ts'
import { afterFailure } from '../../../src/app/timers/tries.ts'
import { ByteReader, ByteWriter } from '../../../src/base/byte-codec.ts'
import { RowEncoder } from '../../../src/base/compression/rows.ts'
import { clusterId, groupId, index, peerId, term, timestamp } from '../../../src/base/ids.ts'
import type { formatLevels } from '../../../src/base/levels.ts'
import { pack } from '../../../src/engine/cluster/traffic/packed.ts'
import { packPiece } from '../../../src/engine/cluster/traffic/packed-piece.ts'
import { encodeConfiguration } from '../../../src/engine/raft/configuration.ts'
import type { Configuration } from '../../../src/engine/raft/types.ts'
import { decodePiece, encodePiece } from '../../../src/engine/raft-group/snapshot/wire.ts'
import { encodeCounter, encodeRow, rowKey } from '../../../src/engine/raft-group/space-rows.ts'
import { type ApplyMetadata, encodeMetadata } from '../../../src/engine/raft-group/state-machine/apply-metadata.ts'
import {
  type Command,
  encodeBody,
  stampBody,
  type Write,
} from '../../../src/engine/raft-group/state-machine/command.ts'
import { noDecisionRecords } from '../../../src/engine/raft-group/state-machine/decision-records.ts'
import type { Phase } from '../../../src/engine/raft-group/state-machine/phase.ts'
import { tableOf } from '../../../src/engine/raft-group/state-machine/prepared.ts'
import { StoredValues } from '../../../src/engine/raft-group/stored-values.ts'
import { HostKeys } from '../../../src/hosting/host/host-keys.ts'
import { markerOf } from '../../../src/hosting/host/marker.ts'
import { type StoredResult, tabResultRow } from '../../../src/hosting/sync/server/call-results.ts'
import {
  afterWrite,
  newVisitor,
  rulesRow,
  usedKeyRow,
  visitorRow,
} from '../../../src/hosting/sync/server/guest-rows.ts'
import { newBlob } from '../../../src/kv/encoding/blobs.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { blockedRow } from '../../../src/kv/rows/blocked-guests.ts'
import { guestResultRow } from '../../../src/kv/rows/guest-result-rows.ts'
import { pausedRow, type TimerRow, timerRow } from '../../../src/kv/rows/timer-rows.ts'

const id = (digit: string): string => digit.repeat(32)
const [a, b, c] = [peerId(id('a')), peerId(id('b')), peerId(id('c'))]
const at = timestamp(1000)
const key = Uint8Array.of(0x20, 0x6b, 0)
const value = Uint8Array.of(1, 2, 3)
const home = groupId(3)

const simple: Configuration = { voters: [a], outgoing: [], learners: [b], learnersNext: [] }
const joint: Configuration = { voters: [a], outgoing: [b, c], learners: [], learnersNext: [c] }

const write: Write = {
  serial: 7,
  idempotencyKey: undefined,
  checks: [],
  ranges: [],
  ops: [{ type: 'put', key, value }],
}
const conditional: Write = {
  serial: 8,
  idempotencyKey: 'once',
  checks: [{ key, at }],
  ranges: [{ from: key, to: undefined, at, count: 2 }],
  ops: [{ type: 'delete', key }],
}
const entry = (command: Command): Uint8Array => stampBody({ at, wallMs: 1_700_000_000_000 }, encodeBody(command))
const writes = (...all: readonly Write[]): Uint8Array =>
  entry({ type: 'writes', session: id('5'), floor: 6, writes: all })
const prepare = { type: 'prepare', id: 'held', holdMs: 500 } as const
const phases: readonly Phase[] = [
  prepare,
  { ...prepare, id: id('7'), partOf: { home, id: 'whole' } },
  { ...prepare, parts: { id: id('7'), others: [home], keys: 2 } },
  { type: 'prepareParticipant', id: id('7'), home },
  { type: 'prepareParticipant', id: id('7'), home, freezes: true },
]

const note: ApplyMetadata = {
  ...{ cluster: clusterId(id('1')), applied: index(9), timestamp: at, everWritten: true, dissolved: false },
  fingerprint: 0x1234_5678,
  sessions: {
    sessions: [{ id: id('5'), floor: 6, outcomes: [[7, { type: 'committed', at }]] }],
    keys: [['once', { type: 'committed', at }]],
  },
  idle: { behind: index(2), writes: [{ index: index(4), at }] },
  prepared: tableOf([{ sinceMs: 5, write: { ...write, phase: prepare } }], [['done', { decision: 'committed', at }]])!,
  decisionRecords: noDecisionRecords,
}

function piece(): Uint8Array {
  const writer = new ByteWriter(128)
  const base = { index: index(9), term: term(2), configuration: simple }
  encodePiece(writer, { snapshot: 77, base, after: key, last: true, metadata: value, rows: value, crc: 5 })
  return writer.finish()
}

const byTag: StoredIndex = { number: 17, on: ['team', 'tags'], unique: false, to: undefined, state: 'ready' }
const unique: StoredIndex = { number: 18, on: ['mail'], unique: true, to: 'people', state: 'building' }
const person = { id: 'ada', mail: 'a@b', tags: ['x', 'y'] }
const people = { name: 'people', number: 16, key: 'id', version: 2, isMigrating: true, indexes: [byTag, unique] }
const perTeam: StoredTotal = { number: 19, name: 'pay', by: ['team'], sum: 'pay', min: 0, max: 9n, state: 'ready' }

const counted = Array.from({ length: 100 }, (_, at) => at).join()
const indexRows = Uint8Array.of(3, 0x60, 1, 7, 2, 9, 7, 3, 0x60, 2, 7, 2, 9, 7)

const timer: TimerRow = { name: 'release', args: { seat: 1 }, atMs: 1_700_000_000_000, key: 'k', tries: 0 }

export const samples: { readonly [Format in keyof typeof formatLevels]: readonly Uint8Array[] } = {
  configuration: [simple, joint].map(encodeConfiguration),
  configurationWithWitness: [
    encodeConfiguration({
      ...{ voters: [peerId('a'.repeat(32))], outgoing: [], learners: [], learnersNext: [], level: 3 },
      witness: {
        id: peerId('a'.repeat(32)),
        address: 'wss://a/signal',
        generation: 7,
        predecessors: [clusterId('c'.repeat(32))],
        isLeaving: false,
      },
    }),
  ],
  configurationWithEveryone: [encodeConfiguration({ ...simple, everyone: true })],
  sessionCommand: [entry({ type: 'openSession', session: id('5') })],
  dissolveCommand: [entry({ type: 'dissolve', into: clusterId(id('1')) })],
  writesCommand: [writes(write, conditional)],
  phaseCommand: phases.map(phase => writes({ ...write, phase })),
  applyNote: [
    note,
    { ...note, decisionRecords: { commits: [], rollbacks: [[id('7'), at]], forgotten: at } } satisfies ApplyMetadata,
  ].map(encodeMetadata),
  snapshotPiece: [piece()],
  packedEntry: [pack(encodeValue(`${counted}!`), [{ key, value: encodeValue(counted) }])],
  packedPiece: [packPiece({ ...decodePiece(new ByteReader(piece()))!, rows: indexRows }, new RowEncoder())],
  spaceRow: [
    rowKey(key),
    encodeCounter({ next: home, floor: at }),
    encodeRow({ group: home, floor: at, initialConfiguration: simple }),
  ],
  key: [encodeKey([Uint8Array.of(0, 1, 2), 'é', -1.5, 2n ** 70n, -3n, false, true])],
  storedValue: [new StoredValues().make(at, value)],
  value: [
    [null, undefined, false, true, 300, -300, 1.5, 2n ** 70n, -3n, 'é', new Date(5), { field: [1] }],
    [new Map([[1, 2]]), new Set([3]), value, new Float64Array([1]), new ArrayBuffer(2)],
  ].map(one => encodeValue(one)),
  document: [1, 2].map(version => encodeDocument(person, { name: 'people', version })),
  indexEntry: [byTag, unique].flatMap(of => entryKeys(of, person, encodeId(person.id, 'id'))),
  catalog: [encodeCatalog({ format: 1, next: 19, collections: [people] })],
  catalogWithEmpties: [
    encodeCatalog({ format: 1, next: 19, collections: [{ ...people, indexes: [{ ...byTag, empties: 'kept' }] }] }),
  ],
  catalogFormat2: [
    { indexes: [{ ...byTag, words: ['name', 'bio'] }, { ...unique, fold: true } as const] },
    { totals: [perTeam] },
  ].map(part => encodeCatalog({ format: 1, next: 20, collections: [{ ...people, ...part }] })),
  valueWithBlob: [undefined, { name: 'a.txt', lastModified: 5 }].map(file =>
    encodeValue([newBlob({ type: 'text/plain', file }, value)]),
  ),
  timerRow: [
    ...[pausedRow, timerRow('hold 1')],
    encodeValue(timer),
    encodeValue({ ...timer, tries: 1, claim: { by: 'p', beats: 2 } } satisfies TimerRow),
    encodeValue(afterFailure(timer, 10, new Error('no'), 0)),
  ],
  hostRow: [
    ...[markerOf(a)].flatMap(op => (op.type === 'put' ? [op.key, op.value] : [])),
    new HostKeys([`hs1_${'k'.repeat(26)}`], { fill: bytes => void bytes.fill(7) }).seal(a, 'secret'),
  ],
  draftMark: [new ExecutedWatermark({ getMany: () => new Promise(() => {}) }, value).range.from!],
  guestRow: [
    ...[visitorRow('v'), rulesRow, blockedRow('shop:ada'), usedKeyRow('v', 'once')],
    encodeValue(afterWrite(newVisitor, 0, { run: 'r', serial: 1, at: 0 }, 20_000, 50)),
  ],
  callResultRow: [
    ...[tabResultRow('v', 'r'), guestResultRow({ user: 'shop:ada', idempotencyKey: 'once', of: 'call' })],
    encodeValue({ day: 20_000, call: new Uint8Array(16), result: encodeValue(1) } satisfies StoredResult),
  ],
}
