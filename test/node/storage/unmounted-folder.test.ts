/** A backup folder whose disk is unmounted. Only root may mount, so `stat` tells of the disk. */
import { mkdirSync, mkdtempSync, promises, readdirSync, realpathSync, renameSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { FolderBucket } from '../../../platform/node/hosting/buckets/folder-bucket.ts'

/** Device numbers by mount point. */
const mounts = new Map<string, number>()

beforeAll(() => {
  const { stat } = promises
  const spy = vi.spyOn(promises, 'stat').mockImplementation(async path => {
    const stats = await stat(path)
    for (const [point, device] of mounts) if (String(path).startsWith(point)) stats.dev = device
    return stats
  })
  syncBuiltinESMExports()
  return () => {
    spy.mockRestore()
    syncBuiltinESMExports()
  }
})

it.each(['', 'app/backup'])('BUCKET4: the folder "%s" of a disk fails until that is mounted again', async below => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-mount-')))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [point, away] = [join(root, 'disk'), join(root, 'away')]
  mkdirSync(point)
  mounts.set(point, -1)
  const bucket = new FolderBucket(join(point, below))
  const list = async () => (await bucket.list('register/', undefined, 9)).objects.map(({ name }) => name)
  const put = () => bucket.put('register/a', Uint8Array.of(1))
  await put()

  mounts.delete(point)
  renameSync(point, away)
  mkdirSync(point)
  for (const call of [list, put, () => bucket.get('register/a'), () => bucket.delete('register/a')])
    await expect(call()).rejects.toMatchObject({ code: 'TIMEOUT' })
  expect(readdirSync(point)).toEqual([])
  rmSync(point, { recursive: true })
  await expect(put()).rejects.toMatchObject({ code: 'TIMEOUT' })

  renameSync(away, point)
  mounts.set(point, -2)
  expect(await list()).toEqual(['register/a'])
  // The host fills a disk again that was emptied.
  for (const name of readdirSync(point)) rmSync(join(point, name), { recursive: true })
  expect(await list()).toEqual([])
  await put()
})
