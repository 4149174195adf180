/**
 * HarmonyDB with the records in two spaces, so that every transfer is a transaction across spaces.
 * Each record is in both: the first one of a transaction is changed in one space, and the second
 * one in the other. Its counter is the sum of the two.
 */
import type { Database } from '../../../src/api/types.ts'
import type { Store } from './store.ts'

export const spacesEngine = 'harmonydb-spaces'

export function harmonySpaces(db: Database): Required<Pick<Store<Uint8Array>, 'batch' | 'get' | 'transact'>> {
  // When they are used: earlier releases have no spaces, and are measured with the same program.
  const both = () => [db.space('one'), db.space('other')] as const
  return {
    batch: rows =>
      Promise.all(both().map(space => space.batch(rows.map(({ key, value }) => ({ type: 'put', key, value }))))),
    async get(key) {
      const [one, other] = both()
      const [value, more] = await Promise.all([one.get<Uint8Array>(key), other.get<Uint8Array>(key)])
      if (value === undefined || more === undefined) return undefined
      const counter = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset + 4, 4)
      counter(value).setUint32(0, counter(value).getUint32(0, true) + counter(more).getUint32(0, true), true)
      return value
    },
    transact: (keys, change) => {
      const [one, other] = both()
      return one.transaction(async tx => {
        const parts = [tx, tx.in(other)]
        const values = await Promise.all(keys.map((key, i) => parts[i]!.get<Uint8Array>(key)))
        for (const [i, value] of change(values).entries()) parts[i]!.put(keys[i]!, value)
      })
    },
  }
}
