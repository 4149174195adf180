/**
 * X25519 (RFC 7748). As with `ed25519.ts`, Node's OpenSSL computes the same bytes as the library,
 * faster and in constant time.
 */
import { pow } from '@noble/curves/abstract/modular.js'
import { montgomery } from '@noble/curves/abstract/montgomery.js'

export const x25519Bytes = 32
const basePoint = Uint8Array.from({ length: x25519Bytes }, (_, i) => (i === 0 ? 9 : 0))

const prime = 2n ** 255n - 19n

/**
 * The library's ladder with the parameters of the RFC. Its own `x25519` brings a second Ed25519
 * along: 7 kB more to download, and 20 ms more to load.
 */
const createLadder = () =>
  montgomery({
    P: prime,
    type: 'x25519',
    powPminus2: x => pow(x, prime - 2n, prime),
    adjustScalarBytes(scalar) {
      const bytes = Uint8Array.from(scalar)
      bytes[0]! &= 0xf8
      bytes[31] = (bytes[31]! & 0x7f) | 0x40
      return bytes
    },
  })
/** Made at its first use, because a database without a room has none. */
let ladder: ReturnType<typeof createLadder> | undefined

/** The part of `node:crypto` that is used here. */
interface OpenSsl {
  createPrivateKey(key: object): object
  createPublicKey(key: object): object
  diffieHellman(keys: { readonly privateKey: object; readonly publicKey: object }): Uint8Array
}

interface Runtime {
  readonly process?: { getBuiltinModule?(name: string): unknown }
}

const openSsl = (globalThis as Runtime).process?.getBuiltinModule?.('node:crypto') as OpenSsl | undefined

export const x25519PublicKey = (secret: Uint8Array): Uint8Array => x25519(secret, basePoint)!

/** Undefined for a point of low order, with which the result would not depend on the secret. */
export function x25519(secret: Uint8Array, point: Uint8Array): Uint8Array | undefined {
  return (openSsl && byOpenSsl(openSsl, secret, point)) ?? x25519InScript(secret, point)
}

export function x25519InScript(secret: Uint8Array, point: Uint8Array): Uint8Array | undefined {
  ladder ??= createLadder()
  try {
    return ladder.getSharedSecret(secret, point)
  } catch {
    return undefined
  }
}

/** Undefined if the platform refuses the point, or has no raw keys. */
function byOpenSsl(runtime: OpenSsl, secret: Uint8Array, point: Uint8Array): Uint8Array | undefined {
  try {
    const privateKey = runtime.createPrivateKey({ key: secret, format: 'raw-private', asymmetricKeyType: 'x25519' })
    const publicKey = runtime.createPublicKey({ key: point, format: 'raw-public', asymmetricKeyType: 'x25519' })
    return new Uint8Array(runtime.diffieHellman({ privateKey, publicKey }))
  } catch {
    return undefined
  }
}
