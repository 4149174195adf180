/** Names that differ only in letter case never share a database. */
import fs from 'node:fs'
import { basename, dirname } from 'node:path'
import { beforeEach, expect, test, vi } from 'vitest'
import { deleteDatabase, openDatabase } from '../../../platform/node/entry.ts'
import { temporaryFolder } from '../cli-kit.ts'

beforeEach(async () => {
  const folder = temporaryFolder()
  vi.spyOn(process, 'cwd').mockReturnValue(folder.path)
  await using db = await openDatabase('Ada')
  await db.put('owner', 'Ada')
  return () => {
    vi.restoreAllMocks()
    folder.remove()
  }
})

test('where the file system ignores case, another spelling neither opens nor deletes a database', async () => {
  const { existsSync } = fs
  vi.spyOn(fs, 'existsSync').mockImplementation(path =>
    /\.harmony$/i.test(String(path))
      ? fs.readdirSync(dirname(String(path))).some(name => name.toLowerCase() === basename(String(path)).toLowerCase())
      : existsSync(path),
  )
  const refusal = { code: 'VALIDATION', message: expect.stringContaining('Ada.harmony') }
  await expect(openDatabase('ada')).rejects.toMatchObject(refusal)
  await expect(deleteDatabase('ADA')).rejects.toMatchObject(refusal)
  await using db = await openDatabase('Ada')
  expect(await db.get('owner')).toBe('Ada')
})

test.runIf(process.platform === 'linux')('where case counts, each spelling has its own database', async () => {
  await using db = await openDatabase('ada')
  expect(await db.get('owner')).toBeUndefined()
})
