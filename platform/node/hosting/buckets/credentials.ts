/** Caches the credentials that the app's function returns, and renews them before they expire. */
import { HarmonyError, messageOf } from '../../../../src/base/errors.ts'
import { invalid } from '../../../../src/kv/options/options.ts'

/** As the credential providers of the AWS SDK return them. */
export interface Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
  readonly expiration?: Date | undefined
}

/**
 * Returns the keys for a bucket. The host reads no AWS profile, and contacts no metadata service,
 * so pass a provider of the AWS SDK to use a role. It is called at least every five minutes, and
 * when the bucket refuses the keys. If it throws or takes 15 seconds, the previous keys are used
 * until they expire. `--backup-credentials` names a module whose default export is this function.
 */
export type CredentialProvider = () => Credentials | Promise<Credentials>

const cachedMsMax = 5 * 60_000

const remainingMs = ({ expiration }: Credentials): number =>
  (expiration?.getTime() ?? Number.POSITIVE_INFINITY) - Date.now()

export class CredentialCache {
  private readonly provider: CredentialProvider
  private readonly timeoutMs: number
  private readonly signal: AbortSignal
  private cached: { readonly credentials: Credentials; readonly renewAtMs: number } | undefined
  private renewal: Promise<Credentials> | undefined

  constructor(provider: CredentialProvider, timeoutMs: number, signal: AbortSignal) {
    this.provider = provider
    this.timeoutMs = timeoutMs
    this.signal = signal
  }

  /** Concurrent requests share one call of the provider. @throws TIMEOUT, VALIDATION */
  async get(): Promise<Credentials> {
    if (this.cached !== undefined && Date.now() < this.cached.renewAtMs) return this.cached.credentials
    this.renewal ??= this.renew().finally(() => {
      this.renewal = undefined
    })
    return this.renewal
  }

  /** After the service has refused credentials. Resolves with whether the provider has others. */
  async replace(refused: Credentials): Promise<boolean> {
    if (this.cached?.credentials === refused) this.cached = undefined
    const next = await this.get()
    return (['accessKeyId', 'secretAccessKey', 'sessionToken'] as const).some(name => next[name] !== refused[name])
  }

  private async renew(): Promise<Credentials> {
    const credentials = await this.ask().then(checked, cause => {
      if (this.cached !== undefined && remainingMs(this.cached.credentials) > 0) return this.cached.credentials
      throw new HarmonyError('TIMEOUT', `backup.credentials has failed: ${messageOf(cause)}`, { cause })
    })
    this.cached = { credentials, renewAtMs: Date.now() + Math.min(cachedMsMax, remainingMs(credentials) / 2) }
    return credentials
  }

  private async ask(): Promise<Credentials> {
    const { provider, signal, timeoutMs } = this
    let giveUp = (): void => {}
    const late = new Promise<never>((_, reject) => {
      giveUp = () => reject(new Error(`no answer within ${timeoutMs} ms`))
    })
    const timer = setTimeout(giveUp, timeoutMs)
    signal.addEventListener('abort', giveUp)
    try {
      return await Promise.race([provider(), late])
    } finally {
      clearTimeout(timer)
      signal.removeEventListener('abort', giveUp)
    }
  }
}

const isText = (value: unknown): value is string => typeof value === 'string' && value !== ''

/** The error does not show the value, which may contain a secret. */
function checked(given: Partial<Credentials> | undefined): Credentials {
  const { accessKeyId, secretAccessKey, sessionToken, expiration } = given ?? {}
  const isDate = expiration === undefined || (expiration instanceof Date && !Number.isNaN(expiration.getTime()))
  if (isText(accessKeyId) && isText(secretAccessKey) && (!sessionToken || isText(sessionToken)) && isDate)
    return { accessKeyId, secretAccessKey, sessionToken, expiration }
  throw invalid(
    'backup.credentials must return the texts accessKeyId and secretAccessKey, and may add the text sessionToken and the Date expiration',
  )
}
