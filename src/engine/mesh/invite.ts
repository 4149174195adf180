/**
 * Invitations: tokens that any member can sign, for apps without a login server. A JWT (RFC 7519)
 * with an Ed25519 signature of a key that all members derive from the secret.
 */
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { base64UrlEncode } from '../../base/base64.ts'
import { encodeText } from '../../base/text.ts'
import { makeIdentity, signAs } from './identity.ts'
import { deriveRoomKey } from './room-key.ts'
import type { Identity } from './types.ts'

const label = encodeText('harmonydb invite key v1')
export const inviteIssuer = 'harmonydb'

export interface Invitation {
  readonly sub: string
  readonly claims: Readonly<Record<string, unknown>>
  readonly issuedMs: number
  readonly expiresMs: number
}

/** @param secret A generated one. */
export function deriveInviteIdentity(room: string, secret: string): Identity {
  return makeIdentity(hkdf(sha256, deriveRoomKey(room.normalize('NFC'), secret), undefined, label, 32))
}

/** @throws TypeError if the claims are not JSON. */
export function signInvitation(room: string, secret: string, invitation: Invitation): string {
  const { sub, claims, issuedMs, expiresMs } = invitation
  const part = (value: object): string => base64UrlEncode(encodeText(JSON.stringify(value)))
  const payload = { ...claims, iss: inviteIssuer, sub, iat: issuedMs / 1000, exp: expiresMs / 1000 }
  const signed = `${part({ alg: 'EdDSA', typ: 'JWT' })}.${part(payload)}`
  return `${signed}.${base64UrlEncode(signAs(deriveInviteIdentity(room, secret), encodeText(signed)))}`
}
