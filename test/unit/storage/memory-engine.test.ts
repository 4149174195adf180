import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { index } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { EngineSnapshot } from '../../../src/engine/storage/engine.ts'
import { MemoryEngine } from '../../../src/engine/storage/memory-engine.ts'
import { casesOf } from '../../support/seeds.ts'
import {
  applyTo,
  change,
  checkStatus,
  compare,
  expected,
  type Model,
  randomBytes,
  scan,
  snapshotOf,
} from './engine-kit.ts'

describe('memory engine', () => {
  it('equals a sorted map under random changes, and each snapshot equals the map at its time', async () => {
    await fc.assert(
      fc.property(fc.nat(), seed => {
        const random = seededRandom(seed)
        const engine = new MemoryEngine()
        const model: Model = new Map()
        let snapshots: { snapshot: EngineSnapshot; model: Model }[] = []
        const keySpace = random.pick([3, 40, 2000])
        const key = (): Uint8Array => {
          const n = random.below(keySpace)
          return keySpace === 3 ? new Uint8Array(n) : Uint8Array.of(n >> 8, n & 0xff)
        }
        let applied = 0
        for (let turn = 0; turn < 60; turn++) {
          const deletions = random.pick([0.1, 0.5, 0.9])
          const changes = Array.from({ length: random.below(random.chance(0.2) ? 600 : 20) }, () => ({
            key: key(),
            value: random.chance(deletions) ? undefined : randomBytes(random, 6),
          }))
          applied += 1 + random.below(3)
          change(engine, changes, index(applied))
          applyTo(model, changes)
          expect(engine.applied).toBe(applied)
          if (random.chance(0.3)) snapshots.push({ snapshot: snapshotOf(engine), model: new Map(model) })
          if (random.chance(0.3)) {
            const gone = snapshots.splice(random.below(snapshots.length + 1), 1)
            for (const { snapshot } of gone) snapshot.release()
          }
          if (random.chance(0.02)) {
            engine.reset()
            model.clear()
            applied = 0
          }
          compare(engine, model, random, key)
          const some = snapshots.length > 0 ? random.pick(snapshots) : undefined
          if (some !== undefined) compare(some.snapshot, some.model, random, key)
        }
        checkStatus(engine, model)
        expect(scan(engine, undefined, undefined, false)).toEqual(expected(model, undefined, undefined, false))
        for (const { snapshot, model: then } of snapshots) {
          expect(scan(snapshot, undefined, undefined, true)).toEqual(expected(then, undefined, undefined, true))
          snapshot.release()
          snapshot.release()
        }
        snapshots = []
      }),
      { numRuns: casesOf(15) },
    )
  })

  it('reads run at once; the applied index must grow; a released snapshot must not be read', () => {
    const engine = new MemoryEngine()
    change(engine, [], index(3))
    expect(() => change(engine, [], index(3))).toThrow('bug')
    const snapshot = snapshotOf(engine)
    expect(snapshot.applied).toBe(3)
    snapshot.release()
    expect(() =>
      snapshot.read(
        () => 0,
        () => undefined,
      ),
    ).toThrow('bug')
  })
})
