/** The rows of a staged import, and the gaps of a watermark. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeHead, decodePart, encodeHead, encodePart } from '../../src/kv/replacement/rows.ts'
import {
  afterDrafts,
  commonGaps,
  decodeGaps,
  hasPassed,
  mergedWatermark,
  type Watermark,
} from '../../src/kv/rows/serial-gaps.ts'

const key = Uint8Array.of(0x20, 1)
const head = {
  phase: 'clearing',
  id: 9,
  next: 0,
  parts: 3,
  bytes: 900,
  wallMs: 1e12,
  isWhole: true,
  spaces: [key],
} as const
const part = {
  space: key,
  ops: [
    { type: 'put', key, value: key },
    { type: 'delete', key },
  ],
} as const

const damaged = (bytes: Uint8Array) =>
  fc
    .tuple(fc.nat(bytes.length), fc.nat(4), fc.uint8Array())
    .map(([at, count, added]) => Uint8Array.from([...bytes].toSpliced(at, count, ...added)))

test.each([
  ['head', head, encodeHead(head), decodeHead],
  ['part', part, encodePart(part), decodePart],
])('a damaged %s is decoded or refused', async (_, value, bytes, decode) => {
  expect(decode(bytes)).toEqual(value)
  const check = (given: Uint8Array): void => {
    try {
      decode(given)
    } catch (error) {
      expect(error).toMatchObject({ code: expect.stringMatching(/^(CORRUPT|VERSION_MISMATCH)$/) })
    }
  }
  await fc.assert(fc.property(damaged(bytes), check), { numRuns: 2000 })
})

test('damaged gaps are in order, and take a commit', async () => {
  const check = (gaps: Uint8Array): void => {
    const bounds = decodeGaps(gaps).flat()
    expect(bounds).toEqual(bounds.toSorted((a, b) => a - b))
    expect(hasPassed(afterDrafts({ serial: 1e14, gaps }, 500), 500)).toBe(true)
  }
  await fc.assert(fc.property(damaged(afterDrafts(afterDrafts({ serial: 0 }, 900), 1e14).gaps), check), {
    numRuns: 2000,
  })
})

test('D26 no committed serial is in a gap, also after a merge', async () => {
  const serials = fc.array(fc.integer({ min: 1, max: 20_000 }), { maxLength: 80, size: 'max' })
  const after = (all: number[]) => all.reduce<Watermark>((mark, one) => afterDrafts(mark, one), { serial: 0 })
  const check = (ours: number[], theirs: number[]): void => {
    const merged = { serial: 20_000, gaps: commonGaps(after(ours).gaps, after(theirs).gaps) }
    const own = after(ours)
    expect(ours.filter(one => !hasPassed(own, one))).toEqual([])
    for (const both of [merged, mergedWatermark(own, after(theirs))])
      expect([...ours, ...theirs].filter(one => !hasPassed(both, one))).toEqual([])
  }
  await fc.assert(fc.property(serials, serials, check))
})
