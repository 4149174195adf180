/** The login of a device, and the host's check of its tokens. They have the form of a JWT. */
import { base64UrlDecode, base64UrlEncode } from '../../../src/base/base64.ts'
import { decodeText, encodeText } from '../../../src/base/text.ts'
import type { Clock } from '../../../src/platform.ts'
import type { Context } from './context.ts'

export class Login {
  state: 'well' | 'slow' | 'hangs' | 'throws' | 'null once' = 'well'
  validMs = 365 * 86_400_000
  private readonly context: Context

  constructor(context: Context) {
    this.context = context
  }

  async token(sub: string, page: Clock): Promise<string | null> {
    const { state } = this
    const isAlwaysSlow = this.context.traits.includes('a slow login')
    if (state === 'throws') throw new Error('the login does not answer')
    if (state === 'null once') {
      this.state = 'well'
      return null
    }
    if (state !== 'well') await new Promise<void>(resolve => state === 'slow' && page.after(8000, resolve))
    else if (isAlwaysSlow) await new Promise<void>(resolve => page.after(2500, resolve))
    const claims = { iss: 'app', sub, expiresMs: this.context.wallMs + this.validMs }
    return `head.${base64UrlEncode(encodeText(JSON.stringify(claims)))}.signature`
  }
}

export const idOf = (user: string): string => `token:${user}`
export const userOf = (id: string): string => id.replace('token:', '')

export const authenticate = async (token: string): Promise<{ sub: string; expiresMs: number }> =>
  JSON.parse(decodeText(base64UrlDecode(token.split('.')[1]!)!)!)
