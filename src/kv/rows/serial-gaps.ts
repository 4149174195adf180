/**
 * Lets drafts (queued offline writes) run at most once, even if a device was cloned.
 *
 * A device numbers the drafts in its outbox, and the database stores the highest serial number that
 * has committed: the watermark. Normally a draft at or below it has already run. But two copies of
 * a device share one outbox id, and so one watermark. Each opening of the outbox therefore begins
 * with a jump in the serials (D15), and the database also records the skipped ranges, the gaps.
 *
 * For example, the watermark is 10, and one copy commits draft 5000. That leaves a gap from 11 to
 * 4936 (see `gapMargin`). The other copy's draft 2000 lies in it, and so may still run.
 *
 * D26  A draft below the watermark runs only in a recorded gap, and its commit removes it from the
 *       gap. A lost or forgotten gap can therefore refuse a draft, but never repeat one.
 *
 *   gaps  { varint distance from the end of the gap before | varint length - 1 }
 *
 * Two copies that count on from the same serial, because their clocks are behind it, still refuse
 * each other's drafts. One copy also acknowledges the outcomes of the other, so a lost answer can
 * end as COMMIT_UNKNOWN.
 */

import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { systemRows } from '../../engine/raft-group/system-rows.ts'

type Gap = readonly [first: number, last: number]

export interface Watermark {
  /** The greatest serial that was committed; 0 if none was. */
  readonly serial: number
  /** Encoded. Undefined: none are known. */
  readonly gaps?: Uint8Array | undefined
}

/** Gaps are stored with each commit, even in a full room. Beyond this, the oldest are dropped. */
const gapsMax = 32
/**
 * Serials this close below a committed one are no gap. They belong to the same opening of the
 * outbox, and their drafts were refused or left out.
 */
export const gapMargin = 64

/** Never throws: damaged bytes decode to no gaps. */
export function decodeGaps(bytes: unknown): readonly Gap[] {
  if (!(bytes instanceof Uint8Array)) return []
  const reader = new ByteReader(bytes)
  const gaps: Gap[] = []
  let last = 0
  while (reader.remaining > 0 && !reader.failed && gaps.length < gapsMax) {
    const first = last + reader.varint()
    last = first + reader.varint()
    gaps.push([first, last])
  }
  return reader.done() && Number.isSafeInteger(last) ? gaps : []
}

function encodeGaps(gaps: readonly Gap[]): Uint8Array {
  const writer = new ByteWriter(64)
  let before = 0
  for (const [first, last] of gaps.filter(([first, last]) => first <= last).slice(-gapsMax)) {
    writer.varint(first - before).varint(last - first)
    before = last
  }
  return writer.finish()
}

/** Whether a draft with this serial may have run. */
export const hasPassed = (watermark: Watermark, serial: number): boolean =>
  serial <= watermark.serial && !decodeGaps(watermark.gaps).some(([first, last]) => first <= serial && serial <= last)

/** The watermark once the drafts from `first` to `last` are decided. */
export function afterDrafts(
  { serial, gaps }: Watermark,
  first: number,
  last = first,
): Watermark & { readonly gaps: Uint8Array } {
  const open: Gap[] = [...decodeGaps(gaps).filter(([, to]) => to <= serial), [serial + 1, last]]
  const rest = open.flatMap(([from, to]): Gap[] =>
    to < first || from > last
      ? [[from, to]]
      : [
          [from, first - gapMargin],
          [last + 1, to],
        ],
  )
  return { serial: Math.max(serial, last), gaps: encodeGaps(rest) }
}

/** For a merge: the gaps that both histories have, whose drafts neither has run. */
export function commonGaps(ours: unknown, theirs: unknown): Uint8Array {
  const others = decodeGaps(theirs)
  return encodeGaps(decodeGaps(ours).flatMap(([a, b]) => others.map(([c, d]): Gap => [Math.max(a, c), Math.min(b, d)])))
}

/** The watermark that has passed every serial that either history has passed. */
export function mergedWatermark(ours: Watermark, theirs: Watermark): Watermark & { readonly gaps: Uint8Array } {
  const serial = Math.max(ours.serial, theirs.serial)
  const open = (one: Watermark): Uint8Array => encodeGaps([...decodeGaps(one.gaps), [one.serial + 1, serial]])
  return { serial, gaps: commonGaps(open(ours), open(theirs)) }
}

/** A peer has the gaps under the key of the watermark, followed by this byte. */
export const gapsSuffix = 2
export const isGapsRow = (key: Uint8Array): boolean =>
  key.length === 20 && systemRows.draftWatermarks.from.every((byte, i) => key[i] === byte) && key[19] === gapsSuffix
