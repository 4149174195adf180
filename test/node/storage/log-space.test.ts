/** The size of the files is bounded, during endless writes and after closing. */
import { randomFillSync } from 'node:crypto'
import fs from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { checkStore, openLocal, unsyncedFiles } from '../local-kit.ts'

const megabyte = 1024 * 1024
let folder: TemporaryFolder
beforeAll(() => {
  folder = temporaryFolder()
})
afterAll(() => folder.remove())

test("forty checkpoints' worth of writes need a few checkpoints' worth of log, and closing leaves one file", async () => {
  const dir = folder.in('db')
  const onDisk = (): { files: number; bytes: number } => {
    const names = fs.readdirSync(dir).filter(name => name.startsWith('log.'))
    return { files: names.length, bytes: names.reduce((sum, name) => sum + fs.statSync(join(dir, name)).size, 0) }
  }
  const options = { files: unsyncedFiles, checkpointBytes: megabyte }
  const db = await openLocal(dir, options)
  let most = 0
  for (let n = 0; n < 40; n++) {
    const ops = Array.from({ length: 100 }, (_, i) => ({
      type: 'put' as const,
      key: ['k', i],
      value: `${n} `.repeat(5000),
    }))
    await db.batch(ops)
    most = Math.max(most, onDisk().bytes)
  }
  // The current segment, the prepared one, and those that the running checkpoint still needs.
  expect(most).toBeLessThan(24 * megabyte)
  expect(db.status().log.firstIndex).toBeGreaterThan(20)
  expect(db.status().storage.logBytes).toBeLessThan(16 * megabyte)
  await db.close()
  expect(onDisk().files).toBe(1)
  expect((await checkStore(dir)).log.firstIndex).toBeGreaterThan(20)
  const again = await openLocal(dir, options)
  expect(await again.get(['k', 99])).toBe('39 '.repeat(5000))
  await again.close()
})

test('closing leaves little free space in the page file, after the data grew, and after it shrank', async () => {
  const dir = folder.in('pages')
  const bytes = (): number => fs.statSync(join(dir, 'pages.pages')).size
  const options = { files: unsyncedFiles, checkpointBytes: megabyte }
  const db = await openLocal(dir, options)
  const keyOf = (i: number): string => `${(i * 7919) % 4000}`.padEnd(40)
  for (let from = 0; from < 4000; from += 500) {
    const value = randomFillSync(new Uint8Array(1000))
    await db.batch(Array.from({ length: 500 }, (_, i) => ({ type: 'put', key: keyOf(from + i), value })))
  }
  await db.close()
  const again = await openLocal(dir, options)
  const { usedBytes } = again.status().storage
  expect(bytes()).toBeLessThan(1.35 * usedBytes)
  await again.batch(Array.from({ length: 3500 }, (_, i) => ({ type: 'delete', key: keyOf(i) })))
  await again.close()
  expect(bytes()).toBeLessThan(usedBytes / 4)
  await checkStore(dir)
})

test('after a pause, a restart from a crash does not replay the writes before it', async () => {
  const dir = folder.in('idle')
  const db = await openLocal(dir, { files: unsyncedFiles })
  for (let n = 0; n < 20; n++) await db.put(['k', n], 'x'.repeat(100_000))
  expect(db.status().log.firstIndex).toBe(1)
  await expect.poll(() => db.status().log.firstIndex).toBeGreaterThan(20)
  await db.close()
})
