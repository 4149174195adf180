/**
 * A database in a directory through crashes, tested by its public API, with a cache and checkpoints
 * far smaller than the data. Processes are killed, and a file system loses unsynced data (killing a
 * process never loses the system's cache) or is full.
 */
import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { isHarmonyError } from '../../../platform/node/entry.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import type { Database } from '../../../src/index.ts'
import { CrashFiles, CrashSystem } from '../../conformance/crash-files.ts'
import { makeScript, writesIn } from '../../simulation/storage/crash-script.ts'
import { patiently } from '../../support/patiently.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { sleep } from '../../support/waiting.ts'
import { type Bundle, bundle, type TemporaryFolder, temporaryFolder, Watched } from '../cli-kit.ts'
import { checkStore, openLocal, stateIn, writeScript } from '../local-kit.ts'

const seeds = seedsOf(2, 8)
const timeoutMs = isDeep ? 3_600_000 : undefined
const cacheBytes = 256 * 1024
const checkpointBytes = 128 * 1024

let folder: TemporaryFolder
let dir: string

beforeEach(() => {
  folder = temporaryFolder()
  dir = folder.in('db')
})

afterEach(() => folder.remove())

/**
 * How many faults strike in one script depends on how the machine batches its writes. So this
 * yields the seeds of further scripts, each with an empty directory, until `isEnough` holds.
 */
function* scriptsUntil(seed: number, isEnough: () => boolean): Generator<number> {
  const seeds = seededRandom(`scripts ${seed}`)
  for (let scripts = 0; !isEnough(); scripts++) {
    expect(scripts, 'scripts that were run without enough faults').toBeLessThan(50)
    dir = folder.in(`db-${scripts}`)
    yield scripts === 0 ? seed : seeds.below(2 ** 30)
  }
}

describe('kill -9', () => {
  let built: Bundle

  beforeAll(async () => {
    built = await bundle()
  })

  for (const seed of seeds) {
    test(
      `repeated crashes, seed ${seed}: no acknowledged write is lost, no batch is partial, no damage`,
      async () => {
        const count = isDeep ? 3000 : 500
        const random = seededRandom(`kill ${seed}`)
        let kills = 0
        let checkpoints = 0
        for (const ofScript of scriptsUntil(seed, () => kills > 3 && checkpoints > 5)) {
          const script = makeScript(ofScript, count)
          for (let writes = 0; writes < count;) {
            const args = [dir, ofScript, count, writes, cacheBytes, checkpointBytes].map(String)
            const child = new Watched(built.childScript, args)
            const until = writes + random.between(1, 150)
            await child.line(line => (line === 'done' || Number(line) >= until ? true : undefined), `write ${until}`)
            // At a random moment of its work.
            await sleep(random.below(10))
            child.process.kill('SIGKILL')
            await child.ended()
            if (!child.lines.includes('done')) kills++
            const told = child.lines.filter(line => /^\d+$/.test(line)).map(Number)
            await checkStore(dir)
            const db = await openLocal(dir, { cacheBytes, checkpointBytes })
            writes = writesIn(script, await stateIn(db), Math.max(writes, ...told), count)
            if (writes === count) checkpoints += db.status().storage.checkpoints
            await db.close()
          }
        }
      },
      timeoutMs,
    )
  }
})

/**
 * One session on such files: opens, checks, and continues the script. Any error may end it once the
 * disk has failed.
 */
class Lives {
  readonly script: ReturnType<typeof makeScript>
  acknowledged = 0
  submitted = 0
  private readonly random: SeededRandom
  private readonly system = new CrashSystem()

  constructor(seed: number, count: number) {
    this.script = makeScript(seed, count)
    this.random = seededRandom(`lives ${seed}`)
  }

  get over(): boolean {
    return this.acknowledged === this.script.writes.length
  }

  /** @throws If the store lacks an acknowledged write, or has a part of one. */
  async writesStored(): Promise<number> {
    await using db = await openLocal(dir, { cacheBytes })
    return writesIn(this.script, await stateIn(db), this.acknowledged, this.submitted)
  }

  /** The code of the error that ended the session; undefined if the script is complete. */
  async live(kind: 'powerLoss' | 'full' | 'syncFailure', operations: number): Promise<string | undefined> {
    const files = new CrashFiles(this.random, this.system)
    files.strike = { at: this.random.between(1, operations), kind }
    let db: Database | undefined
    try {
      db = await openLocal(dir, { files, cacheBytes, checkpointBytes })
      const state = await stateIn(db)
      if (!files.crashed) {
        this.acknowledged = writesIn(this.script, state, this.acknowledged, this.submitted)
        this.submitted = this.acknowledged
      }
      const progress = {
        onSubmitted: (writes: number) => {
          this.submitted = writes
        },
        onAcknowledged: (writes: number) => {
          if (!files.crashed) this.acknowledged = Math.max(this.acknowledged, writes)
        },
      }
      await writeScript(db, this.script, this.submitted, this.script.writes.length, progress)
      return undefined
    } catch (error) {
      if (isHarmonyError(error)) return error.code
      throw error
    } finally {
      await db?.close().catch(error => {
        if (!isHarmonyError(error)) throw error
      })
      // This session writes no more to the disk. What is left in the cache may or may not reach it.
      if (!files.crashed) {
        if (kind === 'powerLoss' || (kind === 'syncFailure' && this.random.chance(0.3))) files.crash()
        else files.kill()
      }
    }
  }
}

describe('a file system that loses what was not synced', () => {
  for (const seed of seeds) {
    test(
      `repeated crashes, seed ${seed}: no acknowledged write is lost, no batch is partial, no damage`,
      async () => {
        let crashes = 0
        for (const ofScript of scriptsUntil(seed, () => crashes > 5)) {
          const lives = new Lives(ofScript, isDeep ? 3000 : 300)
          while (!lives.over) {
            const code = await lives.live('powerLoss', 100)
            if (code !== undefined) expect(['STORAGE_LOST', 'CLOSED']).toContain(code)
            crashes++
            if (lives.acknowledged > 0) await checkStore(dir)
          }
          expect(await lives.writesStored()).toBe(lives.acknowledged)
        }
      },
      timeoutMs,
    )

    test(
      `pitfall 17: a full disk, seed ${seed}: QUOTA, and no acknowledged write is lost`,
      async () => {
        let full = 0
        let stored = 0
        for (const ofScript of scriptsUntil(seed, () => full > 0 && stored > 0)) {
          const lives = new Lives(ofScript, isDeep ? 3000 : 300)
          // The log file grows by whole segments and the page file by extents, so most operations
          // need no space.
          for (let i = 0; i < 60 && !lives.over; i++) {
            const code = await lives.live('full', 60)
            if (code !== undefined) {
              full++
              expect(code).toBe('QUOTA')
            }
            if (lives.acknowledged > 0) await checkStore(dir)
          }
          stored += await lives.writesStored()
        }
      },
      timeoutMs,
    )
  }
})

describe('pitfall 18: after a failed sync, the system treats cached pages as written', () => {
  /** The power failure leaves only synced data. */
  const worst: SeededRandom = { ...seededRandom('worst'), pick: items => items[0]!, chance: () => false }
  const big = new Uint8Array(60_000).fill(7)
  let files: CrashFiles

  beforeEach(() => {
    files = new CrashFiles(worst)
  })

  async function expectAllAfterPowerLoss(db: Database): Promise<void> {
    expect(await db.get('big')).toEqual(big)
    await db.put('after', 2)
    files.crash()
    await db.close().catch(() => {})
    const again = await openLocal(dir)
    expect([await again.get('before'), await again.get('big'), await again.get('after')]).toEqual([1, big, 2])
    await again.close()
  }

  test('writes that are read after reopening survive a power failure', async () => {
    const db = await openLocal(dir, { files })
    await db.put('before', 1)
    files.syncFailures = 1
    await expect(db.put('big', big)).rejects.toMatchObject({ maybeCommitted: true })
    await db.close().catch(() => {})
    await expectAllAfterPowerLoss(await openLocal(dir, { files }))
  })

  test('so do those that are read after a peer has resumed by itself from a full disk', async () => {
    const db = await openLocal(dir, { files })
    await db.put('before', 1)
    files.syncFailureCode = 'ENOSPC'
    files.syncFailures = 1
    await expect(db.put('big', big)).rejects.toMatchObject({ maybeCommitted: true })
    await vi.waitFor(() => db.put('resumed', 1), patiently)
    await expectAllAfterPowerLoss(db)
  })

  for (const seed of seeds) {
    test(
      `repeated crashes, seed ${seed}: no acknowledged write is lost, no batch is partial, no damage`,
      async () => {
        let failures = 0
        for (const ofScript of scriptsUntil(seed, () => failures > 3)) {
          const lives = new Lives(ofScript, isDeep ? 3000 : 150)
          while (!lives.over) {
            const code = await lives.live('syncFailure', 60)
            if (code !== undefined) {
              failures++
              expect(code).toBe('STORAGE_LOST')
            }
            if (lives.acknowledged > 0) await checkStore(dir)
          }
        }
      },
      timeoutMs,
    )
  }
})
