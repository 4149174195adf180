import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { ByteWriter } from '../../../../src/base/byte-codec.ts'
import { giveBackCopy, giveBackMemory, lendCopy, takeMemory } from '../../../../src/base/spare-memory.ts'

const sizeMin = 1 << 17
const keptBytesMax = 12 << 20

/** Takes all that are kept, also by earlier tests of this process, and some new ones. */
const takeAll = () => Array.from({ length: keptBytesMax / sizeMin }, () => takeMemory(1))

describe('large buffers that are used again', () => {
  it('a buffer that was given back is taken again, by whoever needs no more', () => {
    takeAll()
    const buffer = takeMemory(300_000)
    giveBackMemory(buffer)
    expect(takeMemory(200_000) === buffer).toBe(true)
    expect(takeMemory(200_000) === buffer).toBe(false)
  })

  it('hands out only buffers that can be viewed as words', () => {
    takeAll()
    giveBackMemory(new Uint8Array(sizeMin + 1))
    expect(new Int32Array(takeMemory(1).buffer).length).toBe(sizeMin / 4)
  })

  it('keeps a limited amount, and neither parts of buffers nor very large ones', () => {
    takeAll()
    const sizes = [1, 2, 4, 4, 8, 8, 8, 100].map(mebibytes => mebibytes << 20)
    for (const buffer of sizes.map(size => new Uint8Array(size))) giveBackMemory(buffer)
    const part = new Uint8Array(2 << 20).subarray(0, 1 << 20)
    giveBackMemory(part)
    const kept = takeAll().filter(({ length }) => length > sizeMin)
    expect(kept.length).toBeGreaterThan(0)
    expect(kept.reduce((sum, { length }) => sum + length, 0)).toBeLessThanOrEqual(keptBytesMax)
    expect(kept.some(({ buffer }) => buffer === part.buffer)).toBe(false)
  })

  it('results of writers stay as they are while other writers use the memory', async () => {
    const length = fc.constantFrom<number>(10, 1000, 3000, 70_000, 200_000, 600_000)
    const step = fc.record({
      writer: fc.nat(2),
      parts: fc.array(length, { minLength: 1, maxLength: 3 }),
      piece: fc.boolean(),
    })
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), steps => {
        const writers = [new ByteWriter(), new ByteWriter(), new ByteWriter()]
        const results = steps.map(({ writer: number, parts, piece }, i) => {
          const writer = writers[number]!
          for (const part of parts) writer.raw(new Uint8Array(part).fill(i + 1))
          return piece ? writer.finishPiece() : writer.finish()
        })
        for (const [i, result] of results.entries()) {
          expect(result.length).toBe(steps[i]!.parts.reduce((sum, part) => sum + part))
          expect(result.every(byte => byte === i + 1)).toBe(true)
        }
      }),
      { numRuns: 30 },
    )
  })
})

describe('copies in memory that is used again', () => {
  it('keep their content until they are given back, in any order', async () => {
    const step = fc.record({
      length: fc.nat({ max: 400_000 }),
      gives: fc.boolean(),
      which: fc.nat(),
      drops: fc.boolean(),
    })
    const lent: { readonly copy: Uint8Array; readonly mark: number }[] = []
    const isWhole = ({ copy, mark }: (typeof lent)[number]): boolean => copy.every(byte => byte === mark)
    let mark = 0
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), steps => {
        for (const { length, gives, which, drops } of steps) {
          mark = (mark + 1) % 256
          const copy = lendCopy(new Uint8Array(length + 1).fill(mark))
          if (!drops) lent.push({ copy, mark })
          if (!gives || lent.length === 0) continue
          const [given] = lent.splice(which % lent.length, 1)
          expect(isWhole(given!)).toBe(true)
          giveBackCopy(given!.copy)
        }
        expect(lent.filter(one => !isWhole(one))).toEqual([])
        for (const { copy } of lent.splice(0)) giveBackCopy(copy)
      }),
      { numRuns: 30 },
    )
  })

  it('share few buffers if each is given back; other arrays are ignored', () => {
    const buffers = new Set<ArrayBufferLike>()
    for (let i = 0; i < 200; i++) {
      giveBackCopy(new Uint8Array(10_000))
      const copy = lendCopy(new Uint8Array(10_000))
      buffers.add(copy.buffer)
      giveBackCopy(copy)
    }
    expect(buffers.size).toBeLessThan(3)
  })
})
