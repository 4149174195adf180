import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { crc32c } from '../../../src/base/checksum.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { clusterId, lsn, peerId } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/random.ts'
import {
  decodeSuperblock,
  encodeSuperblock,
  type OpenedSuperblock,
  openSuperblock,
  type SuperblockFields,
} from '../../../src/engine/storage/page-file/superblock.ts'
import { FakePages } from './fake-pages.ts'
import { TestPages } from './store-kit.ts'

function open(pages: FakePages): OpenedSuperblock | HarmonyError {
  let outcome: OpenedSuperblock | HarmonyError | undefined
  openSuperblock(pages, undefined, result => {
    outcome = result.ok ? result.value : result.error
  })
  pages.settle()
  if (outcome === undefined) throw new Error('open did not complete')
  return outcome
}

function mustOpen(pages: FakePages): OpenedSuperblock {
  const outcome = open(pages)
  if (outcome instanceof HarmonyError) throw outcome
  return outcome
}

function fields(n: number, clean = false): SuperblockFields {
  const identitySeed = new Uint8Array(32).fill(n)
  return { identitySeed, peerId: peerId(n.toString(16).padStart(32, '0')), durableLsn: lsn(n * 1000), clean }
}

function write(pages: FakePages, n: number, clean = false): void {
  const { store } = mustOpen(pages)
  let done = false
  store.write(fields(n, clean), error => {
    expect(error).toBeUndefined()
    done = true
  })
  pages.settle()
  expect(done).toBe(true)
}

const code = (outcome: OpenedSuperblock | HarmonyError): string | undefined =>
  outcome instanceof HarmonyError ? outcome.code : undefined

describe('superblock', () => {
  it('has format 3, which earlier versions read, until other groups are admitted, and format 4 for good', () => {
    const pages = new FakePages()
    const formats = (): number[] => [8, 4096 + 8].map(at => pages.durable[at] ?? 0)
    write(pages, 1)
    write(pages, 2)
    expect(formats()).toEqual([3, 3])
    const { store } = mustOpen(pages)
    const heard: unknown[] = []
    store.admitGroups(error => heard.push(error))
    store.admitGroups(error => heard.push(error))
    expect(formats()).toEqual([3, 3])
    pages.settle()
    expect(heard).toEqual([undefined, undefined])
    expect(formats()).toContain(4)
    expect(mustOpen(pages).current).toMatchObject({ ...fields(2), hasGroups: true })
    write(pages, 3)
    write(pages, 4)
    expect(formats()).toEqual([4, 4])
  })

  it('a new file has none; reopening finds the last one written, with the original page size', () => {
    const pages = new FakePages()
    expect(mustOpen(pages).current).toBeUndefined()
    for (let n = 1; n <= 5; n++) {
      write(pages, n, n % 2 === 0)
      const reopened = new FakePages(pages.durable, { pageBytesPreferred: 16384 })
      expect(mustOpen(reopened).current).toEqual({
        ...fields(n, n % 2 === 0),
        epoch: n,
        pageBytes: 8192,
        sectorBytes: 512,
      })
    }
  })

  it('the shared cluster stays recorded until another one is written, also across checkpoints', () => {
    const pages = new FakePages()
    const sharedWith = clusterId('c'.repeat(32))
    const { store } = mustOpen(pages)
    store.write({ ...fields(1), sharedWith }, () => {})
    expect(store.sharedWith).toBe(sharedWith)
    store.writeRoot({ checkpoint: 1, sector: 20, sectors: 2, crc: 7 }, () => {})
    pages.settle()
    expect(mustOpen(new FakePages(pages.durable)).current).toMatchObject({ sharedWith, root: { checkpoint: 1 } })
    store.write(fields(2), () => {})
    expect(store.sharedWith).toBeUndefined()
    pages.settle()
    expect(mustOpen(new FakePages(pages.durable)).current?.sharedWith).toBeUndefined()
  })

  it('a store that counts as new still does after later openings and writes', () => {
    const pages = new FakePages()
    write(pages, 1)
    const { store } = mustOpen(pages)
    expect(store.countsAsNew).toBe(false)
    store.countsAsNew = true
    store.rewrite(() => {})
    pages.settle()
    write(pages, 2)
    expect(mustOpen(new FakePages(pages.durable)).store.countsAsNew).toBe(true)
  })

  it('the home stays recorded until another one is written, also if everything else changes', () => {
    const pages = new FakePages()
    write(pages, 1)
    const { store } = mustOpen(pages)
    expect(store.home).toBe(0)
    store.writeHome(0xffff_fffe, () => {})
    store.write(fields(2, true), () => {})
    store.writeRoot({ checkpoint: 1, sector: 20, sectors: 2, crc: 7 }, () => {})
    expect(store.home).toBe(0xffff_fffe)
    pages.settle()
    const reopened = mustOpen(new FakePages(pages.durable))
    expect(reopened.current).toMatchObject({ home: 0xffff_fffe, durableLsn: 2000, root: { checkpoint: 1 } })
    expect(reopened.store.home).toBe(0xffff_fffe)
  })

  it('sectors may be larger than the stride', () => {
    const pages = new FakePages(undefined, { sectorBytes: 16384 })
    for (let n = 1; n <= 3; n++) write(pages, n)
    expect(mustOpen(new FakePages(pages.durable, { sectorBytes: 16384 })).current).toMatchObject({ epoch: 3 })
    expect(pages.durable.length).toBe(2 * 16384)
  })

  it('a crash at any moment of a write leaves the old block or the new one', async () => {
    await fc.assert(
      fc.property(fc.nat(), seed => {
        const random = seededRandom(seed)
        let pages = new FakePages()
        let durable = 0
        for (let n = 1; n <= 8; n++) {
          const { current, store } = mustOpen(pages)
          const found = current === undefined ? 0 : current.durableLsn / 1000
          expect([durable, n - 1]).toContain(found)
          expect(found).toBeGreaterThanOrEqual(durable)
          durable = found
          store.write(fields(n), error => {
            if (error === undefined) durable = n
          })
          pages.settle(random.below(3))
          if (random.chance(0.7)) pages = pages.crash(random)
          else {
            // The process died, and its writes are in the system's cache.
            pages = pages.forked()
          }
        }
      }),
      { numRuns: 300 },
    )
  })

  it('waiting writes are merged, the newest counts, and all complete in order', () => {
    const pages = new FakePages()
    const { store } = mustOpen(pages)
    const syncs = pages.syncs
    const order: number[] = []
    for (let n = 1; n <= 5; n++) store.write(fields(n), error => order.push(error === undefined ? n : -n))
    pages.settle()
    expect(order).toEqual([1, 2, 3, 4, 5])
    expect(pages.syncs - syncs).toBe(2)
    expect(store.current).toMatchObject({ durableLsn: 5000, epoch: 2 })
  })

  it('pitfall 18: after a failed sync every write fails, and the old block stays the current one', () => {
    const pages = new FakePages()
    write(pages, 1)
    const { store } = mustOpen(pages)
    pages.failSync = pages.syncs + 1
    const codes: (string | undefined)[] = []
    for (let n = 2; n <= 3; n++) store.write(fields(n), error => codes.push(error?.code))
    pages.settle()
    store.write(fields(4), error => codes.push(error?.code))
    pages.settle()
    expect(codes).toEqual(['STORAGE_LOST', 'STORAGE_LOST', 'STORAGE_LOST'])
    expect(store.current).toMatchObject({ epoch: 1 })
    expect(mustOpen(new FakePages(pages.durable)).current).toMatchObject({ epoch: 1 })
  })

  it('pitfall 18: a block that is read after a failed sync is durable once the file is open', () => {
    const failure = new HarmonyError('STORAGE_LOST', 'the disk is gone')
    const openedAt = (pages: TestPages): OpenedSuperblock => {
      let outcome: OpenedSuperblock | undefined
      openSuperblock(pages, undefined, result => {
        if (result.ok) outcome = result.value
      })
      if (outcome === undefined) throw new Error('it does not open')
      return outcome
    }
    let found = 0
    for (let seed = 0; seed < 20; seed++) {
      const pages = new TestPages()
      pages.random = seededRandom(`failed sync ${seed}`)
      for (const n of [1, 2]) openedAt(pages).store.write(fields(n), error => expect(error).toBeUndefined())
      const { store } = openedAt(pages)
      pages.failSync = failure
      store.write(fields(3), error => expect(error).toBe(failure))
      const reopened = new TestPages({}, pages.stored)
      const { current } = openedAt(reopened)
      if (current?.durableLsn === 3000) found++
      expect(openedAt(reopened.crashed(seededRandom(`crash ${seed}`))).current).toEqual(current)
    }
    expect(found).toBeGreaterThan(0)
  })

  it('pitfall 44: a flipped bit in one of two blocks loses only that one, and the flag "closed in order"', () => {
    const pages = new FakePages()
    for (let n = 1; n <= 2; n++) write(pages, n, true)
    for (let at = 0; at < 8192; at++) {
      const bytes = pages.durable.slice()
      const inBlock = at % 4096 < 256
      bytes[at]! ^= 1 << (at % 8)
      const { current } = mustOpen(new FakePages(bytes))
      // Epoch 1 is in the first place, epoch 2 in the second.
      const epoch = inBlock && at >= 4096 ? 1 : 2
      expect(current, `byte ${at}`).toMatchObject({ epoch, durableLsn: epoch * 1000, clean: !inBlock })
    }
  })

  it('pitfall 44: a flipped bit in the only block is CORRUPT', () => {
    const pages = new FakePages()
    write(pages, 1)
    for (let at = 0; at < 256; at++) {
      const bytes = pages.durable.slice()
      bytes[at]! ^= 0x10
      expect(code(open(new FakePages(bytes))), `byte ${at}`).toBe('CORRUPT')
    }
  })

  it('pitfall 44: a truncated file yields the newest intact block, CORRUPT, or a new file', () => {
    const pages = new FakePages()
    for (let n = 1; n <= 2; n++) write(pages, n)
    const whole = pages.durable
    for (let length = 0; length <= whole.length; length++) {
      const outcome = open(new FakePages(whole.slice(0, length)))
      // The last bytes of a block are zeros, and missing bytes read as zeros.
      if (length === 0) expect(outcome).toMatchObject({ current: undefined })
      else if (length < 110) expect(['CORRUPT', 1], `length ${length}`).toContain(code(outcome) ?? mustEpoch(outcome))
      else if (length <= 4096) expect(mustEpoch(outcome), `length ${length}`).toBe(1)
      else expect([1, 2], `length ${length}`).toContain(mustEpoch(outcome))
    }
    expect(mustEpoch(open(new FakePages(whole)))).toBe(2)
  })

  it('a foreign file is CORRUPT, and so are data after empty superblocks', () => {
    const foreign = new Uint8Array(20_000).fill(0x20)
    const outcome = open(new FakePages(foreign))
    expect(outcome).toMatchObject({ code: 'CORRUPT' })
    expect((outcome as HarmonyError).message).toContain('not a HarmonyDB file')
    const headless = new Uint8Array(20_480)
    headless[16_000] = 1
    expect(code(open(new FakePages(headless)))).toBe('CORRUPT')
    expect(mustOpen(new FakePages(new Uint8Array(8192))).current).toBeUndefined()
  })

  it('a newer format is VERSION_MISMATCH, even beside an older block', () => {
    const pages = new FakePages()
    for (let n = 1; n <= 2; n++) write(pages, n)
    const bytes = pages.durable.slice()
    const block = bytes.subarray(4096, 4096 + 256)
    block[8] = 6
    block.fill(0, 12, 16)
    new DataView(bytes.buffer).setUint32(4096 + 12, crc32c(block), true)
    expect(code(open(new FakePages(bytes)))).toBe('VERSION_MISMATCH')
  })

  it('decoding is total, and the inverse of encoding', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 600 }), bytes => {
        expect(['empty', 'foreign', 'damaged', 'newer', 'valid']).toContain(decodeSuperblock(bytes).state)
      }),
    )
    const block = { ...fields(7, true), epoch: Number.MAX_SAFE_INTEGER, pageBytes: 65536, sectorBytes: 512 }
    expect(decodeSuperblock(encodeSuperblock(block))).toEqual({ state: 'valid', block })
  })
})

function mustEpoch(outcome: OpenedSuperblock | HarmonyError): number | undefined {
  if (outcome instanceof HarmonyError) throw outcome
  return outcome.current?.epoch
}
