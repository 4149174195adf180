/** The command `bench`. Its figures mean nothing here. */
import { readdirSync } from 'node:fs'
import { afterAll, expect, test } from 'vitest'
import { linesOf, runHere, temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()

afterAll(() => folder.remove())

test('bench measures each case, and leaves nothing behind', async () => {
  const { status, out, err } = await runHere(['bench', '--dir', folder.path, '--seconds', '0.001', '--json'])
  expect({ status, err }).toEqual({ status: 0, err: '' })
  const measured = linesOf(out).map(line => JSON.parse(line))
  expect(measured.map(({ name }) => name)).toEqual([
    'put',
    'put, 64 callers',
    'transaction, 64 callers',
    'get',
    'scan of 100',
  ])
  for (const { perSecond, medianMs, p99Ms } of measured) {
    expect(perSecond).toBeGreaterThan(0)
    expect(p99Ms).toBeGreaterThanOrEqual(medianMs)
  }
  expect(readdirSync(folder.path)).toEqual([])
  expect(await runHere(['bench', '--dir', folder.in('absent')])).toMatchObject({
    status: 2,
    err: expect.stringMatching(/absent/),
  })
})
