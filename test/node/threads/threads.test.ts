/**
 * Real threads over one tree: an owner that writes, concurrent readers, and an oracle that checks
 * each result (`thread-oracle.ts`). Mutations of the reader's and owner's code prove that the
 * oracle detects mistakes. Short by default; minutes with DEEP=1.
 */

import { Worker } from 'node:worker_threads'
import { afterAll, describe, expect, test } from 'vitest'
import type { SharedPool } from '../../../src/engine/storage/buffer-pool/pool-memory.ts'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { casesOf } from '../../support/seeds.ts'
import { progress } from './thread-oracle.ts'
import type { OwnerOrder, OwnerReport, ReaderOrder, ReaderReport } from './thread-worker.ts'

const deep = process.env.DEEP === '1'
const runMs = casesOf(400, 60_000)
/** The run ends with the first inconsistency, within seconds on a quiet machine. */
const foundMsMax = 240_000
const readers = 3

interface Broken extends Mutation {
  /** The operation that reveals the mutation. */
  readonly shape?: Shape
  /** It takes 10 to 15 seconds to detect, so it runs only with DEEP=1. */
  readonly rare?: boolean
}

afterAll(removeBundles)

interface Shape {
  readonly frames: number
  readonly pageBytes: number
  readonly longMax: number
}

interface Outcome {
  readonly owner: OwnerReport
  readonly readers: readonly ReaderReport[]
  readonly failures: readonly string[]
}

/** The minimum work for a meaningful run. A busy machine gets the time that this takes. */
interface Least {
  readonly batches: number
  readonly evictions: number
  readonly reads: number
}

const nothing: Least = { batches: 0, evictions: 0, reads: 0 }
const lateMsMax = 60_000
const lookMs = 20

/** Runs for `ms` and until `least` is reached, or until a reader finds an inconsistency. */
async function run(script: string, shape: Shape, ms: number, seed: number, least = nothing): Promise<Outcome> {
  const stop = new SharedArrayBuffer(progress.words * Int32Array.BYTES_PER_ELEMENT)
  const words = new Int32Array(stop)
  const end = (): void => {
    Atomics.store(words, progress.stop, 1)
    Atomics.notify(words, progress.stop)
  }
  const isEnough = (): boolean =>
    (['batches', 'evictions', 'reads'] as const).every(what => Atomics.load(words, progress[what]) >= least[what])
  const workers: Worker[] = []
  const started = <T>(order: OwnerOrder | ReaderOrder): { worker: Worker; next: () => Promise<T> } => {
    const worker = new Worker(script, { workerData: order })
    workers.push(worker)
    const messages: unknown[] = []
    let wake = (): void => {}
    let failed: Error | undefined
    worker.on('message', message => {
      messages.push(message)
      wake()
    })
    worker.on('error', (error: Error) => {
      failed = error
      wake()
    })
    const next = async (): Promise<T> => {
      while (messages.length === 0) {
        if (failed !== undefined) throw failed
        await new Promise<void>(resolve => {
          wake = resolve
        })
      }
      return messages.shift() as T
    }
    return { worker, next }
  }
  const begunMs = performance.now()
  const timer = setInterval(() => {
    const lateMs = performance.now() - begunMs - ms
    if (lateMs >= 0 && (isEnough() || lateMs > lateMsMax)) end()
  }, lookMs)
  try {
    const owner = started<SharedPool | OwnerReport>({ role: 'owner', seed, stop, ...shape })
    const pool = (await owner.next()) as SharedPool
    const reading = Array.from({ length: readers }, (_, i) =>
      started<ReaderReport>({ role: 'reader', slot: i, seed: seed + 1 + i, pool, stop }),
    )
    const reports = await Promise.all(
      reading.map(async reader => {
        const report = await reader.next()
        if (report.failures.length > 0) end()
        return report
      }),
    )
    end()
    const failures = reports.flatMap(report => report.failures)
    return { owner: (await owner.next()) as OwnerReport, readers: reports, failures }
  } finally {
    clearInterval(timer)
    end()
    await Promise.all(workers.map(worker => worker.terminate()))
  }
}

const resident: Shape = { frames: 4096, pageBytes: 512, longMax: 6000 }
const evicting: Shape = { frames: 200, pageBytes: 512, longMax: 6000 }
const largePages: Shape = { frames: 64, pageBytes: 8192, longMax: 60_000 }

describe('an owner that writes and readers in other threads', () => {
  const script = bundle('test/node/threads/thread-worker.ts')
  for (const [title, shape] of Object.entries({
    'everything in memory': resident,
    'pages come and go': evicting,
    'large pages and long values': largePages,
  })) {
    test(`see one state in every read: ${title}`, { timeout: runMs + lateMsMax + 30_000 }, async () => {
      const least = { batches: 200, evictions: shape === evicting ? 100 : 0, reads: 50 }
      const outcome = await run(await script, shape, runMs, 1, least)
      expect(outcome.failures).toEqual([])
      expect(outcome.owner.batches).toBeGreaterThanOrEqual(least.batches)
      expect(outcome.readers.reduce((sum, { reads }) => sum + reads, 0)).toBeGreaterThanOrEqual(least.reads)
      expect(outcome.owner.evictions).toBeGreaterThanOrEqual(least.evictions)
      if (process.env.VERBOSE !== undefined) console.log(title, outcome.owner, outcome.readers)
    })
  }
})

describe('the oracle detects each mutation', () => {
  const reader = 'src/engine/storage/threads/shared-reader.ts'
  const pool = 'src/engine/storage/buffer-pool/buffer-pool.ts'
  const signals = 'src/engine/storage/buffer-pool/reader-signals.ts'
  const bump = 'this.nextVersion(frame)\n'
  const mutations: Readonly<Record<string, Broken>> = {
    'no look at versions': {
      file: reader,
      edits: [
        [
          'if (Atomics.add(header, frame * words + versionWord, 0) !== seen[frame]) return false',
          'if (frame < 0 || header === undefined) return seen[frame] === 0',
        ],
      ],
    },
    'no look at the sequence': {
      file: reader,
      edits: [
        ['    if ((sequence & 1) !== 0) return false\n    this.readState()', '    this.readState()'],
        ['if (looks === looksMax) return false', 'if (looks === 0) break'],
      ],
    },
    'a batch that changes no sequence': {
      file: signals,
      edits: [
        ['    this.changing = true\n    Atomics.add(this.control, sequenceWord, 1)\n', '    this.changing = true\n'],
        ['    this.changing = false\n    Atomics.add(this.control, sequenceWord, 1)\n', '    this.changing = false\n'],
      ],
    },
    'an owner that tells no reader before it changes a page': {
      file: signals,
      edits: [['    this.notifyReaders()\n  }\n\n  /**\n   * Ends a batch', '  }\n\n  /**\n   * Ends a batch']],
    },
    'an owner that tells no reader before it gives a frame away': {
      file: pool,
      edits: [['      signals.notifyReaders()\n', '']],
      shape: evicting,
      rare: true,
    },
    'a writer without a latch': {
      file: pool,
      edits: [
        [`    this.signals?.beginChange()\n    ${bump}`, '    this.signals?.beginChange()\n'],
        [`  endWrite(frame: number): void {\n    ${bump}`, '  endWrite(_: number): void {\n'],
      ],
    },
    'a frame that is given away without a word': {
      file: pool,
      edits: [
        [`    ${bump}    const { signals } = this\n`, '    const { signals } = this\n'],
        [`    ${bump}    this.table.insert`, '    this.table.insert'],
        ['versionWord] = 1', 'versionWord] = 0'],
      ],
      shape: evicting,
    },
  }
  for (const [title, mutation] of Object.entries(mutations)) {
    test.skipIf(mutation.rare === true && !deep)(title, { timeout: foundMsMax + 30_000 }, async () => {
      const begun = performance.now()
      const script = await bundle('test/node/threads/thread-worker.ts', mutation)
      const { failures } = await run(script, mutation.shape ?? resident, foundMsMax, 1)
      expect(failures).not.toEqual([])
      if (process.env.VERBOSE !== undefined) console.log(title, performance.now() - begun, failures)
    })
  }
})
