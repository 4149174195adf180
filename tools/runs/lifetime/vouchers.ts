/** The vouchers of the simulated app, which pay a bill (`bills.ts`). The schema makes their ids. */
import { hexEncode } from '../../../src/base/hex.ts'
import { randomBytes } from '../../../src/base/random.ts'
import type { Installation } from './items.ts'
import type { Fields } from './releases.ts'

export function vouchersCollection({ random }: Installation) {
  const validate = (input: unknown) => {
    const { id = hexEncode(randomBytes(random, 8)), ...fields } = input as Fields
    return { value: { id, ...fields } }
  }
  return { schema: { '~standard': { version: 1, vendor: 'harmonydb', validate } }, key: 'id' } as const
}
