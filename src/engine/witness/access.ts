/**
 * How a device proves its right to a log on a witness. It signs the challenge of its connection
 * with the *access key*, which all members derive from the room's secret. The name of the log is
 * the hash of the public half. So the witness stores no credential, and no stranger can take a
 * name.
 */
import { concatBytes } from '../../base/bytes.ts'
import { isSignature } from '../../base/ed25519.ts'
import type { PeerId } from '../../base/ids.ts'
import { encodeText } from '../../base/text.ts'
import { idOfKey, signAs } from '../mesh/identity.ts'
import type { Identity } from '../mesh/types.ts'
import { protocolVersion, type Request } from './wire.ts'

const signed = (challenge: Uint8Array, device: PeerId): Uint8Array =>
  concatBytes(encodeText(`harmonydb witness hello v1 ${device}`), challenge)

export const helloOf = (access: Identity, challenge: Uint8Array, device: PeerId): Request<'hello'> => ({
  type: 'hello',
  version: protocolVersion,
  publicKey: access.publicKey,
  signature: signAs(access, signed(challenge, device)),
  device,
})

/** Undefined if the signature is wrong. */
export const provenName = ({ publicKey, signature, device }: Request<'hello'>, challenge: Uint8Array) =>
  isSignature(signature, signed(challenge, device), publicKey) ? idOfKey(publicKey) : undefined
