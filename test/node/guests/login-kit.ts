/**
 * A login server for tests: keys that sign tokens, and an HTTP server on loopback that lists them.
 */
import { createPublicKey, generateKeyPairSync, sign } from 'node:crypto'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'

export const issuer = 'https://login.example'

export interface Signer {
  readonly jwk: object
  /** For the user `ada` and the audience `shop`, issued now and valid for an hour. */
  token(claims?: object, header?: object): string
}

const algorithms = { ed25519: 'EdDSA', ec: 'ES256', rsa: 'RS256' }

export function newSigner(kid: string | undefined, type: keyof typeof algorithms = 'ed25519'): Signer {
  // As text, because Node can deadlock when it exports a freshly generated key object as a JWK.
  const pair = generateKeyPairSync(type as 'rsa', {
    ...{ modulusLength: 2048, namedCurve: 'P-256' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  })
  const encoded = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  return {
    jwk: { ...createPublicKey(pair.publicKey).export({ format: 'jwk' }), kid },
    token(claims, header) {
      const iat = Date.now() / 1000
      const head = encoded({ alg: algorithms[type], kid, ...header })
      const body = encoded({ iss: issuer, aud: 'shop', sub: 'ada', iat, exp: iat + 3600, ...claims })
      const key = { key: pair.privateKey, dsaEncoding: 'ieee-p1363' } as const
      const signature = sign(type === 'ed25519' ? null : 'sha256', Buffer.from(`${head}.${body}`), key)
      return `${head}.${body}.${signature.toString('base64url')}`
    },
  }
}

export interface KeyServer extends Disposable {
  readonly url: string
  signers: readonly Signer[]
  /** How many of the next requests get status 503. */
  failures: number
  requests: number
}

export async function startKeyServer(...signers: readonly Signer[]): Promise<KeyServer> {
  const server = createServer((_request, response) => {
    state.requests++
    response.statusCode = state.failures-- > 0 ? 503 : 200
    response.end(JSON.stringify({ keys: state.signers.map(({ jwk }) => jwk) }))
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  const state: KeyServer = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/keys`,
    signers,
    failures: 0,
    requests: 0,
    [Symbol.dispose]: () => void server.close(),
  }
  return state
}
