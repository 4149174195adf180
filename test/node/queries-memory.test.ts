/** Queries over more documents than the heap can hold: 100 MB, or 1 GB with `--deep`. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { isDeep } from '../seeds.ts'

const [count, bytes] = isDeep ? [500_000, 2200] : [10_000, 10_000]

it('a page, count and liveCount fit into 64 MiB during an index build and a migration', {
  timeout: isDeep ? 1_800_000 : 300_000,
}, async ({ signal }) => {
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const loader = new URL('../typescript-loader.mjs', import.meta.url).href
  const script = [join(import.meta.dirname, 'child-queries.ts'), dir, `${count}`, `${bytes}`]
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ['--max-old-space-size=64', '--import', loader, ...script],
    { signal },
  )
  const last = Array.from({ length: 10 }, (_, i) => count - 1 - i)
  expect(stdout.trim().split('\n')).toEqual(
    ['building', 'ready', 'stale'].map(state => JSON.stringify([state, last, last, last, count, count])),
  )
})
