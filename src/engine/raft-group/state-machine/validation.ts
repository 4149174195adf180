/**
 * Isolation of transactions, by optimistic concurrency control. A transaction runs at its client,
 * and buffers its writes. Within one space, its commit is one write in the Raft log, which has all
 * of its changes, and *checks* that name what it has read. When a replica applies that entry, it
 * runs the checks here. If one fails, the transaction is aborted by a conflict, and changes
 * nothing. So a commit is atomic because it is in one entry, durable because a majority has logged
 * it, and isolated by the checks.
 *
 * Every value carries its version, the timestamp of the commit that wrote it. There are two checks:
 *
 * - A key still has the version that was read, or is still absent (version 0).
 * - A range has no key that is newer than the state that was read, and still has the same number of
 *   keys. That finds phantoms: an inserted key is newer, and a deleted one changes the count.
 *
 * The isolation levels differ in the checks that the client sends
 * (`kv/database/transaction/transaction-reads.ts`). Apart from explicit conditions and locks:
 *
 *   serializable     every key and range that the transaction has read
 *   snapshot         only the keys that it writes: the first committer wins
 *   read-committed   none
 *
 * For example, x and y are at version 5. T1 and T2 both read both keys. T1 writes x, T2 writes y:
 *
 *                    serializable                      snapshot
 *   T1, timestamp 6  x at 5? y at 5? commits           x at 5? commits
 *   T2, timestamp 7  x at 5? no, at 6: conflict        y at 5? commits, which is write skew
 *
 * This is backward validation (Kung and Robinson, "On optimistic methods for concurrency control",
 * 1981), by versions instead of other transactions' write sets, so that no write sets have to be
 * kept. See docs/internals/raft.md#validation.
 *
 * Keys are looked up a few at a time, so that a small cache suffices. The state does not change in
 * between, because entries are applied one step at a time, and the installation of a snapshot waits
 * for that. `validate` serves a write with ranges. For other writes, `lookUp` fetches the versions
 * of a whole batch first, and `ChecksInOrder` adds what earlier writes of the batch have changed.
 */
import { equalBytes, keySuccessor } from '../../../base/bytes.ts'
import { type Timestamp, timestamp } from '../../../base/ids.ts'
import { KeyMap } from '../../../base/key-map.ts'
import { repeat } from '../../../base/repeat.ts'
import type { Completion } from '../../../platform.ts'
import type { EngineSnapshot, GroupEngine, View } from '../../storage/engine.ts'
import { timestampOf } from '../versioned.ts'
import type { RangeCheck, Write, WriteCheck, WriteOp } from './command.ts'
import type { Outcome } from './sessions.ts'

type Conflict = Extract<Outcome, { type: 'conflict' }>

const checksAtOnce = 16
const rowsAtOnce = 64

/** Checks of writes that are executed in order and take effect together. */
export class ChecksInOrder {
  private readonly found: readonly Timestamp[]
  private next = 0
  private readonly written = new KeyMap<Timestamp>()

  /**
   * @param found The timestamp that each check of each write found, in order, before the first
   *   write.
   */
  constructor(found: readonly Timestamp[]) {
    this.found = found
  }

  /**
   * The first check of the next write that fails, if any. Must be called for each write in order,
   * also for one that will not be executed.
   */
  failed({ checks }: Write): Conflict | undefined {
    const from = this.next
    this.next += checks.length
    for (let i = 0; i < checks.length; i++) {
      const { key, at } = checks[i]!
      const written = this.written.get(key)
      const found = written ?? this.found[from + i]!
      if (found !== at) return { type: 'conflict', check: i, found }
    }
    return undefined
  }

  /** Records the changes of an executed write, so that the checks of later writes see them. */
  wrote(ops: readonly WriteOp[], at: Timestamp): void {
    // No more checks follow.
    if (this.next === this.found.length) return
    for (const { type, key } of ops) this.written.set(key, type === 'put' ? at : absent)
  }
}

const absent = timestamp(0)

/** The timestamp of each key, 0 if it is absent. The state must not change until this is done. */
export function lookUp(
  engine: GroupEngine,
  checks: readonly WriteCheck[],
  done: Completion<readonly Timestamp[]>,
): void {
  const found: Timestamp[] = []
  // Most transactions check that the mark of an import is absent. The hash index knows no absent
  // key, so each of them would descend the tree for it.
  const known: Uint8Array[] = []
  repeat(again => {
    const from = found.length
    if (from === checks.length) return done({ ok: true, value: found })
    engine.read(
      view => {
        const some: Timestamp[] = []
        const to = Math.min(checks.length, from + checksAtOnce)
        for (let i = from; i < to; i++) {
          const { key } = checks[i]!
          const isKnown = known.some(one => equalBytes(key, one))
          const at = isKnown ? absent : foundAt(view, key)
          // The first absent key and the latest, because rows of idempotency keys come in between.
          if (at === absent && !isKnown) known[Math.min(1, known.length)] = key
          some.push(at)
        }
        return some
      },
      read => {
        if (!read.ok) return done(read)
        for (const at of read.value) found.push(at)
        again()
      },
    )
  })
}

/**
 * Validates the keys and ranges of one write. Completes with the first conflict, or undefined if
 * all checks hold. Fails with SNAPSHOT_TOO_OLD if the state was replaced meanwhile.
 */
export function validate(
  engine: Pick<GroupEngine, 'snapshot'>,
  command: Pick<Write, 'checks' | 'ranges'>,
  done: Completion<Conflict | undefined>,
): void {
  engine.snapshot(taken => {
    if (!taken.ok) return done(taken)
    const validation = new Validation(taken.value, command, done)
    repeat(again => validation.step(again))
  })
}

class Validation {
  private readonly snapshot: EngineSnapshot
  private readonly command: Pick<Write, 'checks' | 'ranges'>
  private readonly done: Completion<Conflict | undefined>
  private check = 0
  private range = 0
  /** In the current range: number of keys seen, and where to continue. */
  private seen = 0
  private from: Uint8Array | undefined

  constructor(
    snapshot: EngineSnapshot,
    command: Pick<Write, 'checks' | 'ranges'>,
    done: Completion<Conflict | undefined>,
  ) {
    this.snapshot = snapshot
    this.command = command
    this.done = done
    this.from = command.ranges[0]?.from
  }

  /** Calls `again` unless the validation has ended. */
  step(again: () => void): void {
    const { checks, ranges } = this.command
    if (this.check < checks.length) {
      const to = Math.min(checks.length, this.check + checksAtOnce)
      this.read(
        view => firstFailed(view, checks, this.check, to),
        conflict => {
          if (conflict !== undefined) return this.end(conflict)
          this.check = to
          again()
        },
      )
      return
    }
    const range = ranges[this.range]
    if (range === undefined) return this.end(undefined)
    this.read(
      view => rowsOf(view, range, this.from),
      ({ rows, newer, last }) => {
        this.seen += rows
        const over = rows < rowsAtOnce
        if (newer > 0 || (over && this.seen !== range.count)) {
          return this.end({ type: 'conflict', check: checks.length + this.range, found: timestamp(newer) })
        }
        if (over) {
          this.range++
          this.seen = 0
          this.from = ranges[this.range]?.from
        } else this.from = keySuccessor(last)
        again()
      },
    )
  }

  private read<T>(operation: (view: View) => T, then: (result: T) => void): void {
    this.snapshot.read(operation, result => {
      if (result.ok) return then(result.value)
      this.snapshot.release()
      this.done(result)
    })
  }

  private end(conflict: Conflict | undefined): void {
    this.snapshot.release()
    this.done({ ok: true, value: conflict })
  }
}

function firstFailed(view: View, checks: readonly WriteCheck[], from: number, to: number): Conflict | undefined {
  for (let i = from; i < to; i++) {
    const { key, at } = checks[i]!
    const found = foundAt(view, key)
    if (found !== at) return { type: 'conflict', check: i, found }
  }
  return undefined
}

function foundAt(view: View, key: Uint8Array): Timestamp {
  const row = view.find(key)
  return row === undefined ? absent : timestampOf(row.value, row.valueFrom, row.valueTo)
}

interface Rows {
  readonly rows: number
  /** Timestamp of a key that is newer than allowed; 0 if there is none. */
  readonly newer: number
  readonly last: Uint8Array
}

function rowsOf(view: View, { to, at }: RangeCheck, from: Uint8Array | undefined): Rows {
  let rows = 0
  let newer = 0
  let last = new Uint8Array(0)
  view.scan(from, to, false, ({ key, keyBytes, value, valueFrom, valueTo }) => {
    rows++
    const found = timestampOf(value, valueFrom, valueTo)
    if (found > at) newer = found
    if (rows === rowsAtOnce) last = key.slice(0, keyBytes)
    return newer === 0 && rows < rowsAtOnce
  })
  return { rows, newer, last }
}
