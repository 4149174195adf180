/**
 * A host saves to MinIO until one room has more objects than a page of a list holds. Runs in the
 * soak and with `--deep`, where `minio` is installed, and takes about three minutes.
 */
import { mkdirSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { openBucket } from '../../../platform/node/hosting/buckets/open-bucket.ts'
import { createHost, type Host, type HostOptions } from '../../../platform/node/hosting/entry.ts'
import { messageOf } from '../../../src/base/errors.ts'
import { roomFolder } from '../../../src/hosting/host/backup/names.ts'
import { dayMs } from '../../../src/hosting/host/backup/retention.ts'
import { Steps } from '../../simulation/backups/backup-world.ts'
import { secret } from '../../support/room-secret.ts'
import { isDeep } from '../../support/seeds.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { expectBucketRules } from './bucket-suite.ts'
import { hasMinio, minioAbsence, startMinio } from './minio.ts'

/** A host asks for 128 names first, and then for 1,000 at a time. So this makes three pages. */
const objectsMin = 1200
const slowly = { timeout: 120_000, interval: 500 }

test.runIf(isDeep)('backup, restore and retention of over 1,000 objects', { timeout: 900_000 }, async ({ skip }) => {
  if (!hasMinio()) skip(minioAbsence)
  const folder = temporaryFolder()
  onTestFinished(folder.remove)
  mkdirSync(folder.in('minio'))
  const { access, close } = await startMinio(folder.in('minio'))
  onTestFinished(close)
  const bucketAt = (url: string) => openBucket({ url, ...access }, {}, new AbortController().signal).bucket
  await expectBucketRules(bucketAt("s3://bucket/Ada's app & more"))

  const url = 's3://bucket/my app+1'
  const reports: string[] = []
  const start = async (options: Partial<HostOptions> = {}, keepDays = 30): Promise<Host> => {
    const backup = { url, ...access, intervalMs: 100, keepDays }
    const onError = (error: unknown) => reports.push(messageOf(error))
    const host = await createHost({ dir: folder.in('host'), key: secret, backup, onError, ...options })
    onTestFinished(() => host.close())
    await host.started
    return host
  }
  const loseDisk = async (): Promise<void> => {
    await host.close()
    rmSync(folder.in('host'), { recursive: true })
  }
  let host = await start()
  const { id } = await host.rooms.create('hall')
  const pages = async (): Promise<number[]> => {
    const sizes: number[] = []
    let next: string | undefined
    do {
      const page = await bucketAt(url).list(roomFolder(id), next, 1000)
      sizes.push(page.objects.length)
      next = page.next
    } while (next !== undefined)
    return sizes
  }
  const objects = async () => (await pages()).reduce((sum, size) => sum + size)
  const steps = new Steps(Date.now)
  const expectState = async (room: string, atMs: number) =>
    expect(await host.use(room, db => steps.faultOf(db, atMs))).toBeUndefined()

  const moments: number[] = []
  for (let count = 0; count < objectsMin; count = await objects()) {
    for (let step = 0; step < 100; step++) await host.use('hall', db => steps.take(db)).then(() => sleep(50))
    moments.push(Date.now())
    await sleep(50)
  }
  await expect.poll(() => host.stats().backup!.lagSeconds, slowly).toBe(0)
  expect((await pages()).length).toBeGreaterThan(1)
  expect(await host.verifyBackup()).toMatchObject({ problems: [] })

  // The oldest objects are on the last page.
  for (const at of [moments[0]!, moments[moments.length >> 1]!]) {
    await host.rooms.restore('hall', { at, as: `copy-${at}` })
    await expectState(`copy-${at}`, at)
  }
  await loseDisk()
  host = await start({ restore: true })
  await expectState('hall', Date.now())
  await host.close()
  expect(reports).toEqual([])

  const keepDays = 10_000 / dayMs
  host = await start({}, keepDays)
  await host.use('hall', db => steps.take(db))
  await expect.poll(objects, slowly).toBeLessThan(10)
  await expect(host.rooms.restore('hall', { at: moments[0]!, as: 'late' })).rejects.toThrow()
  expect(await host.verifyBackup()).toMatchObject({ problems: [] })
  await loseDisk()
  host = await start({ restore: true }, keepDays)
  await expectState('hall', Date.now())
  expect(reports.filter(report => !report.includes('Older moments are deleted'))).toEqual([])
})
