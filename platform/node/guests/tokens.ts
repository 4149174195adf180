/**
 * Verifies tokens (JWT) with `jose`. A token is accepted only with a public key of its issuer that
 * is meant for signatures, and for the token's algorithm.
 */
import { createLocalJWKSet, decodeJwt, errors, type JSONWebKeySet, type JWTVerifyOptions, jwtVerify } from 'jose'
import type { TokenCheck, TokenKeys, TokenVerifier } from '../../../src/hosting/sync/server/guest-host.ts'
import { type KeySet, type KeyTimes, PublishedKeys } from './published-keys.ts'

const algorithms = [
  ...['EdDSA', 'Ed25519'],
  ...['ES256', 'ES384', 'ES512'],
  ...['RS256', 'RS384', 'RS512'],
  ...['PS256', 'PS384', 'PS512'],
]

/** @param report Hears when a key server fails. */
export function createTokenVerifier(report: (error: unknown) => void, times?: KeyTimes): TokenVerifier {
  const given = new WeakMap<object, KeySet>()
  const published = new Map<string, PublishedKeys>()

  async function withPublished(token: string, url: string, options: JWTVerifyOptions): Promise<TokenCheck> {
    const source = published.get(url) ?? new PublishedKeys(url, report, times)
    published.set(url, source)
    const known = await source.known()
    const check = known && (await checked(token, known.keys, options))
    if (known !== undefined && (check !== wrongSignature || known.areNew)) return check!
    // The login may have begun to sign with another key.
    const keys = await source.next()
    return keys === undefined ? { type: 'no keys' } : checked(token, keys, options)
  }

  return {
    claimsOf(token) {
      try {
        return decodeJwt(token)
      } catch {
        return undefined
      }
    },
    verify(token: string, jwks: TokenKeys, nowMs: number, toleranceMs: number) {
      const options = { algorithms, currentDate: new Date(nowMs), clockTolerance: toleranceMs / 1000 }
      if (typeof jwks === 'string') return withPublished(token, jwks, options)
      const keys = given.get(jwks) ?? createLocalJWKSet(jwks as JSONWebKeySet)
      given.set(jwks, keys)
      return checked(token, keys, options)
    },
  }
}

const wrongSignature: TokenCheck = {
  type: 'refused',
  why: 'its signature is wrong. Check jwks of the login in defineRules',
}

/** @throws If a key is unusable, such as an RSA key of less than 2,048 bits. */
async function checked(
  token: string,
  keys: Parameters<typeof jwtVerify>[1] | Awaited<ReturnType<KeySet>>,
  options: JWTVerifyOptions,
): Promise<TokenCheck> {
  try {
    await jwtVerify(token, keys as KeySet, options)
    return { type: 'valid' }
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) return refusalOf(error)
    for await (const key of error) {
      const check = await checked(token, key, options).catch(() => wrongSignature)
      if (check !== wrongSignature) return check
    }
    return wrongSignature
  }
}

function refusalOf(error: unknown): TokenCheck {
  if (error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed)
    return wrongSignature
  if (error instanceof errors.JWTExpired) return { type: 'expired' }
  if (!(error instanceof errors.JOSEError) || error instanceof errors.JWKSInvalid) throw error
  const isEarly = error instanceof errors.JWTClaimValidationFailed && error.reason === 'check_failed'
  // These messages speak of the token alone.
  return {
    type: 'refused',
    why: isEarly ? 'it is not valid yet. Check the clocks of the host and the login server' : error.message,
  }
}
