/** Imports on real file systems, from too small to large enough. It needs Linux's `unshare`. */
import { execFile, spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { contentsOf, type Shape } from '../../support/tagged-rows.ts'
import { temporaryFolder } from '../cli-kit.ts'
import type { Attempt, Sweep } from './small-disk-child.ts'

const canMount = spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'tmpfs', import.meta.dirname]).status === 0

const small: Shape = { rows: 50, valueBytes: 10_000, spaces: [] }

test.skipIf(!canMount).each<[string, Shape, Shape | undefined, number[]]>([
  ['one commit, with replace', { rows: 800, valueBytes: 10_000, spaces: [] }, small, [4, 12, 16, 20, 22, 24, 26]],
  ['many rows, without', { rows: 10_500, valueBytes: 700, spaces: [] }, undefined, [2, 8, 14, 20, 26, 30, 33, 36]],
  ['spaces, with replace', { rows: 300, valueBytes: 10_000, spaces: ['a', 'b'] }, small, [4, 16, 24, 30, 33, 36]],
])(
  'IMPORT5 each disk ends with all old or all new data: %s',
  async (_, file, old, mebibytes) => {
    const folder = temporaryFolder()
    onTestFinished(() => folder.remove())
    const sweep: Sweep = { dir: folder.in('disk'), file, old, mebibytes }
    mkdirSync(sweep.dir)
    const child = [process.execPath, `${import.meta.dirname}/small-disk-child.ts`, JSON.stringify(sweep)]
    const { stdout } = await promisify(execFile)('unshare', ['-rm', ...child])
    const attempts = stdout
      .trim()
      .split('\n')
      .map(line => JSON.parse(line) as Attempt)
    expect(attempts.pop()).toMatchObject({ outcome: 'new', contents: contentsOf('new', file), pauses: 0 })
    expect(attempts.length).toBeGreaterThan(2)
    for (const { pageBytes, ...refused } of attempts) {
      expect(refused).toEqual({ outcome: 'old', contents: old ? contentsOf('old', old) : {}, pauses: 0 })
      expect(pageBytes).toBeLessThan(1.2 * 2 ** 20)
    }
  },
  120_000,
)
