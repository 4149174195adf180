/**
 * Predicts the values of counters as they will be once the leader has applied its whole log. An
 * *addition*, such as "add 5 to x", never enters the log, because its format has no such
 * command. The leader turns it into a put of the sum (`plain.ts`), so it must know the number that
 * earlier, uncommitted writes will leave. With this forecast, additions to one key follow each
 * other without waiting for a commit.
 *
 * A wrong forecast is harmless, because each sum is checked when it is applied (ADD4). The client
 * then sends the write again. A write has conditions: *checks* that keys still have the versions
 * that it read, and *ranges* that must be unchanged. The forecast ignores ranges, checks of keys
 * that are not in memory, and the locks of entries that are not applied yet. A write that must keep
 * its place among its client's writes would lose it by being sent again, so it waits until there is
 * no such doubt (SEQ3).
 *
 * A write can be in the log twice. Its session, its *serial* number and the session's *floor* tell
 * whether it is such a repetition (`state-machine/sessions.ts`).
 *
 * ADD6  The forecast includes every unapplied write of this leader, except those that will fail: by
 *       their checks, by a lock, or as a repetition.
 * ADD7  If a write ends otherwise than expected, the forecast is made again. Otherwise each further
 *       addition would build on one that fails.
 *
 * Entries are decoded only when an addition follows them, so without additions, the only cost is
 * the queue of unapplied entries.
 */
import { unwrap } from '../../../base/errors.ts'
import { type Index, type Term, type Timestamp, timestamp } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import { repeat } from '../../../base/repeat.ts'
import type { GroupEngine, View } from '../../storage/engine.ts'
import type { Applied, ApplyMachine } from '../state-machine/apply.ts'
import {
  decodeCommand,
  opsDone,
  type SessionId,
  type Write,
  type WriteOp,
  type WritesCommand,
} from '../state-machine/command.ts'
import { headBytes, timestampOf } from '../versioned.ts'
import { decodeInteger, numberAfter, roughOps } from './addition.ts'
import { type Guess, plainWrite } from './plain.ts'

/** The stored numbers that a command adds to, and the keys that it checks, by `keyText`. */
export type StoredNumbers = ReadonlyMap<string, Guess>

/** For each write of an entry: the write if it will take effect. */
type Expected = readonly (Write | undefined)[]

interface Unapplied {
  readonly index: Index
  readonly data: Uint8Array
  expected: Expected | undefined
}

const absent: Guess = { at: timestamp(0), number: 0 }
const keysAtOnce = 16

export class Forecast {
  private readonly machine: ApplyMachine
  private readonly engine: GroupEngine
  private term: Term | undefined
  /** What this leader has proposed, in order. The first `included` are part of the forecast. */
  private entries: Unapplied[] = []
  private included = 0
  /** The last change of each key in the included entries. */
  private readonly changes = new Map<string, { readonly at: Timestamp; readonly op: WriteOp }>()
  private readonly idempotencyKeys = new Set<string>()
  private readonly sessions = new Map<SessionId, { readonly serials: Set<number>; floor: number }>()
  /** The keys that one of those writes may or may not change, and its timestamp. */
  private readonly doubtful = new Map<string, Timestamp>()
  /** The expected writes of the command that `plain` has returned, until it is proposed. */
  private coming: Expected | undefined

  constructor(machine: ApplyMachine, engine: GroupEngine) {
    this.machine = machine
    this.engine = engine
  }

  /** Reads the numbers of a command. Calls `done` at once if they are in memory. */
  read(command: WritesCommand, done: (numbers: StoredNumbers) => void): void {
    const numbers = new Map<string, Guess>()
    const missing: (readonly [text: string, key: Uint8Array])[] = []
    for (const write of command.writes) {
      for (const { key } of neededBy(write)) {
        const text = keyText(key)
        if (numbers.has(text)) continue
        const stored = this.peek(key)
        numbers.set(text, stored ?? absent)
        if (stored === undefined) missing.push([text, key])
      }
    }
    repeat(again => {
      const some = missing.splice(-keysAtOnce)
      if (some.length === 0) return done(numbers)
      this.engine.read(
        view => some.map(([, key]) => storedIn(view, key)),
        read => {
          // Applying the write meets the same error, and reports it.
          if (read.ok) for (const [i, [text]] of some.entries()) numbers.set(text, read.value[i]!)
          again()
        },
      )
    })
  }

  /** For the leader: whether its guesses for this command are certain, apart from locks. */
  foresees(term: Term, command: WritesCommand): boolean {
    this.leadsIn(term)
    this.includeAll()
    return !command.writes.some(write => this.needsDoubtful(write))
  }

  /**
   * For the leader: the command without additions. Call `proposed` or `reset` next.
   * @param at The timestamp of its first write.
   */
  plain(term: Term, command: WritesCommand, at: Timestamp, numbers: StoredNumbers): WritesCommand {
    this.leadsIn(term)
    this.includeAll()
    const guess = (key: Uint8Array): Guess => {
      const text = keyText(key)
      const change = this.changes.get(text)
      if (change === undefined) return this.peek(key) ?? numbers.get(text)!
      return change.op.type === 'put' ? { at: change.at, number: numberAfter(change.op) } : absent
    }
    const expected: (Write | undefined)[] = []
    const writes = command.writes.map((given, i) => {
      const write = plainWrite(given, guess)
      const isRefused = given.additions !== undefined && write.ops.length === 0
      // The checks of its numbers hold by construction.
      const takesEffect = this.judge(command, given, timestamp(at + i), numbers) && !isRefused
      expected.push(takesEffect ? this.include(write, timestamp(at + i)) : undefined)
      return write
    })
    this.coming = expected
    return { ...command, writes }
  }

  /** Must be called for each command that this peer appends as leader. */
  proposed(term: Term, index: Index, data: Uint8Array): void {
    this.leadsIn(term)
    this.entries.push({ index, data, expected: this.coming })
    if (this.coming !== undefined) this.included++
    this.coming = undefined
  }

  /** Must be called for each applied command, before its clients are told. */
  applied(applied: Applied, index: Index): void {
    while (this.entries.length > 0 && this.entries[0]!.index <= index) {
      const { expected } = this.entries.shift()!
      if (this.included === 0) continue
      this.included--
      if (applied.type !== 'writes') continue
      this.forget(applied)
      if (!this.isAsExpected(applied, expected ?? [])) this.reset()
    }
  }

  /** The next addition makes the forecast again. */
  reset(): void {
    this.included = 0
    this.coming = undefined
    this.changes.clear()
    this.idempotencyKeys.clear()
    this.sessions.clear()
    this.doubtful.clear()
  }

  /** A leader proposes nothing before it has applied the entries of all earlier terms. */
  private leadsIn(term: Term): void {
    if (term === this.term) return
    this.term = term
    this.entries = []
    this.reset()
  }

  /**
   * Forgets the serials and the doubts of applied writes, because the state machine knows them now.
   */
  private forget({ session, writes }: Extract<Applied, { type: 'writes' }>): void {
    const serials = this.sessions.get(session)?.serials
    for (const { serial } of writes) serials?.delete(serial)
    if (serials?.size === 0) this.sessions.delete(session)
    for (const [text, at] of this.doubtful) {
      if (at > writes.at(-1)!.at) break
      this.doubtful.delete(text)
    }
  }

  /**
   * Whether the writes ended as forecast. Also removes the changes that the stored state has now.
   */
  private isAsExpected({ writes }: Extract<Applied, { type: 'writes' }>, expected: Expected): boolean {
    if (writes.length !== expected.length) return false
    for (const [i, { at, ops }] of writes.entries()) {
      const write = expected[i]
      if (ops.length !== (write === undefined ? 0 : opsDone(write.ops, write.phase).length)) return false
      if (write?.idempotencyKey !== undefined) this.idempotencyKeys.delete(write.idempotencyKey)
      for (const { key } of ops) {
        const text = keyText(key)
        if (this.changes.get(text)?.at === at) this.changes.delete(text)
      }
    }
    return true
  }

  private includeAll(): void {
    // The state machine applies several entries in one step, and reports them one by one.
    while (this.included === 0 && (this.entries[0]?.index ?? Number.POSITIVE_INFINITY) <= this.machine.applied)
      this.entries.shift()
    for (; this.included < this.entries.length; this.included++) {
      const entry = this.entries[this.included]!
      const { header, command } = unwrap(decodeCommand(entry.data))
      if (command.type !== 'writes') continue
      const isApplied = entry.index <= this.machine.applied
      entry.expected = command.writes.map((write, i) => {
        const at = timestamp(header.at + i)
        return !isApplied && this.judge(command, write, at) ? this.include(write, at) : undefined
      })
    }
  }

  private include(write: Write, at: Timestamp): Write {
    for (const op of opsDone(write.ops, write.phase)) this.changes.set(keyText(op.key), { at, op })
    if (write.idempotencyKey !== undefined) this.idempotencyKeys.add(write.idempotencyKey)
    return write
  }

  /** Whether the write is expected to be executed after all that is included. Notes any doubt. */
  private judge(command: WritesCommand, write: Write, at: Timestamp, stored?: StoredNumbers): boolean {
    if (!this.isFirstCopy(command, write)) return false
    const versions = write.checks.map(({ key }) => this.versionOf(key, stored))
    if (write.ranges.length > 0 || versions.includes(undefined) || this.needsDoubtful(write)) {
      for (const { key } of roughOps(write)) {
        // The map stays sorted by time.
        this.doubtful.delete(keyText(key))
        this.doubtful.set(keyText(key), at)
      }
    }
    return write.checks.every(({ at }, i) => (versions[i] ?? at) === at) && this.passes(write)
  }

  /**
   * Whether this is no repetition of an earlier write. Records its serial. A copy that comes after
   * its client has got the answer is below the floor.
   */
  private isFirstCopy({ session: id, floor }: WritesCommand, { serial }: Write): boolean {
    const session = this.sessions.get(id) ?? { serials: new Set(), floor }
    session.floor = Math.max(floor, session.floor)
    const isFirst = !session.serials.has(serial) && serial >= session.floor && this.machine.isNew(id, serial)
    session.serials.add(serial)
    this.sessions.set(id, session)
    return isFirst
  }

  private needsDoubtful(write: Write): boolean {
    return this.doubtful.size > 0 && neededBy(write).some(({ key }) => this.doubtful.has(keyText(key)))
  }

  /**
   * Whether a new write whose checks hold also passes its idempotency key and the prepared locks.
   */
  private passes(write: Write): boolean {
    const { machine } = this
    const { idempotencyKey, phase, additions } = write
    if (idempotencyKey !== undefined && (this.idempotencyKeys.has(idempotencyKey) || machine.usedAt(idempotencyKey)))
      return false
    const isDecision = phase?.type === 'decide' || (phase?.type === 'decideAtHome' && phase.commit?.held !== undefined)
    if (machine.prepared.size === 0 || isDecision) return true
    const numbers = (additions ?? []).map(({ key }): WriteOp => ({ type: 'delete', key }))
    return machine.prepared.refusal({ ...write, ops: [...numbers, ...write.ops] }) === undefined
  }

  /** Undefined if it is not in memory. */
  private versionOf(key: Uint8Array, stored: StoredNumbers | undefined): Timestamp | undefined {
    const text = keyText(key)
    const change = this.changes.get(text)
    if (change === undefined) return (this.peek(key) ?? stored?.get(text))?.at
    return change.op.type === 'put' ? change.at : absent.at
  }

  private peek(key: Uint8Array): Guess | undefined {
    try {
      return this.engine.peek(view => storedIn(view, key))?.value
    } catch {
      // Applying the write meets the same error, and reports it.
      return undefined
    }
  }
}

/** The keys on which the outcome of a write depends. */
const neededBy = ({ additions = [], checks }: Write): readonly { readonly key: Uint8Array }[] => [
  ...additions,
  ...checks,
]

function storedIn(view: View, key: Uint8Array): Guess {
  const row = view.find(key)
  if (row === undefined) return absent
  const { value, valueFrom, valueTo } = row
  return { at: timestampOf(value, valueFrom, valueTo), number: decodeInteger(value, valueFrom + headBytes, valueTo) }
}
