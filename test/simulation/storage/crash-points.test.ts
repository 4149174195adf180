/**
 * A whole peer on a simulated disk that loses power, or runs out of space, at every write and every
 * sync of a scripted workload. At each of these places, any part of the unsynced data may survive.
 * By default a sample of places, different for each seed; `DEEP=1` runs all of them. `SEED=3
 * AT=100` replays one place in any of the tests.
 */
import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { encryptedDirectory } from '../../../src/kv/database/encryption.ts'
import { fixedKey } from '../../support/fixed-key.ts'
import { casesOf, isDeep, seedsOf } from '../../support/seeds.ts'
import { CrashRun, type Encrypt } from './crash-run.ts'
import { makeScript, type Script } from './crash-script.ts'

const at = process.env.AT === undefined ? undefined : Number(process.env.AT)
const seeds = seedsOf(3, 6)

/** Places among 1…operations: all, or a sample. */
function places(seed: number, operations: number, samples: number): number[] {
  return sampled(seed, operations, casesOf(samples, operations))
}

/** One place in each of `samples` equal parts. */
function sampled(seed: number, operations: number, samples: number): number[] {
  if (at !== undefined) return [at]
  const random = seededRandom(`places ${seed}`)
  const step = operations / samples
  return Array.from({ length: samples }, (_, n) => 1 + Math.floor((n + random.unit()) * step))
}

/** Adds the seed and the place to errors. */
function replayable(seed: number, place: number, run: () => void): void {
  try {
    run()
  } catch (error) {
    const how = `SEED=${seed} AT=${place} npx vitest run --project simulation test/simulation/storage/crash-points.test.ts`
    throw new Error(`replay with ${how}: ${error instanceof Error ? error.message : String(error)}`, { cause: error })
  }
}

const operationsOf = (seed: number, script: Script, encrypt?: Encrypt): number => {
  const run = new CrashRun(seed, script, encrypt)
  expect(run.finish()).toBe(true)
  run.check()
  return run.operations
}

/**
 * The disk holds every acknowledged write and no partial one, and the rest of the script can run on
 * it.
 */
function expectWhole(run: CrashRun): void {
  if (run.everOpened) run.check()
  expect(run.open()).toBe(true)
  expect(run.compare()).toBe(true)
  goOn(run)
}

function goOn(run: CrashRun): void {
  expect(run.write() && run.close()).toBe(true)
  expect(run.finish()).toBe(true)
  expect(run.acknowledged).toBe(run.script.writes.length)
  run.check()
  expect(run.open() && run.compare()).toBe(true)
}

describe('a power failure at every write and sync of a peer', () => {
  const encrypt: Encrypt = directory => encryptedDirectory(directory, fixedKey())
  const runs = [
    ...seeds.map(seed => [seed, undefined] as const),
    ...seeds.slice(0, 2).map(seed => [seed, encrypt] as const),
  ]
  for (const [seed, encrypted] of runs) {
    it(`pitfall 10, 12: seed ${seed}${encrypted ? ', encrypted' : ''}: loses no acknowledged write, and leaves no partial batch, damage or leak`, () => {
      const script = makeScript(seed)
      const operations = operationsOf(seed, script, encrypted)
      for (const place of places(seed, operations, 12)) {
        replayable(seed, place, () => {
          const run = new CrashRun(seed, script, encrypted)
          run.process.disk.strike(place, 'powerLoss')
          expect(run.finish()).toBe(false)
          run.end('lost')
          expectWhole(run)
        })
      }
    })
  }

  for (const seed of seeds.slice(0, 3)) {
    it(`pitfall 10, 12: seed ${seed}: also at every write and sync of the recovery`, () => {
      const script = makeScript(seed)
      const operations = operationsOf(seed, script)
      for (const place of sampled(seed, operations, isDeep ? 12 : 2)) {
        replayable(seed, place, () => {
          const crashed = (): CrashRun => {
            const run = new CrashRun(seed, script)
            run.process.disk.strike(place, 'powerLoss')
            expect(run.finish()).toBe(false)
            run.end('lost')
            return run
          }
          const whole = crashed()
          const { operations: before, acknowledged } = whole
          expect(whole.open() && whole.compare()).toBe(true)
          const recovery = whole.operations - before
          // A store that was closed in time opens without a write.
          if (!script.closings.has(acknowledged) && acknowledged < script.writes.length)
            expect(recovery).toBeGreaterThanOrEqual(4)
          const seconds = isDeep ? recovery : Math.min(recovery, 6)
          for (let n = 0; n < seconds; n++) {
            const run = crashed()
            run.process.disk.strike(1 + Math.floor((n * recovery) / seconds), 'powerLoss')
            expect(run.open() && run.compare()).toBe(false)
            run.end('lost')
            expectWhole(run)
          }
        })
      }
    })
  }
})

describe('a disk that is full from a given write on', () => {
  for (const seed of seeds) {
    it(`pitfall 17, 23: seed ${seed}: the peer stops with QUOTA, and with space again every acknowledged write is there`, () => {
      const script = makeScript(seed)
      const operations = operationsOf(seed, script)
      for (const place of places(seed, operations, 8)) {
        replayable(seed, place, () => {
          const run = new CrashRun(seed, script)
          run.process.disk.strike(place, 'full')
          // The last writes of a script may need no more space.
          if (!run.finish()) {
            expect(run.refusal?.code).toBe('QUOTA')
            if (place % 2 === 0 && run.isOpen) run.close()
            else run.end(place % 4 === 1 ? 'lost' : 'kept')
          }
          run.process.disk.full = false
          expectWhole(run)
        })
      }
    })
  }
})

describe('crash after crash', () => {
  for (const seed of seeds.slice(0, 3)) {
    it(`seed ${seed}: the page file stays within a few times its content`, () => {
      const random = seededRandom(`crash after crash ${seed}`)
      const script = makeScript(seed, isDeep ? 1500 : 400)
      const run = new CrashRun(seed, script)
      const sizes: number[] = []
      let inRow = 0
      while (run.submitted < script.writes.length) {
        // A recovery may take hundreds of operations, so the intervals grow until one can complete.
        run.process.disk.strike(random.between(1, 100 * ++inRow), 'powerLoss')
        if (run.open() && run.compare()) {
          inRow = 0
          if (run.write() && run.close()) continue
        }
        run.end(random.chance(0.8) ? 'lost' : 'kept')
        if (run.everOpened) sizes.push(run.check().checkpoint?.fileBytes ?? 0)
      }
      expect(sizes.length).toBeGreaterThan(20)
      // Room for the durable state, the next one, and pages evicted from the cache meanwhile.
      expect(Math.max(...sizes)).toBeLessThan(2 * script.bytesMax + 64 * 1024)
    })
  }

  it('the space in use while it runs equals what a fresh start finds in use', () => {
    for (const seed of [2, 5]) {
      const run = new CrashRun(seed, makeScript(seed))
      expect(run.finish()).toBe(true)
      const { usedBytes } = run.status.pages
      expect(run.open()).toBe(true)
      expect([seed, run.status.pages.usedBytes]).toEqual([seed, usedBytes])
    }
  })
})
