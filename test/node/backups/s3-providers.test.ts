/** What real providers ask of the S3 adapter: checksums, temporary credentials and host names. */
// @vitest-environment-options { "isolated": "backups/s3-providers" }
import dns from 'node:dns'
import type { ServerResponse } from 'node:http'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { type BackupOptions, openBucket, s3SettingsOf } from '../../../platform/node/hosting/buckets/open-bucket.ts'
import { S3Bucket } from '../../../platform/node/hosting/buckets/s3-bucket.ts'
import { refusal } from '../../support/refusal.ts'
import { expectBucketRules } from './bucket-suite.ts'
import { s3Keys, startS3Mock } from './s3-mock.ts'

const url = 's3://bucket/app'
const refuse =
  (status: number, code: string, message = '') =>
  (response: ServerResponse) =>
    response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`)

async function mock() {
  const s3 = await startS3Mock()
  onTestFinished(s3.close)
  const end = new AbortController()
  const bucketOf = (more: Partial<BackupOptions> = s3Keys, timeoutMs = 60_000) =>
    new S3Bucket({ ...s3SettingsOf({ url, endpoint: s3.endpoint, ...more }, {}), signal: end.signal, timeoutMs })
  const tokens = () => s3.requests.map(({ headers }) => headers['x-amz-security-token'])
  return { ...s3, bucketOf, tokens, end }
}

/** Each call returns the next session, which lasts a minute. */
function role() {
  let sessions = 0
  return vi.fn(async () => ({ ...s3Keys, sessionToken: `s${++sessions}`, expiration: new Date(Date.now() + 60_000) }))
}

describe('requests to S3', () => {
  it('have the checksum that Object Lock requires, also for an empty object', async () => {
    const { bucketOf, requests } = await mock()
    for (const text of ['abc', '']) await bucketOf().put('a', Buffer.from(text))
    const sums = requests.map(({ headers }) => headers['content-md5'])
    expect(sums).toEqual(['kAFQmDzST7DWlj99KOF/cg==', '1B2M2Y8AsgTpgAmY7PhCfg=='])
  })

  it("fail with the provider's message, on one line and without the session token", async () => {
    const { bucketOf, faults } = await mock()
    const bucket = bucketOf({ ...s3Keys, sessionToken: 'private' })
    const cases = [
      [refuse(403, 'AccessDenied', 'Cap &quot;a&quot;\n exceeded'), 'UNAUTHORIZED', 'AccessDenied: Cap "a" exceeded'],
      [refuse(400, 'InvalidToken', 'Bad: private'), 'UNAUTHORIZED', 'Bad: [secret])'],
      [refuse(400, 'ExpiredToken'), 'UNAUTHORIZED', 'session token'],
      [(response: ServerResponse) => response.writeHead(413).end('<h1>Too large</h1>'), 'VALIDATION', '413: Too large'],
    ] as const
    for (const [fault, code, text] of cases) {
      faults.push(fault)
      await expect(bucket.get('a')).rejects.toMatchObject(refusal(code, text))
    }
    faults.push(...Array(4).fill(refuse(503, 'SlowDown', 'Reduce your rate')))
    await expect(bucket.get('a')).rejects.toMatchObject(refusal('TIMEOUT', 'SlowDown: Reduce your rate'))
  })

  it('name the bucket in the host name, with virtual addressing', async () => {
    const { bucketOf, endpoint, requests } = await mock()
    // Not every system resolves names below localhost by itself.
    const { lookup } = dns
    const toLoopback = (_: string, ...rest: unknown[]) => Reflect.apply(lookup, dns, ['127.0.0.1', ...rest])
    const spy = vi.spyOn(dns, 'lookup').mockImplementation(toLoopback)
    onTestFinished(() => spy.mockRestore())
    const { port } = new URL(endpoint)
    await expectBucketRules(bucketOf({ ...s3Keys, endpoint: `http://localhost:${port}`, addressing: 'virtual' }))
    expect(new Set(requests.map(({ headers }) => headers.host))).toEqual(new Set([`bucket.localhost:${port}`]))
    expect(requests.filter(request => request.url!.startsWith('/bucket'))).toEqual([])
  })

  it.each([
    [{ ...s3Keys, addressing: 'dns' }, "'path' or 'virtual'"],
    [{ ...s3Keys, addressing: 'virtual' }, 'host name'],
    [{ ...s3Keys, addressing: 'virtual', endpoint: 'http://localhost:1', url: 's3://Big' }, 'host name'],
    [{ credentials: s3Keys }, 'must be a function'],
    [{ ...s3Keys, credentials: role() }, 'not both'],
    [{ ...s3Keys, intervalMs: 0 }, 'from 100'],
    [{ ...s3Keys, intervalMs: '1000' }, 'from 100'],
  ])('are not made with the options %j', (more, text) => {
    const given = { url, endpoint: 'http://127.0.0.1:1', ...more } as BackupOptions
    expect(() => openBucket(given, {}, new AbortController().signal)).toThrow(text)
  })
})

describe('credentials from a function', () => {
  it('are shared, renewed before they expire, and used until then if the function fails', async () => {
    vi.useFakeTimers({ toFake: ['Date'] })
    onTestFinished(() => void vi.useRealTimers())
    const { bucketOf, tokens } = await mock()
    const credentials = role()
    const bucket = bucketOf({ credentials })
    const getAfter = (ms: number) => {
      vi.setSystemTime(Date.now() + ms)
      return bucket.get('a')
    }
    await Promise.all([getAfter(0), getAfter(0)])
    await getAfter(10_000)
    await getAfter(30_000)
    credentials.mockRejectedValue(new Error('no role'))
    await getAfter(40_000)
    await expect(getAfter(40_000)).rejects.toMatchObject(refusal('TIMEOUT', 'backup.credentials has failed: no role'))
    expect(tokens()).toEqual(['s1', 's1', 's1', 's2', 's2'])
  })

  it('are renewed once for a request that the provider refuses', async () => {
    const { bucketOf, faults, tokens } = await mock()
    const bucket = bucketOf({ credentials: role() })
    faults.push(refuse(400, 'ExpiredToken'))
    await bucket.get('a')
    faults.push(...Array(4).fill(refuse(403, 'AccessDenied')))
    await expect(bucket.get('a')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    expect(tokens()).toEqual(['s1', 's2', 's2', 's3'])
  })

  it('BUCKET4: a call that hangs, or returns no keys, fails only its requests', async () => {
    const { bucketOf, requests, end } = await mock()
    const hang = () => new Promise<never>(() => {})
    const credentials = role()
      .mockImplementationOnce(hang)
      .mockResolvedValueOnce(undefined as never)
    const bucket = bucketOf({ credentials }, 20)
    await expect(bucket.get('a')).rejects.toMatchObject(refusal('TIMEOUT', 'no answer within'))
    await expect(bucket.get('a')).rejects.toMatchObject(refusal('VALIDATION', 'must return'))
    const waiting = bucketOf({ credentials: hang }).get('a')
    end.abort()
    await expect(waiting).rejects.toMatchObject({ code: 'CLOSED' })
    expect(requests).toEqual([])
  })
})
