/**
 * The keys that a login publishes at one address (JWKS). `jose` fetches and selects them. This file
 * decides when: tokens of strangers must not flood the key server, and a short outage of it must
 * not lock users out.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { type createLocalJWKSet, createRemoteJWKSet } from 'jose'

export type KeySet = (...token: Parameters<ReturnType<typeof createLocalJWKSet>>) => ReturnType<Remote>
type Remote = ReturnType<typeof createRemoteJWKSet>

export interface KeyTimes {
  /** A monotonic clock. */
  readonly now: () => number
  /** Between two requests to the key server. */
  readonly pauseMs: number
}

/** Keys are fetched again after this time, so that a withdrawn one is refused. */
const freshMs = 10 * 60_000
/** How long keys stay in use while the key server fails. */
const usableMs = 60 * 60_000
const fetchMs = 5_000
const realTimes: KeyTimes = { now: () => performance.now(), pauseMs: 2_000 }

export class PublishedKeys {
  private readonly url: string
  private readonly report: (error: unknown) => void
  private readonly times: KeyTimes
  private readonly remote: Remote
  private fetchedMs = Number.NEGATIVE_INFINITY
  private askedMs = Number.NEGATIVE_INFINITY
  private asking: Promise<KeySet | undefined> | undefined

  constructor(url: string, report: (error: unknown) => void, times = realTimes) {
    this.url = url
    this.report = report
    this.times = times
    // It fetches only when it is told to.
    const never = Number.POSITIVE_INFINITY
    this.remote = createRemoteJWKSet(new URL(url), {
      timeoutDuration: fetchMs,
      cacheMaxAge: never,
      cooldownDuration: never,
    })
  }

  /** The keys that may be used without a request. Undefined if there are none. */
  async known(): Promise<{ readonly keys: KeySet; readonly areNew: boolean } | undefined> {
    const ageMs = this.times.now() - this.fetchedMs
    if (ageMs >= usableMs) return undefined
    if (ageMs < freshMs) return { keys: this.remote, areNew: false }
    const { hasFailed } = this
    const next = this.next()
    // During an outage, each sign-in would wait for a request that fails.
    return { keys: this.remote, areNew: !hasFailed && (await next) !== undefined }
  }

  /** The answer to the next request, which all callers share. Undefined if it fails. */
  next(): Promise<KeySet | undefined> {
    this.asking ??= this.ask().finally(() => {
      this.asking = undefined
    })
    return this.asking
  }

  private get hasFailed(): boolean {
    return this.askedMs > this.fetchedMs
  }

  private async ask(): Promise<KeySet | undefined> {
    const { now, pauseMs } = this.times
    await sleep(Math.max(0, this.askedMs + pauseMs - now()), undefined, { ref: false })
    try {
      await this.remote.reload()
      this.fetchedMs = this.askedMs = now()
      return this.remote
    } catch (cause) {
      if (!this.hasFailed)
        this.report(
          new Error(`the key server ${this.url} has not answered with keys; check jwks of the login in defineRules`, {
            cause,
          }),
        )
      this.askedMs = now()
      return undefined
    }
  }
}
