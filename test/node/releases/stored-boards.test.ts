/**
 * What releases from 0.3 on have stored: hosts, cells, buckets, copies, links and waiting drafts,
 * with totals, words, Blobs and timers. This build opens all of it, and continues.
 */
// @vitest-environment-options { "isolated": "releases/stored-boards" }
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { createHost, type RoomInfo } from '../../../platform/node/hosting/entry.ts'
import { nextCollections, nextRules, rules, timerCode } from '../../released/board.ts'
import {
  boardDifferences,
  changeBoard,
  continueBoard,
  sentDifferences,
  waitingDifferences,
} from '../../released/board-content.ts'
import {
  hostKey,
  Site,
  secondHostKey,
  storedPorts,
  untilCaughtUp,
  untilLed,
  untilSaved,
} from '../../released/board-site.ts'
import { putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import { alarmMs, type StoredBoard, tabletRows, users } from '../../released/make-board.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const current = { openDatabase, createHost }
const realNow = Date.now
const registered = (rooms: readonly RoomInfo[]) => rooms.map(({ isAwake, ...room }) => room)

describe.each(releasesWith('board'))('the stores of release %s', release => {
  let stored: StoredBoard
  let folder: TemporaryFolder
  let site: Site
  // A conversion needs the output of the former schema, which an update of 0.3 does not record.
  const isPriceRefused = release === '0.3'

  beforeAll(() => {
    stored = readFixture(release, 'board')
  })

  beforeEach(() => {
    folder = temporaryFolder()
    putFiles(folder.path, stored.files)
    site = new Site(folder.path)
    // Backups and the results of calls expire, so each test runs on the day of the recording.
    const shiftMs = stored.endedMs + alarmMs - realNow()
    Date.now = () => realNow() + shiftMs
  })

  afterEach(async () => {
    await site.close().finally(() => {
      Date.now = realNow
    })
    folder.remove()
  })

  test('a database has its totals, words, Blobs and timers', async () => {
    const db = await site.peer(current, 'alone')
    expect(await continueBoard(db)).toEqual([])
    expect(db.cluster.status().level).toBe(2)
  })

  test.each(['binary', 'jsonl'])('so has its export as %s', async format => {
    const db = await site.peer(current, 'imported')
    await db.import(new Blob([Buffer.from(stored.files[`backup.${format}`]!)]))
    expect(await continueBoard(db)).toEqual([])
  })

  describe('devices with a link', () => {
    beforeEach(async () => void site.signal(await site.listen(storedPorts.node)))

    test('show their drafts and conflicts alone, and return to their room', async () => {
      const phone = await site.peer(current, 'encrypted-phone')
      expect(await waitingDifferences(phone, 'phone')).toEqual([])
      expect(await boardDifferences(phone)).toEqual([])
      const conflicts: unknown[] = []
      for await (const conflict of phone.cluster.conflicts()) conflicts.push(conflict)
      expect(conflicts).toMatchObject([{ key: ['stock'], value: 99, code: 'EXISTS' }])
      const laptop = await site.peer(current, 'laptop')
      expect(await sentDifferences(phone, 'phone')).toEqual([])
      for (const db of [phone, laptop]) expect(await db.cluster.share()).toBe(stored.link)
      expect(await continueBoard(laptop)).toEqual([])
    })

    test('convert their waiting drafts to a newer schema', async () => {
      await site.peer(current, 'laptop', { collections: nextCollections })
      const phone = await site.peer(current, 'encrypted-phone', { collections: nextCollections })
      expect(await sentDifferences(phone, 'phone', isPriceRefused)).toEqual([])
    })

    test('finish a merge that was half done', async () => {
      const laptop = await site.peer(current, 'laptop')
      const rows = async () => (await laptop.scan({ prefix: ['row'] }).toArray()).length
      expect(await rows()).toBeLessThan(tabletRows)
      const tablet = await site.peer(current, 'tablet')
      await expect.poll(rows).toBe(tabletRows)
      await expect.poll(() => tablet.cluster.status().merge).toBeUndefined()
      expect(await boardDifferences(tablet)).toEqual([])
    })
  })

  describe.each([
    ['that was closed', 'host', {}],
    ['that was killed', 'running', {}],
    ['that is restored from its bucket', 'empty', { restore: true }],
  ])('a host %s', (_, name, options) => {
    const bucket = () => site.bucket((name === 'running' && stored.buckets.running) || stored.buckets.host)

    test('has its rooms, wakes one for its timer, and continues the backup', async () => {
      const { backup } = await bucket()
      const ran = new Set<string>()
      const log: typeof timerCode.jobs.log = (tx, line) => {
        ran.add(line.list)
        return timerCode.jobs.log(tx, line)
      }
      const host = await site.host(current, name, { backup, rules: { ...rules, jobs: { log } }, ...options })
      expect(registered(await host.rooms.list())).toMatchObject(registered(stored.rooms))
      await expect.poll(() => [...ran]).toEqual(['alarm'])
      expect(await host.use('home', continueBoard)).toEqual([])
      await untilSaved(host)
      await host.close()
      const restored = await site.host(current, 'restored', { backup, restore: true })
      expect(await restored.use('home', db => db.getMany(['stock', ['log', 'ada']]))).toEqual([4, ['sent']])
      expect(await restored.use('alarm', db => db.get(['log', 'alarm']))).toEqual(['rang'])
      expect(site.errors).toEqual([])
    })

    test('takes waiting drafts once, and remembers results and blocked users', async () => {
      const listener = await site.listen(storedPorts.node)
      const { backup } = await bucket()
      await site.host(current, name, { backup, ...options }, listener)
      const devices = await Promise.all(users.map(user => site.user(current, user, listener)))
      for (const [at, db] of devices.entries()) expect(await sentDifferences(db, users[at]!)).toEqual([])
      expect(await devices[0]!.call['log']!({ list: 'calls', text: 'once' }, { idempotencyKey: 'first' })).toBe(1)
      await expect(site.user(current, 'blocked', listener)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    })
  })

  test.each(['ada', 'encrypted-bob'])('the copy of %s opens without its host, and then follows it', async name => {
    const listener = await site.listen(storedPorts.node)
    const db = await site.user(current, name, listener)
    expect(await boardDifferences(db)).toEqual([])
    expect(await waitingDifferences(db, name)).toEqual([])
    await site.host(current, 'host', {}, listener)
    expect(await sentDifferences(db, name)).toEqual([])
    expect(await changeBoard(db)).toEqual([])
  })

  test('while the login fails, a copy opens if `user` names its stored owner', async () => {
    const listener = await site.listen(storedPorts.node)
    const token = () => Promise.reject(new Error('the login server is down'))
    const cluster = { host: listener.url, room: 'home', token, user: 'token:ada' }
    expect(await waitingDifferences(await site.user(current, 'ada', listener, { cluster }), 'ada')).toEqual([])
  })

  test('waiting drafts of users are converted to a newer schema', async () => {
    const listener = await site.listen(storedPorts.node)
    await site.host(current, 'host', { rules: nextRules }, listener)
    for (const name of users) {
      const db = await site.user(current, name, listener, { collections: nextCollections })
      expect(await sentDifferences(db, name, isPriceRefused)).toEqual([])
    }
  })

  test('a bucket has an earlier moment, and a deleted room', async () => {
    const { backup } = await site.bucket(stored.buckets.host)
    const host = await site.host(current, 'host', { backup })
    await host.rooms.restore('home', { at: new Date(stored.filledMs), as: 'before' })
    expect(await host.use('before', boardDifferences)).toEqual([])
    expect(await host.use('before', db => db.get(['log', 'ada']))).toBeUndefined()
    await host.rooms.restore('deleted')
    expect(await host.use('deleted', db => db.get('owner'))).toBe('member')
  })

  test('a cell catches up the host that was behind, and outlives another one', async () => {
    const { start } = await site.cell()
    const hosts = await Promise.all([start(current, 0), start(current, 1), start(current, 2)])
    await untilCaughtUp(hosts)
    await hosts[0].close()
    await untilLed(hosts[2])
    expect(await hosts[2].use('home', db => db.get('missed'))).toBe(true)
    expect(await hosts[2].use('home', continueBoard)).toEqual([])
  })

  describe('after a change of the key', () => {
    test.each([
      ['the host starts with the new key', 'rekeyedIdle', 'rekeyedIdle', [secondHostKey]],
      ['the new key restores rooms that were in use', 'rekeyed', 'empty', [secondHostKey]],
      ['the new key alone restores an idle room', 'rekeyedIdle', 'empty', [secondHostKey]],
      ['both keys restore an idle room, too', 'rekeyedIdle', 'empty', [secondHostKey, hostKey]],
    ] as const)('%s', async (_, bucket, name, key) => {
      const { backup } = await site.bucket(stored.buckets[bucket])
      const host = await site.host(current, name, { backup, key, ...(name === 'empty' && { restore: true }) })
      expect(await host.use('home', continueBoard)).toEqual([])
      if (bucket === 'rekeyedIdle') expect(await host.use('idle', db => db.get('owner'))).toBe('member')
      expect(site.errors).toEqual([])
    })
  })
})
