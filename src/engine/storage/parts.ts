/**
 * The storage engines of all Raft groups but group 0. Each is a part of the one tree of the
 * `PagedEngine`: it puts a prefix before its keys, and so has a range of its own.
 *
 *   0x00                                  the metadata of group 0's state machine
 *   0x01                                  u64 offset where the log starts
 *   0x01 | u32 BE group                   the metadata of another group: u8 turn
 *                                         | u64 applied index | u64 keys
 *                                         | u64 bytes of keys and values
 *                                         | the metadata of its state machine
 *   0x02 | u32 BE group | u8 turn | key   a row of that group
 *   0x03 and greater                      the rows of group 0
 *
 * `turn` is 0 or 1, and gives each group two ranges, as in double buffering. A snapshot from
 * another peer is loaded under the turn that is not in use, while reads and other groups continue.
 * The update that completes it switches the turn in memory, and the next checkpoint stores the new
 * turn in the group's metadata. So that checkpoint is the single step that makes the new state
 * valid. The old rows are then deleted in the background, and so are those of removed groups. What
 * a crash leaves of either is deleted after the next start.
 *
 * Group 0 has no second range, because its keys have no prefix. If it is alone, a snapshot replaces
 * its tree. Otherwise its rows are deleted before the new ones are loaded. Meanwhile its reads
 * wait, and no checkpoint is made.
 */
import { assert } from '../../base/assert.ts'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { keySuccessor } from '../../base/bytes.ts'
import { type GroupId, groupId, type Index, index, type Lsn, lsn } from '../../base/ids.ts'
import { repeat } from '../../base/repeat.ts'
import { damagedStorage } from '../../base/storage-errors.ts'
import type { Completion, Done } from '../../platform.ts'
import type {
  Change,
  EngineSnapshot,
  EngineStatus,
  GroupEngine,
  LongValue,
  PastScan,
  PastVersion,
  PastVersions,
  Row,
  Update,
  View,
} from './engine.ts'
import type { KeyRange, SharedTree, Sweeper } from './shared-tree.ts'

const logStartKey = Uint8Array.of(1)
const rowsFrom = Uint8Array.of(2)
const rowsTo = Uint8Array.of(3)
const prefixBytes = 6
/** The length of the fields before the state machine's own metadata, which is opaque here. */
const headBytes = 25

const metadataKeyOf = (group: GroupId): Uint8Array => groupKey(1, group, 0).subarray(0, prefixBytes - 1)

function groupKey(tag: number, group: number, turn: number): Uint8Array {
  return Uint8Array.of(tag, group >>> 24, (group >>> 16) & 0xff, (group >>> 8) & 0xff, group & 0xff, turn)
}

/** The keys that begin with these bytes, of which the last is less than 255. */
function beginningWith(prefix: Uint8Array): KeyRange & { readonly to: Uint8Array } {
  const to = prefix.slice()
  to[to.length - 1]!++
  return { from: prefix, to }
}

/** The row in which a checkpoint says where the log starts after it. */
export const logStartRow = (at: Lsn): Change => ({ key: logStartKey, value: new ByteWriter(8).u64(at).finish() })

/** What the newest checkpoint has of another group. */
export interface StoredPart {
  readonly group: GroupId
  readonly turn: number
  readonly applied: Index
  readonly keys: number
  readonly bytes: number
  /** As `GroupEngine.metadata`. */
  readonly metadata: Uint8Array
}

export interface StoredParts {
  /** Undefined: the store has no other groups. */
  readonly logStart: Lsn | undefined
  readonly parts: readonly StoredPart[]
}

/** Errors: CORRUPT, those of the storage. */
export function readParts(tree: Pick<SharedTree, 'readRows'>, done: Completion<StoredParts>): void {
  const rows = (view: View): (readonly [Uint8Array, Uint8Array])[] => {
    const found: (readonly [Uint8Array, Uint8Array])[] = []
    view.scan(logStartKey, rowsFrom, false, ({ key, keyBytes, value, valueFrom, valueTo }) => {
      found.push([key.slice(0, keyBytes), value.slice(valueFrom, valueTo)])
      return true
    })
    return found
  }
  tree.readRows(rows, read => {
    if (!read.ok) return done(read)
    const [first, ...others] = read.value
    if (first === undefined) return done({ ok: true, value: { logStart: undefined, parts: [] } })
    const reader = new ByteReader(first[1])
    const logStart = lsn(reader.u64())
    const parts = others.map(([key, value]) => decodePart(key, value))
    const isWhole = first[0].length === logStartKey.length && reader.done() && parts.every(part => part !== undefined)
    if (isWhole) done({ ok: true, value: { logStart, parts: parts as StoredPart[] } })
    else done({ ok: false, error: damagedStorage('the note of a space is malformed') })
  })
}

function decodePart(key: Uint8Array, value: Uint8Array): StoredPart | undefined {
  const reader = new ByteReader(value)
  const turn = reader.u8()
  const applied = index(reader.u64())
  const keys = reader.u64()
  const bytes = reader.u64()
  if (reader.failed || key.length !== prefixBytes - 1 || turn > 1) return undefined
  return { group: groupOf(key), turn, applied, keys, bytes, metadata: value.subarray(headBytes) }
}

const groupOf = (key: Uint8Array): GroupId =>
  groupId(((key[1]! << 24) | (key[2]! << 16) | (key[3]! << 8) | key[4]!) >>> 0)

/** The rows of one group under one turn. */
class Rows {
  readonly turn: number
  readonly range: KeyRange
  keys = 0
  bytes = 0
  private readonly prefix: Uint8Array
  private readonly group: GroupId

  constructor(group: GroupId, turn: number) {
    this.group = group
    this.turn = turn
    this.prefix = groupKey(2, group, turn)
    this.range = beginningWith(this.prefix)
  }

  keyOf(key: Uint8Array): Uint8Array {
    const whole = new Uint8Array(prefixBytes + key.length)
    whole.set(this.prefix)
    whole.set(key, prefixBytes)
    return whole
  }

  /** The same update, with the group's prefix before each key. */
  changed<T>({ changes, result }: Update<T>): Update<T> {
    return { changes: changes.map(change => ({ ...change, key: this.keyOf(change.key) })), result }
  }

  count(keys: number, bytes: number): void {
    this.keys += keys
    this.bytes += bytes - prefixBytes * keys
  }

  /** A view of these rows alone, whose keys lack the prefix. */
  in(view: View): View {
    const { range, group } = this
    const past = (): PastVersions | undefined => view.past && new PastOfPart(view.past.inGroup(group), this)
    return {
      get past() {
        return past()
      },
      get: key => view.get(this.keyOf(key)),
      find: key => {
        const row = view.find(this.keyOf(key))
        if (row === undefined) return undefined
        const { value, valueFrom, valueTo } = row
        return { key, keyBytes: key.length, value, valueFrom, valueTo }
      },
      scan: (from, to, reverse, visit, leavesLong) => {
        const low = from === undefined ? range.from : this.keyOf(from)
        // A visitor may start another scan, so each has a row of its own.
        const own = new OwnRow()
        const high = to === undefined ? range.to : this.keyOf(to)
        view.scan(low, high, reverse, row => visit(own.take(row)), leavesLong)
      },
      count:
        view.count &&
        ((from, to, counting) => {
          const { count, last } = view.count!(this.keyOf(from), this.keyOf(to), counting)
          return { count, last: last?.slice(prefixBytes) }
        }),
    }
  }
}

/** Past versions of these rows, under the keys of their group. */
class PastOfPart implements PastVersions {
  private readonly past: PastVersions
  private readonly rows: Rows

  constructor(past: PastVersions, rows: Rows) {
    this.past = past
    this.rows = rows
  }

  get from(): number {
    return this.past.from
  }

  get pagesRead(): number {
    return this.past.pagesRead
  }

  get pagesAtOnce(): number {
    return this.past.pagesAtOnce
  }

  after(key: Uint8Array, at: number): PastVersion | undefined {
    return ownVersion(this.past.after(this.rows.keyOf(key), at))
  }

  allAfter(from: Uint8Array, to: Uint8Array | undefined, reverse: boolean, at: number): PastScan {
    const { rows } = this
    const all = this.past.allAfter(rows.keyOf(from), to === undefined ? rows.range.to : rows.keyOf(to), reverse, at)
    return { next: () => ownVersion(all.next()) }
  }

  of(key: Uint8Array, through: number, visit: (version: PastVersion) => boolean): void {
    this.past.of(this.rows.keyOf(key), through, version => visit(ownVersion(version)!))
  }

  inGroup(group: number): PastVersions {
    return this.past.inGroup(group)
  }
}

const ownVersion = (version: PastVersion | undefined): PastVersion | undefined =>
  version && { ...version, key: version.key.subarray(prefixBytes) }

/** A row of a scan, without the group's prefix. */
class OwnRow implements Row {
  key: Uint8Array = new Uint8Array(64)
  keyBytes = 0
  value: Uint8Array = logStartKey
  valueFrom = 0
  valueTo = 0
  long: LongValue | undefined

  take({ key, keyBytes, value, valueFrom, valueTo, long }: Row): this {
    const length = keyBytes - prefixBytes
    if (this.key.length < length) this.key = new Uint8Array(2 * length)
    const own = this.key
    for (let i = 0; i < length; i++) own[i] = key[prefixBytes + i]!
    this.keyBytes = length
    this.value = value
    this.valueFrom = valueFrom
    this.valueTo = valueTo
    this.long = long
    return this
  }
}

export class PartEngine implements GroupEngine {
  readonly metadata: Uint8Array | undefined
  private readonly group: GroupId
  private readonly tree: SharedTree
  private readonly sweeper: Sweeper
  private appliedIndex: Index
  private rows: Rows
  /** The rows of a snapshot that is being loaded. */
  private loading: Rows | undefined

  /** @param stored Undefined: the group is new. */
  constructor(group: GroupId, tree: SharedTree, sweeper: Sweeper, stored: StoredPart | undefined) {
    this.group = group
    this.tree = tree
    this.sweeper = sweeper
    this.metadata = stored?.metadata
    this.appliedIndex = stored?.applied ?? index(0)
    this.rows = new Rows(group, stored?.turn ?? 0)
    this.rows.keys = stored?.keys ?? 0
    this.rows.bytes = stored?.bytes ?? 0
  }

  get applied(): Index {
    return this.appliedIndex
  }

  get turn(): number {
    return this.rows.turn
  }

  read<T>(operation: (view: View) => T, done: Completion<T>): void {
    this.tree.readRows(view => operation(this.rows.in(view)), done)
  }

  peek<T>(operation: (view: View) => T): { readonly value: T } | undefined {
    return this.tree.peekRows(view => operation(this.rows.in(view)))
  }

  snapshot(done: Completion<EngineSnapshot>): void {
    this.tree.snapshotRows(taken => {
      if (!taken.ok) return done(taken)
      const { value: whole } = taken
      const { applied, rows } = this
      const status = (): ReturnType<EngineSnapshot['status']> => {
        if (whole.status() === 'gone') return 'gone'
        return applied === this.applied && rows === this.rows ? 'present' : 'past'
      }
      const value: EngineSnapshot = {
        applied,
        status,
        peek: operation => whole.peek(view => operation(rows.in(view))),
        read: (operation, end) => whole.read(view => operation(rows.in(view)), end),
        release: () => whole.release(),
      }
      done({ ok: true, value })
    })
  }

  update<T>(operation: (view: View) => Update<T>, applied: Index, done: Completion<T>): void {
    assert(applied > this.appliedIndex, `index ${applied} is applied after ${this.appliedIndex}`)
    const rows = this.loading ?? this.rows
    // An earlier group with this number may have left rows there, which must be deleted first.
    if (!this.sweeper.whenDeleted(rows.range.from, () => this.update(operation, applied, done))) return
    this.change(rows, operation, true, changed => {
      if (!changed.ok) return done(changed)
      if (rows !== this.rows) this.replaceRows(rows)
      this.appliedIndex = applied
      done(changed)
    })
  }

  private change<T>(rows: Rows, operation: (view: View) => Update<T>, isLogged: boolean, done: Completion<T>): void {
    const change = (view: View): Update<T> => rows.changed(operation(rows.in(view)))
    this.tree.changeRows(change, isLogged, changed => {
      if (!changed.ok) return done(changed)
      const { result, keys, bytes } = changed.value
      rows.count(keys, bytes)
      done({ ok: true, value: result })
    })
  }

  private replaceRows(rows: Rows): void {
    this.tree.historyBegins(this.group, undefined)
    this.sweeper.delete(this.rows.range)
    this.rows = rows
    this.loading = undefined
  }

  load(changes: readonly Change[], done: Done): void {
    const { loading } = this
    assert(loading !== undefined, 'load needs a reset engine')
    // Rows that an earlier snapshot or a crash has left there would become part of this one.
    if (!this.sweeper.whenDeleted(loading.range.from, () => this.load(changes, done))) return
    const update = { changes, result: undefined }
    this.change(
      loading,
      () => update,
      false,
      loaded => done(loaded.ok ? undefined : loaded.error),
    )
  }

  /** With `toBeFilled`, the old state stays until `load` and an `update` have made the new one. */
  reset(toBeFilled = false): void {
    const next = new Rows(this.group, 1 - this.rows.turn)
    if (toBeFilled) {
      this.loading = next
      this.sweeper.delete(next.range)
      return
    }
    this.replaceRows(next)
    this.appliedIndex = index(0)
  }

  /** The row in which a checkpoint keeps the metadata of the group's state machine. */
  metadataRow(metadata: Uint8Array): Change {
    const { turn, keys, bytes } = this.rows
    const head = new ByteWriter(headBytes + metadata.length).u8(turn).u64(this.appliedIndex).u64(keys).u64(bytes)
    return { key: metadataKeyOf(this.group), value: head.raw(metadata).finish() }
  }

  get loadsBeside(): boolean {
    return true
  }

  /**
   * The group no longer exists. Its metadata leaves the tree before the next checkpoint, its rows
   * in the background.
   */
  remove(done: Done): void {
    const metadata = { key: metadataKeyOf(this.group), value: undefined }
    this.tree.historyBegins(this.group, undefined)
    this.sweeper.delete({ from: groupKey(2, this.group, 0), to: groupKey(2, this.group, 2) })
    this.tree.changeRows(
      () => ({ changes: [metadata], result: undefined }),
      false,
      removed => done(removed.ok ? undefined : removed.error),
    )
  }

  close(): void {
    this.tree.close()
  }

  status(): EngineStatus {
    const { keys, bytes } = this.rows
    return { ...this.tree.status(), keys, bytes, history: undefined }
  }

  restored(at: number): void {
    this.tree.historyBegins(this.group, at)
  }
}

/** Finds rows that belong to no group, or to a state that was never completed. */
export function findLeftovers(
  tree: Pick<SharedTree, 'readRows'>,
  isNeeded: (group: GroupId, turn: number) => boolean,
  done: Completion<readonly KeyRange[]>,
): void {
  const found: KeyRange[] = []
  let from: Uint8Array = rowsFrom
  repeat(again => {
    const first = (view: View): Uint8Array | undefined => {
      let prefix: Uint8Array | undefined
      view.scan(from, rowsTo, false, ({ key }) => {
        prefix = key.slice(0, prefixBytes)
        return false
      })
      return prefix
    }
    tree.readRows(first, read => {
      if (!read.ok) return done(read)
      const prefix = read.value
      if (prefix === undefined) return done({ ok: true, value: found })
      const range = beginningWith(prefix)
      if (!isNeeded(groupOf(prefix), prefix[prefixBytes - 1]!)) found.push(range)
      from = range.to
      again()
    })
  })
}

/** Rows of one state of a group. */
export interface PartCount {
  readonly group: GroupId
  readonly turn: number
  keys: number
  bytes: number
}

const rowsAtOnce = 1000

/**
 * Counts all rows that do not belong to group 0, metadata included, and those of each group and
 * turn. For checking a store.
 */
export function countRows(
  tree: Pick<SharedTree, 'readRows'>,
  done: Completion<{ readonly rows: number; readonly parts: readonly PartCount[] }>,
): void {
  const parts: PartCount[] = []
  let rows = 0
  let from: Uint8Array = logStartKey
  const some = (view: View): (readonly [key: Uint8Array, bytes: number])[] => {
    const found: (readonly [Uint8Array, number])[] = []
    view.scan(from, rowsTo, false, ({ key, keyBytes, valueFrom, valueTo }) => {
      found.push([key.slice(0, keyBytes), keyBytes - prefixBytes + valueTo - valueFrom])
      return found.length < rowsAtOnce
    })
    return found
  }
  repeat(again =>
    tree.readRows(some, read => {
      if (!read.ok) return done(read)
      for (const [key, bytes] of read.value) {
        rows++
        if (key[0] !== rowsFrom[0]) continue
        const [group, turn] = [groupOf(key), key[prefixBytes - 1]!]
        let part = parts.at(-1)
        if (part?.group !== group || part.turn !== turn) {
          part = { group, turn, keys: 0, bytes: 0 }
          parts.push(part)
        }
        part.keys++
        part.bytes += bytes
      }
      const last = read.value.at(-1)
      if (last === undefined || read.value.length < rowsAtOnce) return done({ ok: true, value: { rows, parts } })
      from = keySuccessor(last[0])
      again()
    }),
  )
}
