/**
 * Makes the writes of a room's users take turns if they read and change the same keys. Of n such
 * writes at once, one would commit and all others would run again, so the rules would run about n²
 * / 2 times.
 *
 * Turns only save work. Each commit is still validated, and neither other hosts nor the app know
 * them. So a write that is slow in its turn is no longer waited for.
 */

import { prefixBytes } from '../../../app/collections/format/layout.ts'
import { assert } from '../../../base/assert.ts'
import { keyText } from '../../../base/key-map.ts'
import { endsWithin } from '../../../kv/clocks/pause.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import type { Clock } from '../../../platform.ts'
import { isRow } from '../protocol/rows.ts'

const turnMsMax = 1_000

/** What a write needs: the text of each key or collection prefix, and whether exclusively. */
type Footprint = ReadonlyMap<string, boolean>

export interface Turn {
  readonly footprint: Footprint
  /** Resolves when the turn begins. Undefined if it began at once. */
  readonly due: Promise<unknown> | undefined
  /** Resolves when the turn has ended, or has lasted too long. */
  passed(): Promise<unknown>
  end(): void
}

/**
 * The keys that a transaction has both read and written. Blind writes never conflict.
 * @param scanned The prefix of a collection in which any other write may cause a conflict.
 */
export function footprintOf({ reads, writes }: CoreTransaction, scanned?: Uint8Array): Footprint {
  const footprint = new Map<string, boolean>()
  for (const key of reads.keys) {
    if (writes.get(key) === undefined) continue
    if (isRow(key)) footprint.set(keyText(key.subarray(0, prefixBytes)), false)
    footprint.set(keyText(key), true)
  }
  return scanned === undefined ? footprint : footprint.set(keyText(scanned), true)
}

export class WriteTurns {
  private readonly clock: Pick<Clock, 'after'>
  /** The turns that have not ended, by what they need. */
  private readonly lines = new Map<string, Set<Turn>>()

  constructor(clock: Pick<Clock, 'after'>) {
    this.clock = clock
  }

  /**
   * The new turn begins after all earlier ones that it conflicts with, so turns never deadlock.
   * @param limitMs How long later ones wait for it.
   */
  take(footprint: Footprint, limitMs = turnMsMax): Turn {
    const { lines, clock } = this
    const before = new Set<Turn>()
    for (const [name, isSole] of footprint)
      for (const other of lines.get(name) ?? []) if (isSole || other.footprint.get(name)) before.add(other)
    const due = before.size === 0 ? undefined : Promise.all(Array.from(before, other => other.passed()))
    let onEnd!: () => void
    const ended = new Promise<void>(resolve => {
      onEnd = resolve
    })
    let passed: Promise<unknown> | undefined
    const turn: Turn = {
      footprint,
      due,
      passed: () => (passed ??= Promise.resolve(due).then(() => endsWithin(clock, limitMs, ended))),
      end() {
        for (const name of footprint.keys()) {
          const line = lines.get(name)
          assert(line?.delete(turn) === true, 'a turn ends once')
          if (line.size === 0) lines.delete(name)
        }
        onEnd()
      },
    }
    for (const name of footprint.keys()) lines.set(name, (lines.get(name) ?? new Set<Turn>()).add(turn))
    return turn
  }
}
