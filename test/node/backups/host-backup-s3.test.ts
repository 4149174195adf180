/**
 * Three hosts save to SeaweedFS, which checks their signatures. Runs with `--deep`, where `weed` is
 * installed.
 */
import type { ChildProcess } from 'node:child_process'
import { rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { openBucket } from '../../../platform/node/hosting/buckets/open-bucket.ts'
import { createHost, type Host, type HostOptions } from '../../../platform/node/hosting/entry.ts'
import { messageOf } from '../../../src/base/errors.ts'
import { nameOf, newestFirst, roomFolder } from '../../../src/hosting/host/backup/names.ts'
import { Steps } from '../../simulation/backups/backup-world.ts'
import { secret } from '../../support/room-secret.ts'
import { originOf } from '../hosts/hosted-kit.ts'
import { expectBucketRules } from './bucket-suite.ts'
import { s3Keys } from './s3-mock.ts'
import { startSeaweed, usesSeaweed } from './seaweed.ts'

const roomCount = 12
const slowly = { timeout: 120_000, interval: 250 }

describe.runIf(usesSeaweed)('a backup in SeaweedFS', () => {
  let root: string
  let weed: ChildProcess
  let endpoint: string
  const bucketAt = (url: string, more = {}) =>
    openBucket({ url, endpoint, ...s3Keys, ...more }, {}, new AbortController().signal).bucket

  beforeAll(async () => {
    const seaweed = await startSeaweed()
    ;({ root, weed, endpoint } = seaweed)
    return seaweed.close
  })

  it('BUCKET1 to BUCKET3: holds the rules, and refuses a wrong signature', async () => {
    await expectBucketRules(bucketAt("s3://bucket/Ada's app & more"))
    const forged = bucketAt('s3://bucket', { secretAccessKey: 'another' })
    await expect(forged.put('a', Uint8Array.of(1))).rejects.toThrow('SignatureDoesNotMatch')
  })

  it('after the loss of all disks, every room equals its history at the chosen moment', async () => {
    const servers = [createServer(), createServer(), createServer()]
    const cell = await Promise.all(servers.map(originOf))
    const reports: string[] = []
    let hosts: Host[] = []
    const start = async (options: Partial<HostOptions> = {}): Promise<void> => {
      const backup = { url: 's3://bucket/app', endpoint, ...s3Keys }
      const given = {
        key: secret,
        cell,
        backup,
        onError: (error: unknown) => reports.push(messageOf(error)),
        ...options,
      }
      hosts = await Promise.all(cell.map((_, i) => createHost({ ...given, dir: join(root, 'hosts', `${i}`) })))
      for (const [i, host] of hosts.entries()) host.attach(servers[i]!)
    }
    const loseDisks = async (): Promise<void> => {
      await Promise.all(hosts.map(host => host.close()))
      rmSync(join(root, 'hosts'), { recursive: true, force: true })
    }
    onTestFinished(async () => {
      weed.kill('SIGCONT')
      await loseDisks()
      for (const server of servers) server.close().closeAllConnections()
    })
    const lag = (): number => Math.max(...hosts.map(host => host.stats().backup!.lagSeconds))

    await start()
    const rooms = Array.from({ length: roomCount }, (_, i) => ({ name: `room-${i}`, steps: new Steps(Date.now, 1000) }))
    await expect.poll(() => hosts.every(host => host.stats().ready), slowly).toBe(true)
    const ids: string[] = []
    for (const [i, { name }] of rooms.entries()) ids.push((await hosts[i % 3]!.rooms.create(name)).id)
    let isWriting = true
    let steps = 0
    const writing = rooms.map(async (room, i) => {
      for (let turn = i; isWriting; turn++, steps++) {
        await hosts[turn % 3]!.use(room.name, db => room.steps.take(db))
        await sleep(400)
      }
    })
    const untilSteps = (more: number) => {
      const wanted = steps + more * roomCount
      return expect.poll(() => steps, slowly).toBeGreaterThan(wanted)
    }
    await untilSteps(10)
    const lags: number[] = []
    const sampling = setInterval(() => lags.push(lag()), 100)
    await untilSteps(20).finally(() => clearInterval(sampling))
    weed.kill('SIGSTOP')
    await untilSteps(5)
    const at = Date.now()
    await expect.poll(() => reports.join(), slowly).toContain('the backup is behind')
    await untilSteps(5)
    expect(lag()).toBeGreaterThan(10)
    weed.kill('SIGCONT')
    await untilSteps(5)
    isWriting = false
    await Promise.all(writing)
    await expect.poll(lag, slowly).toBe(0)
    await loseDisks()

    await start()
    await expect(Promise.race(hosts.map(host => host.started))).rejects.toThrow('--restore')
    await loseDisks()
    const begunMs = Date.now()
    await start({ restore: { at } })
    await Promise.all(hosts.map(host => host.started))
    lags.sort((a, b) => a - b)
    console.log(
      `${steps} steps; lag ${lags[lags.length >> 1]} s, at most ${lags.at(-1)} s; restored in ${Date.now() - begunMs} ms`,
    )
    for (const [i, room] of rooms.entries())
      expect(await hosts[i % 3]!.use(room.name, db => room.steps.faultOf(db, at)), room.name).toBeUndefined()

    const bucket = bucketAt('s3://bucket/app')
    const changes = []
    for await (const saved of newestFirst(bucket, roomFolder(ids[0]!)))
      if (saved.kind === 'changes') changes.push(saved)
    const lost = changes.at(-2)!
    for (const saved of changes)
      if (saved.after < lost.last && saved.last >= lost.last) await bucket.delete(nameOf(saved))
    const restoring = hosts[0]!.rooms.restore('room-0', { at: lost.timeMs, as: 'copy' })
    await expect(restoring).rejects.toThrow('the last moment that can be restored is')
  }, 600_000)
})
