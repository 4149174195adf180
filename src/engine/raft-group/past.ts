/**
 * Time travel: reads the state as it was at an earlier version, and lists the versions of one key.
 * The tree has the newest version of each key, and the engine keeps the superseded ones apart
 * (`storage/mvcc/`). This file merges the two.
 *
 * A version is visible from its own timestamp until that of the commit that superseded it. For a
 * key that was put at 3, put at 7, deleted at 9, and put at 12:
 *
 *   superseded   [3, 7)  [7, 9)           in the tree   [12, ...)
 *
 * A read at some timestamp takes the version in the tree, unless that is newer. Otherwise it takes
 * the first version that was superseded after the timestamp, if that one had begun by then. So a
 * read at 8 finds [7, 9), and a read at 10 finds nothing.
 */
import * as advice from '../../base/advice.ts'
import { compareParts, copyBytes } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { type Timestamp, timestamp } from '../../base/ids.ts'
import { firstKey, type PastVersion, type PastVersions, type Row, type View, type Visit } from '../storage/engine.ts'
import { headBytes, timestampOf, versionOf } from './versioned.ts'

const rowOf = (key: Uint8Array, value: Uint8Array): Row => ({
  key,
  keyBytes: key.length,
  value,
  valueFrom: 0,
  valueTo: value.length,
})

const beganAt = ({ value, valueFrom, valueTo }: Row): Timestamp => timestampOf(value, valueFrom, valueTo)

/** @throws HarmonyError VALIDATION: there is no history. */
function pastOf({ past }: View): PastVersions {
  if (past !== undefined) return past
  throw new HarmonyError('VALIDATION', `this database keeps no past versions: ${advice.keepHistory}`)
}

/** For the limit on one scan, this many rows of the tree count as one page read. */
const rowsOfPage = 32

/** The state as it was after the commit `at`. For one operation of the engine. */
export class ViewAt implements View {
  /**
   * The last scan has read enough for one operation, and stopped after this key. The past does not
   * change, so another operation can go on from there.
   */
  stoppedAfter: Uint8Array | undefined
  private readonly view: View
  private readonly older: PastVersions
  private readonly at: Timestamp

  /**
   * The caller knows that all commits up to `at` are applied.
   * @throws HarmonyError SNAPSHOT_TOO_OLD, VALIDATION
   */
  constructor(view: View, at: Timestamp) {
    this.view = view
    this.older = pastOf(view)
    this.at = at
    const { from } = this.older
    if (at >= from) return
    const message = `the state at version ${versionOf(at)} is no longer kept here: the oldest one is ${versionOf(timestamp(from))}; read that one, or open the database with more history.bytes`
    throw new HarmonyError('SNAPSHOT_TOO_OLD', message)
  }

  find(key: Uint8Array): Row | undefined {
    const { at } = this
    const row = this.view.find(key)
    if (row !== undefined && beganAt(row) <= at) return row
    const version = this.older.after(key, at)
    return version !== undefined && timestampOf(version.value) <= at ? rowOf(key, version.value) : undefined
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const row = this.find(key)
    return row && copyBytes(row.value, row.valueFrom, row.valueTo)
  }

  scan(from: Uint8Array | undefined, to: Uint8Array | undefined, reverse: boolean, visit: Visit): void {
    const { at, older } = this
    const pagesMax = older.pagesRead + older.pagesAtOnce
    let rows = 0
    let goesOn = true
    const superseded = older.allAfter(from ?? firstKey, to, reverse, at)
    let next = superseded.next()
    this.stoppedAfter = undefined
    const stopAfter = (key: Uint8Array): void => {
      if (older.pagesRead + rows / rowsOfPage < pagesMax) return
      this.stoppedAfter = key
      goesOn = false
    }
    const visitNext = ({ key, value }: PastVersion): void => {
      if (timestampOf(value) <= at) goesOn = visit(rowOf(key, value))
      if (goesOn) stopAfter(key)
      if (goesOn) next = superseded.next()
    }
    this.view.scan(from, to, reverse, row => {
      rows++
      while (next !== undefined) {
        const order = compareParts(next.key, 0, next.key.length, row.key, 0, row.keyBytes)
        if (order !== 0 && order > 0 !== reverse) break
        visitNext(next)
        // The version in the tree is newer than this one.
        if (!goesOn || order === 0) return goesOn
      }
      if (beganAt(row) <= at) goesOn = visit(row)
      if (goesOn && rows % rowsOfPage === 0) stopAfter(copyBytes(row.key, 0, row.keyBytes))
      return goesOn
    })
    while (goesOn && next !== undefined) visitNext(next)
  }
}

/** One change of a key: `value` as in `Row`; without bytes for a deletion. */
export type VisitVersion = (at: Timestamp, value: Uint8Array, valueFrom: number, valueTo: number) => boolean

const noBytes = new Uint8Array(0)

/**
 * Visits the changes of a key, the newest first, until `visit` returns false.
 * @param before Only changes that are older than this one; undefined: all.
 * @throws HarmonyError VALIDATION
 */
export function versionsOf(view: View, key: Uint8Array, before: Timestamp | undefined, visit: VisitVersion): void {
  const past = pastOf(view)
  /** When the version after the next one began. */
  let next = before ?? Number.MAX_SAFE_INTEGER
  if (before === undefined) {
    const row = view.find(key)
    if (row !== undefined) {
      const began = beganAt(row)
      if (!visit(began, row.value, row.valueFrom + headBytes, row.valueTo)) return
      next = began
    }
  }
  past.of(key, next, ({ value, end }) => {
    const began = timestampOf(value)
    // A commit that wrote the key twice: the first value was never visible.
    if (began === end) return true
    if (end < next && !visit(timestamp(end), noBytes, 0, 0)) return false
    next = began
    return visit(began, value, headBytes, value.length)
  })
}
