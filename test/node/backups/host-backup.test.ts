/** The adapters of a host's backup, and `createHost` with them. The simulation tests the rest. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { FolderBucket } from '../../../platform/node/hosting/buckets/folder-bucket.ts'
import { openBucket, s3SettingsOf } from '../../../platform/node/hosting/buckets/open-bucket.ts'
import { S3Bucket } from '../../../platform/node/hosting/buckets/s3-bucket.ts'
import { createHost, type HostOptions } from '../../../platform/node/hosting/entry.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { refusal } from '../../support/refusal.ts'
import { authenticate, post, startHosted } from '../hosts/hosted-kit.ts'
import { expectBucketRules } from './bucket-suite.ts'
import { s3Keys, startS3Mock } from './s3-mock.ts'

const key = `hs1_${'k'.repeat(26)}`

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), 'harmonydb-bucket-'))
  onTestFinished(() => rmSync(path, { recursive: true, force: true }))
  return path
}

async function mock() {
  const s3 = await startS3Mock()
  onTestFinished(s3.close)
  const end = new AbortController()
  const bucketOf = (more: object = {}, timeoutMs = 60_000): S3Bucket => {
    const settings = s3SettingsOf(
      { url: "s3://bucket/Ada's app & more/", endpoint: s3.endpoint, ...s3Keys, ...more },
      {},
    )
    return new S3Bucket({ ...settings, signal: end.signal, timeoutMs })
  }
  return { ...s3, bucketOf, end }
}

async function hostWith(options: Partial<HostOptions>) {
  const host = await createHost({ dir: folder(), key, ...options })
  onTestFinished(() => host.close())
  return host
}

it('BASE1: a restored room knows no version of the lost one, and only the owner can read its backup', async () => {
  const backup = { url: folder() }
  const lost = await hostWith({ backup })
  await lost.rooms.create('shop')
  const order = async (db: Database, count: number): Promise<string> => {
    for (let n = 1; n < count; n++) await db.put('order', n)
    return (await db.put('order', count)).version
  }
  const since = await lost.use('shop', db => order(db, 8))
  await lost.close()
  const files = readdirSync(backup.url, { recursive: true }).map(name => statSync(join(backup.url, `${name}`)))
  const modes = new Set(files.filter(file => file.isFile()).map(({ mode }) => mode & 0o777))
  if (process.platform !== 'win32') expect([...modes]).toEqual([0o600])
  const restored = await hostWith({ backup, restore: true })
  await restored.use('shop', async db => {
    await order(db, 20)
    for await (const { resync } of db.watch({ prefix: 'order' }, { since })) return expect(resync).toBe(true)
  })
})

describe('buckets', () => {
  it('BUCKET1 to BUCKET3: hold in a folder, and in S3', async () => {
    await expectBucketRules(new FolderBucket(join(folder(), 'new')))
    await expectBucketRules((await mock()).bucketOf())
  })

  it('BUCKET4: a folder that cannot be used says so', async () => {
    const file = join(folder(), 'file')
    writeFileSync(file, '')
    await expect(new FolderBucket(file).list('register/', undefined, 1)).rejects.toThrow(`backup folder ${file}`)
    await expect(new FolderBucket(file).put('register/a', Uint8Array.of(1))).rejects.toThrow('cannot write to')
  })

  it('BUCKET4: S3 repeats what may pass, and gives up a request without an answer', async () => {
    const { bucketOf, faults, requests, end } = await mock()
    faults.push(
      response => response.writeHead(503).end(),
      response => response.destroy(),
    )
    await bucketOf({ sessionToken: 'session' }).put('a', Uint8Array.of(1))
    expect(requests.map(({ headers }) => headers['x-amz-security-token'])).toEqual(Array(3).fill('session'))
    faults.push(...Array(5).fill(() => {}))
    await expect(bucketOf({}, 20).get('a')).rejects.toMatchObject(refusal('TIMEOUT', 'no answer within'))
    faults.unshift(...Array(5).fill(() => end.abort()))
    await expect(bucketOf().get('a')).rejects.toMatchObject({ code: 'CLOSED' })
  })

  it('S3 takes no refusal, redirect or other page for an empty bucket', async () => {
    const { bucketOf, faults, requests, endpoint } = await mock()
    await expect(bucketOf({ accessKeyId: 'other' }).get('a')).rejects.toMatchObject(
      refusal('UNAUTHORIZED', 'InvalidAccessKeyId'),
    )
    await expect(bucketOf({ url: 's3://none' }).get('a')).rejects.toMatchObject(
      refusal('VALIDATION', 'create the bucket'),
    )
    faults.push(
      response => response.end('<html>Welcome</html>'),
      response => response.end('<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>'),
      response => response.writeHead(307, { location: `${endpoint}/bucket/` }).end(),
    )
    for (const text of ['no list', 'no list', 'check the region'])
      await expect(bucketOf().list('register/', undefined, 1)).rejects.toMatchObject(refusal('VALIDATION', text))
    expect(requests).toHaveLength(5)
  })

  it('takes what the option lacks from the environment, and refuses what is incomplete', () => {
    const url = 's3://bucket//app/'
    const keys = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret', AWS_SESSION_TOKEN: 'token' }
    const resolved = (...given: Parameters<typeof s3SettingsOf>) => {
      const settings = s3SettingsOf(...given)
      return { ...settings, ...settings.credentials() }
    }
    expect(resolved({ url }, { ...keys, AWS_REGION: 'eu-west-1', AWS_ENDPOINT_URL: '' })).toMatchObject({
      place: 's3://bucket/app',
      address: 'https://bucket.s3.eu-west-1.amazonaws.com/',
      prefix: 'app/',
      sessionToken: 'token',
    })
    const endpoints = { AWS_ENDPOINT_URL: 'http://127.0.0.1:1', AWS_ENDPOINT_URL_S3: 'http://127.0.0.1:2/s3/' }
    expect(resolved({ url, ...s3Keys }, { ...keys, ...endpoints })).toMatchObject({
      ...s3Keys,
      address: 'http://127.0.0.1:2/s3/bucket/',
      sessionToken: undefined,
    })
    const open = (given: unknown, environment = {}) =>
      openBucket(given as string, environment, new AbortController().signal)
    expect(() => open(url)).toThrow('needs keys')
    expect(() => open({ url, accessKeyId: 'id' }, keys)).toThrow('needs keys')
    const bad = ['', 'gs://bucket', 's3:bucket', 's3://', 's3://id:secret@bucket', 'file:///a%2Fb', 7, null, {}]
    for (const given of [...bad, { url, endpoint: '127.0.0.1' }, { url, keepDays: 0 }, { url, bucket: 'a' }])
      expect(() => open(given, keys), JSON.stringify(given)).toThrow(expect.objectContaining({ code: 'VALIDATION' }))
  })
})

describe('createHost with a backup', () => {
  it('saves to S3, and restores a room of several parts after the loss of its disk', async () => {
    const s3 = await mock()
    vi.stubEnv('AWS_ENDPOINT_URL_S3', s3.endpoint)
    onTestFinished(() => void vi.unstubAllEnvs())
    const backup = { url: 's3://bucket/app', ...s3Keys }
    const dir = folder()
    const largeValue = (n: number): Uint8Array => new Uint8Array(600_000).fill(n)
    const plain = await hostWith({ dir })
    await plain.rooms.create('hall', { limits: { writesPerSecond: 50 } })
    await plain.use('hall', async db => {
      for (let n = 0; n < 10; n++) await db.put(['large', n], largeValue(n))
    })
    await plain.rooms.update('hall', { limits: { bytes: 1000 } })
    await plain.close()
    const first = await hostWith({ dir, backup })
    await expect.poll(() => [...s3.objects.keys()].some(name => name.endsWith('-1.base'))).toBe(true)
    await first.use('hall', db => db.delete(['large', 0]))
    await first.close()
    const objects = [...s3.objects.keys()].filter(name => !name.startsWith('app/owner')).length
    expect(first.stats().backup).toMatchObject({ lagSeconds: 0, failures: 0, objects })
    expect(Buffer.concat([...s3.objects.values()]).includes('hall')).toBe(false)

    await expect(hostWith({ backup })).rejects.toMatchObject(refusal('EXISTS', '--restore'))
    const second = await hostWith({ backup, restore: true })
    const entries = await second.use('hall', db => db.scan({}).toArray())
    expect(entries.map(({ value }) => value)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9].map(largeValue))
    expect(await second.rooms.get('hall')).toMatchObject({ limits: { bytes: 1000, writesPerSecond: 50 } })
  })

  it('SAVE1: after a whole restore, a guest goes on, and a repeated call gets its first result', async () => {
    const count = async (tx: Transaction): Promise<number> => {
      const next = ((await tx.get<number>(['count'])) ?? 0) + 1
      tx.put(['count'], next)
      return next
    }
    const rules: Rules = { ...strict, version: 1, authenticate, read: () => [['count']], calls: withAnyArgs({ count }) }
    const options = { backup: folder(), restore: false }
    await using hosted = await startHosted(rules, options)
    await hosted.host.rooms.create('hall')
    const call = (key: string) =>
      post(`${hosted.url}/rooms/hall/calls/count`, {}, { authorization: 'Bearer good:ada', 'idempotency-key': key })
    const first = await call('first')
    const guest = await hosted.guest('hall', { token: 'good:bob' })
    const countAsGuest = () => (guest.call as Record<string, (args: object) => Promise<unknown>>)['count']!({})
    expect(await countAsGuest()).toBe(2)
    options.restore = true
    await hosted.restart(async () => rmSync(hosted.dir, { recursive: true }))
    expect((await call('first')).body).toEqual(first.body)
    await expect.poll(() => guest.get(['count'])).toBe(2)
    expect(await countAsGuest()).toBe(3)
  })

  it('checks the options of a restore', async () => {
    await expect(hostWith({ restore: true })).rejects.toMatchObject(refusal('VALIDATION', 'needs the option backup'))
    await expect((await hostWith({})).rooms.restore('hall')).rejects.toMatchObject(refusal('VALIDATION', 'no backup'))
    const { rooms } = await hostWith({ backup: folder() })
    await rooms.create('hall')
    const times = [
      'yesterday',
      '2026-03-01T14:30',
      '2026-02-30T00:00Z',
      new Date(Number.NaN),
      -1,
      null,
      Date.now() + 1e6,
    ]
    for (const at of times)
      await expect(rooms.restore('hall', { at: at as string, as: 'copy' })).rejects.toMatchObject({
        code: 'VALIDATION',
      })
    await expect(rooms.restore('hall', { as: '../copy' })).rejects.toMatchObject({ code: 'VALIDATION' })
    expect(await rooms.restore('hall', { at: new Date().toISOString(), as: 'copy' })).toMatchObject({ state: 'ready' })
  })

  it('restores the objects of format 1', async () => {
    const golden = join(import.meta.dirname, '../../golden/bucket/format-1.txt')
    const backup = folder()
    for (const line of readFileSync(golden, 'utf8').trim().split('\n')) {
      const [name, bytes] = line.split(' ')
      await new FolderBucket(backup).put(name!, Buffer.from(bytes!, 'base64'))
    }
    const host = await hostWith({ backup: backup, restore: true })
    const all = (name: string) => host.use(name, db => db.getMany([['a'], ['b'], ['c']]))
    expect(await all('from-changes')).toEqual([undefined, 'two', undefined])
    expect(await all('from-base')).toEqual([undefined, 'two', 3n])
    await host.rooms.restore('deleted')
    expect(await all('deleted')).toEqual([1, undefined, undefined])
  })
})
