/** Names that no file system takes as they are. */
import fs from 'node:fs'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { deleteDatabase, listDatabases, openDatabase } from '../../../platform/node/entry.ts'
import { userNames } from '../../support/user-names.ts'
import { runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
  vi.spyOn(process, 'cwd').mockReturnValue(folder.path)
})
afterEach(() => {
  vi.restoreAllMocks()
  folder.remove()
})

const listed = async () => (await listDatabases()).map(({ name }) => name)

test('each name has one folder, for calls and for commands', async () => {
  for (const [at, name] of userNames.entries())
    expect(await runHere(['put', 'at', `${at}`, '--name', name])).toMatchObject({ status: 0 })
  const folders = fs.readdirSync(folder.path)
  expect(new Set(folders.map(one => one.toLowerCase())).size).toBe(userNames.length)
  expect(folders).toContain('a%2F0.harmony')
  expect(folders).toContain('a_0-d7e98967056f4828cb388a7930d88594b59e4374a7927afdd93890273682c804.harmony')
  for (const [at, name] of userNames.entries()) {
    expect(await listed()).toEqual(userNames.slice(at))
    expect(`${await (await openDatabase(name)).get('at')}`).toBe(`${at}`)
    await deleteDatabase(name)
  }
  expect(fs.readdirSync(folder.path)).toEqual([])
})

test('a torn record of the name is written again', async () => {
  await (await openDatabase('user:ada')).close()
  fs.truncateSync(`${(await listDatabases())[0]!.dir}/harmonydb.name`, 6)
  expect(await listed()).toEqual([])
  await (await openDatabase('user:ada')).close()
  expect(await listed()).toEqual(['user:ada'])
})

test('a command finds what 0.3 has stored under a name that it took as a path', async () => {
  await runHere(['put', 'at', '7', '--dir', 'data/shop.harmony'])
  for (const name of ['data/shop', './data/shop'])
    expect((await runHere(['get', 'at', '--name', name])).out).toContain('7')
  expect(await runHere(['put', 'at', '7', '--name', './new'])).toMatchObject({ status: 2 })
})
