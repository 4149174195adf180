/** Keys for tests that encrypt without a host. */
import type { Encryption } from '../../src/base/encryption.ts'
import { seededRandom } from '../../src/base/random.ts'
import { encryptionFrom } from '../../src/kv/database/encryption.ts'

export const fixedKey = (fill = 7): Encryption =>
  encryptionFrom(new Uint8Array(32).fill(fill), seededRandom(`nonces ${fill}`))

/** For `describe.each`: title and key. */
export const withAndWithoutKey: readonly (readonly [string, Encryption | undefined])[] = [
  ['', undefined],
  [', encrypted', fixedKey()],
]
