/** Queries over more documents than the heap can hold: 100 MB, or 1 GB with `--deep`. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { bundle, removeBundles } from '../mutated-bundle.ts'
import { isDeep } from '../seeds.ts'

const [count, bytes] = isDeep ? [500_000, 2200] : [10_000, 10_000]

it('a page, count and liveCount fit into 64 MiB during an index build and a migration', {
  timeout: isDeep ? 1_800_000 : 300_000,
}, async ({ signal }) => {
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  onTestFinished(async () => void (await removeBundles()))
  // The source maps of the TypeScript loader would take a third of the heap.
  const script = [await bundle('test/node/child-queries.ts'), dir, `${count}`, `${bytes}`]
  const { stdout } = await promisify(execFile)(process.execPath, ['--max-old-space-size=64', ...script], { signal })
  const last = Array.from({ length: 10 }, (_, i) => count - 1 - i)
  expect(stdout.trim().split('\n')).toEqual(
    ['building', 'ready', 'stale'].map(state => JSON.stringify([state, last, last, last, count, count])),
  )
})
