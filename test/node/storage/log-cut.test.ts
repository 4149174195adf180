/** A log that is cut while another thread still syncs it. */
import { expect, test } from 'vitest'
import { openDirectory } from '../../../platform/node/storage/directory.ts'
import { type Files, systemFiles } from '../../../platform/node/storage/files.ts'
import type { Directory, LogFile, Result } from '../../../src/platform.ts'
import { pattern } from '../../conformance/storage-harness.ts'
import { temporaryFolder } from '../cli-kit.ts'

const succeeded = <T>(start: (done: (result: Result<T>) => void) => void): Promise<T> =>
  new Promise((resolve, reject) => start(result => (result.ok ? resolve(result.value) : reject(result.error))))

const synced = (log: LogFile): Promise<void> =>
  new Promise((resolve, reject) => log.sync(error => (error === undefined ? resolve() : reject(error))))

test('its files stay open for as long as the sync waits for its thread', async () => {
  const folder = temporaryFolder()
  const datasync: Files['datasync'] = (file, done) => void setImmediate(() => systemFiles.datasync(file, done))
  const files = { ...systemFiles, datasync }
  const directory = await succeeded<Directory>(done => openDirectory(folder.in('db'), done, files))
  const log = await succeeded<LogFile>(done => directory.openLog('log', done))
  for (let i = 0; i < 4; i++) log.append(pattern(i, 500_000))
  const first = synced(log)
  log.truncate(0)
  log.append(pattern(4, 1000))
  await first
  await synced(log)
  expect(await succeeded(done => log.read(0, 1000, done))).toEqual(pattern(4, 1000))
  await new Promise<void>(resolve => directory.close(() => resolve()))
  folder.remove()
})
