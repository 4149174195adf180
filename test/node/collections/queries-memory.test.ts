/** Queries over more documents than the heap can hold: 100 MB, or 1 GB with `--deep`. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { bundle, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep } from '../../support/seeds.ts'

const [count, bytes] = isDeep ? [500_000, 2200] : [10_000, 10_000]

async function linesOf(child: string, heapMiB: number, numbers: readonly number[], signal: AbortSignal) {
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  onTestFinished(async () => void (await removeBundles()))
  // The source maps of the TypeScript loader would take a third of the heap.
  const script = [await bundle(child), dir, ...numbers.map(String)]
  const { stdout } = await promisify(execFile)(process.execPath, [`--max-old-space-size=${heapMiB}`, ...script], {
    signal,
  })
  return stdout.trim().split('\n')
}

it('a page, count and liveCount fit into 64 MiB during an index build and a migration', {
  timeout: isDeep ? 1_800_000 : 300_000,
}, async ({ signal }) => {
  const last = Array.from({ length: 10 }, (_, i) => count - 1 - i)
  expect(await linesOf('test/node/collections/child-queries.ts', 64, [count, bytes], signal)).toEqual(
    ['building', 'ready', 'stale'].map(state => JSON.stringify([state, last, last, last, count, count])),
  )
})

it('a sort with a limit and deleteMany in batches fit into 128 MiB, and grow linearly', {
  timeout: isDeep ? 1_800_000 : 300_000,
}, async ({ signal }) => {
  const most = isDeep ? 1_000_000 : 20_000
  const steps = (await linesOf('test/node/collections/child-by-query.ts', 128, [most], signal)).map(line =>
    JSON.parse(line),
  )
  expect(steps.map(({ result }) => result)).toEqual(
    [most / 10, most].flatMap(count => [
      [count - 1, count - 2, count - 3],
      [{ count }, 0],
    ]),
  )
  if (isDeep) console.table(steps, ['rows', 'cpuMs'])
  for (const step of [0, 1]) {
    const [small, large] = [steps[step], steps[step + 2]]
    expect(large.rows).toBeGreaterThanOrEqual(most)
    expect(large.rows / small.rows).toBeLessThan(11)
    if (isDeep) expect(large.cpuMs / small.cpuMs).toBeLessThan(20)
  }
})
