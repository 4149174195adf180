/** What one small database costs the disk, and a cache budget: counted, not timed. */
import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Files, systemFiles } from '../../../platform/node/storage/files.ts'
import { CacheBudget } from '../../../src/index.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { checkStore, openLocal, unsyncedFiles } from '../local-kit.ts'

let folder: TemporaryFolder
beforeAll(() => {
  folder = temporaryFolder()
})
afterAll(() => folder.remove())

/** Lists the writes and syncs, with the kind of file. */
function watched(): { readonly files: Files; readonly calls: string[] } {
  const calls: string[] = []
  const kinds = new Map<number, string>()
  const note = (call: string, file: number): void => void calls.push(`${call} ${kinds.get(file)}`)
  const files: Files = {
    ...unsyncedFiles,
    open(path, mode) {
      const file = systemFiles.open(path, mode)
      kinds.set(file, /\.(pages|log)(\.new)?$/.exec(path)?.[1] ?? 'other')
      return file
    },
    write(file, bytes, position) {
      note('write', file)
      systemFiles.write(file, bytes, position)
    },
    datasync(file, done) {
      note('sync', file)
      setImmediate(done, undefined)
    },
    datasyncNow: file => note('sync', file),
    syncDirectory: () => void calls.push('sync directory'),
  }
  return { files, calls }
}

const hundred = Array.from({ length: 100 }, (_, i) => ({ type: 'put', key: [i], value: new Uint8Array(100) }) as const)
const bytesIn = (dir: string): number =>
  fs.readdirSync(dir).reduce((sum, one) => sum + fs.statSync(join(dir, one)).size, 0)

async function filled(name: string): Promise<string> {
  const dir = folder.in(name)
  const db = await openLocal(dir, { files: unsyncedFiles })
  await db.batch(hundred)
  await db.close()
  return dir
}

test('a new database takes ten syncs and 72 KiB, and a third of that when it is closed', async () => {
  const dir = folder.in('new')
  const { files, calls } = watched()
  const db = await openLocal(dir, { files })
  expect(await db.get('k')).toBeUndefined()
  expect(calls.filter(call => call.startsWith('sync')).length).toBeLessThanOrEqual(10)
  await db.batch(hundred)
  expect(bytesIn(dir)).toBeLessThan(72 * 1024)
  await db.close()
  expect(bytesIn(dir)).toBeLessThan(24 * 1024)
})

test('LONE1, WAL6: a lone peer that only reads writes nothing', async () => {
  const dir = await filled('read')
  const { files, calls } = watched()
  for (let life = 0; life < 2; life++) {
    const db = await openLocal(dir, { files })
    expect(await db.scan().toArray()).toHaveLength(100)
    await db.close()
  }
  expect(calls).toEqual([])
})

test('WAL6: its first write makes both files durable as they were found', async () => {
  const dir = await filled('write')
  const { files, calls } = watched()
  const db = await openLocal(dir, { files })
  await db.put('k', 1)
  const settling = ['write pages', 'sync pages', 'sync directory', 'write log', 'sync directory', 'sync log']
  expect(calls.slice(0, settling.length + 2)).toEqual([...settling, 'write log', 'sync log'])
  await db.close()
  await checkStore(dir)
})

test('short sessions share one segment of the log, which is enlarged when it is full', async () => {
  const dir = folder.in('sessions')
  for (let life = 0; life < 12; life++) {
    const db = await openLocal(dir, { files: unsyncedFiles })
    expect(await db.scan().toArray()).toHaveLength(life)
    await db.put([life], 'x'.repeat(1500))
    await db.close()
    expect(fs.readdirSync(dir).filter(name => name.startsWith('log.'))).toEqual(['log.00000000.log'])
    expect(bytesIn(dir)).toBeLessThan((life + 1) * 2000 + 13 * 1024)
  }
})

test('databases stay within their common budget, and return their part when they close or fail to open', async () => {
  const cacheBudget = new CacheBudget(1024 * 1024)
  const options = { files: unsyncedFiles, cacheBudget }
  const all = await Promise.all([1, 2, 3].map(n => openLocal(folder.in(`shared-${n}`), options)))
  const textOf = (n: number, i: number): string => `${n} ${i}`.padEnd(1000)
  for (const [n, db] of all.entries()) {
    await db.batch(Array.from({ length: 1000 }, (_, i) => ({ type: 'put', key: [i], value: textOf(n, i) })))
    expect(cacheBudget.usedBytes).toBeLessThanOrEqual(cacheBudget.bytesMax)
    expect(db.status().cache.bytes).toBeGreaterThan(128 * 1024)
  }
  for (const [n, db] of all.entries()) {
    const values = (await db.scan().toArray()).map(({ value }) => value)
    expect(values).toEqual(Array.from({ length: 1000 }, (_, i) => textOf(n, i)))
    await db.close()
  }
  const damaged = await filled('damaged')
  fs.rmSync(join(damaged, 'log.00000000.log'))
  await expect(openLocal(damaged, options)).rejects.toMatchObject({ code: 'CORRUPT' })
  expect(cacheBudget.usedBytes).toBe(0)
})

const hasFlock = process.platform === 'linux' && spawnSync('flock', ['--version']).status === 0

test.runIf(hasFlock)('a holder of the other kind of lock is found by its process id in the lock file', async () => {
  const dir = await filled('locked')
  expect(fs.readFileSync(join(dir, 'lock'), 'latin1')).toBe('')
  const file = fs.openSync(join(dir, 'lock'), 'r+')
  expect(spawnSync('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'ignore', file] }).status).toBe(0)
  fs.writeSync(file, '77\n')
  await expect(openLocal(dir)).rejects.toMatchObject({ code: 'LOCKED', message: expect.stringContaining('process 77') })
  fs.closeSync(file)
  await (await openLocal(dir)).close()
})
