import crypto from 'node:crypto'
import { getPublicKey } from '@noble/ed25519'
import { afterEach, expect, it, vi } from 'vitest'
import { hexDecode, hexEncode } from '../../../../src/base/hex.ts'

const bytes = (hex: string): Uint8Array => hexDecode(hex) as Uint8Array
const url = new URL('../../../../src/base/ed25519.ts', import.meta.url).href
let loads = 0
/** Each time a new module, because it looks for OpenSSL only when it is loaded. */
const load = (): Promise<typeof import('../../../../src/base/ed25519.ts')> => import(`${url}?${loads++}`)

afterEach(() => vi.restoreAllMocks())

for (const host of ['with OpenSSL', 'in JavaScript'] as const) {
  it(`signs and verifies as RFC 8032 says, ${host}`, async () => {
    const getBuiltinModule = vi.spyOn(process, 'getBuiltinModule')
    if (host === 'in JavaScript') getBuiltinModule.mockReturnValue(undefined)
    const { isSignature, publicKeyOf, sign } = await load()
    expect(getBuiltinModule).toHaveBeenCalledWith('node:crypto')
    // Test 3 of section 7.1.
    const seed = bytes('c5aa8df43f9f837bedb7442f31dcb7b166d38535076f094b85ce3a2e0b4458f7')
    const message = bytes('af82')
    const publicKey = publicKeyOf(seed)
    expect(hexEncode(publicKey)).toBe('fc51cd8e6218a1a38da47ed00230f0580816ed13ba3303ac5deb911548908025')
    for (let n = 0; n < 20; n++) {
      const other = new Uint8Array(32).fill(n * 13)
      expect(publicKeyOf(other)).toEqual(getPublicKey(other))
    }
    const signature = sign(seed, publicKey, message)
    expect(hexEncode(signature)).toBe(
      '6291d657deec24024827e69c3abe01a30ce548a284743a445e3680d7db5ac3ac18ff9b538d16f290ae67f760984dc6594a7c15e9716ed28dc027beceea1ec40a',
    )
    expect(isSignature(signature, message, publicKey)).toBe(true)
    expect(isSignature(signature, Uint8Array.of(1, 2), publicKey)).toBe(false)
    expect(isSignature(signature.with(3, 0), message, publicKey)).toBe(false)
    expect(isSignature(signature, message, publicKeyOf(new Uint8Array(32).fill(9)))).toBe(false)
    expect(isSignature(signature.subarray(1), message, publicKey)).toBe(false)
    expect(isSignature(signature, message, new Uint8Array(32).fill(255))).toBe(false)
    expect(isSignature(signature, message, new Uint8Array(3))).toBe(false)
  })
}

it.each([
  ['trusts the public key that it gets', (x: string) => ({ export: () => ({ x }) })],
  [
    'compares the public key with the private one',
    () => {
      throw new Error('they differ')
    },
  ],
])('finds the public key where a host %s', async (_, fromJwk) => {
  const createPrivateKey = (input: crypto.JsonWebKeyInput | crypto.PrivateKeyInput): unknown =>
    input.format === 'jwk' ? fromJwk((input.key as { x: string }).x) : crypto.createPrivateKey(input)
  vi.spyOn(process, 'getBuiltinModule').mockReturnValue({ ...crypto, createPrivateKey } as never)
  const { publicKeyOf } = await load()
  const seed = new Uint8Array(32).fill(7)
  expect(publicKeyOf(seed)).toEqual(getPublicKey(seed))
})
