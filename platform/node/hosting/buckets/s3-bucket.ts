/** A bucket of S3, or of a service with its interface. `aws4fetch` signs the requests. */
import { createHash, getFips } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { AwsV4Signer } from 'aws4fetch'
import { backoffMs } from '../../../../src/base/backoff.ts'
import { HarmonyError, messageOf } from '../../../../src/base/errors.ts'
import type { Bucket, ListPage } from '../../../../src/hosting/host/backup/bucket.ts'
import { CredentialCache, type CredentialProvider, type Credentials } from './credentials.ts'

export interface S3Settings {
  /** As the operator has named it. */
  readonly place: string
  /** The address of the bucket, with a slash at its end. */
  readonly address: string
  /** Empty, or with a slash at its end. */
  readonly prefix: string
  readonly region: string
  readonly credentials: CredentialProvider
  /** Ends all requests. */
  readonly signal: AbortSignal
  /** How long a request may make no progress. Default: 15 s. */
  readonly timeoutMs?: number
}

const timeoutMsDefault = 15_000
const attemptsMax = 4
const firstPauseMs = 100
/** `fetch` does not tell how far an upload is. So it gets the time that this speed needs. */
const uploadBytesPerMs = 100
const signingKeysMax = 8
const errorBytesMax = 64 * 1024
const failureLengthMax = 600
/** A shorter text would also match parts of ordinary words. */
const secretLengthMin = 7

/** S3 sends these codes with status 400 or 409, so the status does not tell them apart. */
const tokenCodes = ['ExpiredToken', 'InvalidToken', 'TokenRefreshRequired']
const regionCodes = ['AuthorizationHeaderMalformed', 'IllegalLocationConstraintException', 'InvalidRegion']
const transientCodes = ['RequestTimeout', 'BadDigest', 'IncompleteBody', 'OperationAborted']

interface Answer {
  readonly status: number
  readonly body: Buffer
  /** The provider's error code. */
  readonly code?: string | undefined
  /** The status, code and message of an error, for the operator. */
  readonly failure?: string
}

export class S3Bucket implements Bucket {
  readonly place: string
  readonly endpoint: string
  private readonly settings: S3Settings
  private readonly credentials: CredentialCache
  private readonly signingKeys = new Map<string, ArrayBuffer>()
  private readonly running = new Set<AbortController>()

  constructor(settings: S3Settings) {
    this.settings = settings
    this.place = settings.place
    this.endpoint = settings.address
    this.credentials = new CredentialCache(
      settings.credentials,
      settings.timeoutMs ?? timeoutMsDefault,
      settings.signal,
    )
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
        const answer = await this.authorized(method, path, body)
        const { status, code = '' } = answer
        if (answer.failure === undefined) return answer
        if (status === 404 && code !== 'NoSuchBucket' && method !== 'PUT' && !path.startsWith('?')) return answer
        cause = answer.failure
        if (status < 500 && status !== 408 && status !== 429 && !transientCodes.includes(code))
          throw this.refusal(method, answer)
      } catch (error) {
        if (signal.aborted) throw new HarmonyError('CLOSED', 'the host is closed')
        if (error instanceof HarmonyError) throw error
        cause = messageOf((error as Error).cause ?? error)
      }
      if (attempt === attemptsMax) {
        const message = `the bucket ${this.place} at ${this.settings.address} fails (${method}: ${cause}); check the endpoint and the network`
        throw new HarmonyError('TIMEOUT', message)
      }
      await sleep(backoffMs({ minMs: firstPauseMs }, attempt - 1) * (0.5 + Math.random()))
    }
  }

  /** Credentials may be revoked before they expire, so a refusal is followed by one renewal. */
  private async authorized(method: string, path: string, body: Uint8Array | undefined): Promise<Answer> {
    const { credentials } = this
    const used = await credentials.get()
    const answer = await this.attempt(method, path, body, used)
    if (!isUnauthorized(answer) || !(await credentials.replace(used))) return answer
    return this.attempt(method, path, body, await credentials.get())
  }

  private async attempt(
    method: string,
    path: string,
    body: Uint8Array | undefined,
    credentials: Credentials,
  ): Promise<Answer> {
    const { address, region, signal, timeoutMs = timeoutMsDefault } = this.settings
    const { accessKeyId, secretAccessKey, sessionToken } = credentials
    signal.throwIfAborted()
    // Each renewal of the credentials, and each day, adds a key.
    if (this.signingKeys.size > signingKeysMax) this.signingKeys.clear()
    const request = new AbortController()
    const limitMs = timeoutMs + Math.floor((body?.length ?? 0) / uploadBytesPerMs)
    const timer = setTimeout(() => request.abort(new Error(`no answer within ${limitMs} ms`)), limitMs)
    this.running.add(request)
    try {
      const hash = createHash('sha256').update(body ?? '')
      const { url, headers } = await new AwsV4Signer({
        method,
        region,
        accessKeyId,
        secretAccessKey,
        ...(sessionToken && { sessionToken }),
        url: address + path,
        service: 's3',
        cache: this.signingKeys,
        // With this hash, the service refuses an object that was damaged on its way.
        headers: { 'x-amz-content-sha256': hash.digest('hex'), ...(body && checksumOf(body)) },
      }).sign()
      // A redirect would lead the session token to an address that the operator has not named.
      const how = { method, headers, redirect: 'manual', signal: request.signal } as const
      const response = await fetch(url, { ...how, body: (body as Uint8Array<ArrayBuffer> | undefined) ?? null })
      const chunks: Uint8Array[] = []
      for await (const chunk of response.body ?? []) {
        chunks.push(chunk)
        timer.refresh()
      }
      const answer = { status: response.status, body: Buffer.concat(chunks) }
      return response.ok ? answer : failureOf(answer, credentials)
    } finally {
      clearTimeout(timer)
      this.running.delete(request)
    }
  }

  private refusal(method: string, answer: Answer): HarmonyError {
    const message = `the bucket ${this.place} refuses ${method} (${answer.failure}); ${adviceOn(answer)}`
    return new HarmonyError(isUnauthorized(answer) ? 'UNAUTHORIZED' : 'VALIDATION', message)
  }
}

/** Object Lock requires one. More services know MD5, but Node has none in FIPS mode. */
function checksumOf(body: Uint8Array): Record<string, string> {
  const [header, algorithm] = getFips() ? ['x-amz-checksum-sha256', 'sha256'] : ['content-md5', 'md5']
  return { [header]: createHash(algorithm).update(body).digest('base64') }
}

function failureOf({ status, body }: Answer, { secretAccessKey, sessionToken }: Credentials): Answer {
  const xml = body.toString('utf8', 0, errorBytesMax)
  const code = textIn(xml, 'Code')
  // A proxy answers with text or HTML.
  let message = textIn(xml, 'Message') ?? (code === undefined ? xml.replace(/<[^<>]*>/g, ' ').trim() : '')
  // Some services quote the request.
  for (const secret of [secretAccessKey, sessionToken])
    if (secret && secret.length >= secretLengthMin) message = message.replaceAll(secret, '[secret]')
  const text = `status ${status}${code ? `, ${code}` : ''}${message && `: ${message}`}`
  return { status, body, code, failure: text.replace(/[\s\p{Cc}]+/gu, ' ').slice(0, failureLengthMax) }
}

const isUnauthorized = ({ status, code = '' }: Answer): boolean =>
  status === 401 || status === 403 || tokenCodes.includes(code)

function adviceOn(answer: Answer): string {
  const { status, code } = answer
  if (tokenCodes.includes(code ?? '')) return 'renew the session token, or let the function backup.credentials do that'
  if (isUnauthorized(answer))
    return "check the access key, its rights to put, get, list and delete, and this machine's clock"
  if (status === 404) return 'create the bucket, or check its name and backup.addressing'
  if (status < 400 || code === undefined || regionCodes.includes(code)) return 'check the region and the endpoint'
  return "check the bucket's settings"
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
