/** A bucket of S3, or of a service with its interface. `aws4fetch` signs the requests. */
import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { AwsV4Signer } from 'aws4fetch'
import { backoffMs } from '../../../../src/base/backoff.ts'
import { HarmonyError, messageOf } from '../../../../src/base/errors.ts'
import type { Bucket, ListPage } from '../../../../src/host/backup/bucket.ts'

export interface S3Settings {
  /** As the operator has named it. */
  readonly place: string
  /** The address of the bucket, with a slash at its end. */
  readonly address: string
  /** Empty, or with a slash at its end. */
  readonly prefix: string
  readonly region: string
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken: string | undefined
  /** Ends all requests. */
  readonly signal: AbortSignal
  /** How long a request may make no progress. Default: 15 s. */
  readonly timeoutMs?: number
}

const attemptsMax = 4
const firstPauseMs = 100
/** `fetch` does not tell how far an upload is. So it gets the time that this speed needs. */
const uploadBytesPerMs = 100

interface Answer {
  readonly status: number
  readonly body: Buffer
}

export class S3Bucket implements Bucket {
  readonly place: string
  readonly endpoint: string
  private readonly settings: S3Settings
  private readonly signingKeys = new Map<string, ArrayBuffer>()
  private readonly running = new Set<AbortController>()

  constructor(settings: S3Settings) {
    this.settings = settings
    this.place = settings.place
    this.endpoint = settings.address
    settings.signal.addEventListener('abort', () => {
      for (const request of this.running) request.abort()
    })
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    await this.request('PUT', this.pathOf(name), bytes)
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    const { status, body } = await this.request('GET', this.pathOf(name))
    return status === 404 ? undefined : new Uint8Array(body.buffer, body.byteOffset, body.length)
  }

  async delete(name: string): Promise<void> {
    await this.request('DELETE', this.pathOf(name))
  }

  async list(folder: string, next: string | undefined, wanted: number): Promise<ListPage> {
    const { prefix } = this.settings
    const continued = next === undefined ? '' : `&continuation-token=${escaped(next)}`
    const query = `?list-type=2&max-keys=${wanted}&prefix=${escaped(prefix + folder)}${continued}`
    const xml = (await this.request('GET', query)).body.toString()
    const token = textIn(xml, 'NextContinuationToken')
    const isCut = textIn(xml, 'IsTruncated') === 'true'
    // A page of some other server must not pass for an empty bucket, nor a part for the whole.
    if (!/<\/ListBucketResult>|<ListBucketResult[^>]*\/>/.test(xml) || (isCut && (!token || token === next)))
      throw new HarmonyError('VALIDATION', `the answer of ${this.place} is no list of objects; check the endpoint`)
    const objects = [...xml.matchAll(/<Contents>(.*?)<\/Contents>/gs)].map(([, entry = '']) => ({
      name: (textIn(entry, 'Key') ?? '').slice(prefix.length),
      bytes: Number(textIn(entry, 'Size') ?? 0),
    }))
    return { objects, next: isCut ? token : undefined }
  }

  private pathOf(name: string): string {
    return (this.settings.prefix + name).split('/').map(escaped).join('/')
  }

  /** Resolves with a success, or with 404 for a missing object. Repeats what may pass. */
  private async request(method: string, path: string, body?: Uint8Array): Promise<Answer> {
    const { signal } = this.settings
    for (let attempt = 1; ; attempt++) {
      let cause: string
      try {
        signal.throwIfAborted()
        const answer = await this.attempt(method, path, body)
        const { status } = answer
        if (status >= 200 && status < 300) return answer
        const code = textIn(answer.body.toString(), 'Code')?.slice(0, 100)
        if (status === 404 && code !== 'NoSuchBucket' && method !== 'PUT' && !path.startsWith('?')) return answer
        cause = code === undefined ? `status ${status}` : `status ${status}, ${code}`
        if (status < 500 && status !== 408 && status !== 429 && code !== 'RequestTimeout')
          throw this.refusal(method, status, cause)
      } catch (error) {
        if (error instanceof HarmonyError) throw error
        if (signal.aborted) throw new HarmonyError('CLOSED', 'the host is closed')
        cause = messageOf((error as Error).cause ?? error)
      }
      if (attempt === attemptsMax) {
        const message = `the bucket ${this.place} at ${this.settings.address} fails (${method}: ${cause}); check the endpoint and the network`
        throw new HarmonyError('TIMEOUT', message)
      }
      await sleep(backoffMs({ minMs: firstPauseMs }, attempt - 1) * (0.5 + Math.random()))
    }
  }

  private async attempt(method: string, path: string, body: Uint8Array | undefined): Promise<Answer> {
    const { address, region, accessKeyId, secretAccessKey, sessionToken, timeoutMs = 15_000 } = this.settings
    const request = new AbortController()
    const limitMs = timeoutMs + Math.floor((body?.length ?? 0) / uploadBytesPerMs)
    const timer = setTimeout(() => request.abort(new Error(`no answer within ${limitMs} ms`)), limitMs)
    this.running.add(request)
    try {
      const hash = createHash('sha256').update(body ?? '')
      const { url, headers } = await new AwsV4Signer({
        ...{ method, region, accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
        url: address + path,
        service: 's3',
        cache: this.signingKeys,
        // With this hash, the service refuses an object that was damaged on its way.
        headers: { 'x-amz-content-sha256': hash.digest('hex') },
      }).sign()
      // A redirect would lead the session token to an address that the operator has not named.
      const how = { method, headers, redirect: 'manual', signal: request.signal } as const
      const response = await fetch(url, { ...how, body: (body as Uint8Array<ArrayBuffer> | undefined) ?? null })
      const chunks: Uint8Array[] = []
      for await (const chunk of response.body ?? []) {
        chunks.push(chunk)
        timer.refresh()
      }
      return { status: response.status, body: Buffer.concat(chunks) }
    } finally {
      clearTimeout(timer)
      this.running.delete(request)
    }
  }

  private refusal(method: string, status: number, cause: string): HarmonyError {
    const what = `the bucket ${this.place} refuses ${method} (${cause})`
    if (status === 401 || status === 403) {
      const advice = "check the access key, its rights to put, get, list and delete, and this machine's clock"
      return new HarmonyError('UNAUTHORIZED', `${what}; ${advice}`)
    }
    const advice = status === 404 ? 'create the bucket, or check its name' : 'check the region and the endpoint'
    return new HarmonyError('VALIDATION', `${what}; ${advice}`)
  }
}

/** As the signature encodes it. */
const escaped = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, letter => `%${letter.charCodeAt(0).toString(16).toUpperCase()}`)

const entities: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/** The text of the first element with this name. */
function textIn(xml: string, element: string): string | undefined {
  const text = new RegExp(`<${element}>([^<]*)</${element}>`).exec(xml)?.[1]
  return text?.replace(/&(#x[0-9a-f]{1,4}|#\d{1,5}|\w+);/gi, (whole, name: string) =>
    name.startsWith('#') ? String.fromCharCode(Number(`0${name.slice(1)}`)) : (entities[name] ?? whole),
  )
}
