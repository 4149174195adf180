/** The routes of Supabase Auth that a sign-in by password needs. Every password is right. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'

const lifeSeconds = 3600

export async function startSupabase() {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const header = { alg: 'ES256', kid: 'one' }
  /** The user of each refresh token. */
  const sessions = new Map<string, string>()

  async function sessionOf(sub: string, ageSeconds = 0) {
    const iat = Math.floor(Date.now() / 1000) - ageSeconds
    const claims = { iss: `${mock.url}/auth/v1`, aud: 'authenticated', sub, iat, exp: iat + lifeSeconds }
    const refreshToken = randomUUID()
    sessions.set(refreshToken, sub)
    return {
      access_token: await new SignJWT(claims).setProtectedHeader(header).sign(privateKey),
      token_type: 'bearer',
      expires_in: lifeSeconds,
      expires_at: claims.exp,
      refresh_token: refreshToken,
      user: { id: sub, aud: claims.aud },
    }
  }

  async function answer(request: IncomingMessage): Promise<[status: number, body?: unknown]> {
    if (request.method === 'OPTIONS') return [204]
    const field = async (name: string) => ((await json(request)) as Record<string, string>)[name]!
    switch (request.url) {
      case '/auth/v1/.well-known/jwks.json':
        return [200, { keys: [{ ...(await exportJWK(publicKey)), ...header }] }]
      case '/auth/v1/token?grant_type=password':
        return [200, await sessionOf((await field('email')).split('@')[0]!)]
      case '/auth/v1/token?grant_type=refresh_token': {
        const user = sessions.get(await field('refresh_token'))
        if (user !== undefined) return [200, await sessionOf(user)]
        return [400, { error_code: 'refresh_token_not_found', msg: 'Invalid Refresh Token' }]
      }
      case '/auth/v1/logout?scope=local':
        return [204]
      default:
        return [404]
    }
  }

  const server = createServer((request, response) => {
    if (mock.state === 'unreachable') return void response.destroy()
    if (mock.state === 'silent') return
    const cors = { 'access-control-allow-origin': '*', 'access-control-allow-headers': '*, authorization' }
    answer(request).then(
      ([status, body]) => response.writeHead(status, { ...cors, connection: 'close' }).end(JSON.stringify(body)),
      () => response.destroy(),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const mock = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    state: 'up' as 'up' | 'unreachable' | 'silent',
    /** Its access token has expired, and its refresh token is valid. */
    sessionOfYesterday: (user: string): Promise<unknown> => sessionOf(user, 86_400),
    endSessions: () => sessions.clear(),
    stop: () => server.close().closeAllConnections(),
  }
  return mock
}
