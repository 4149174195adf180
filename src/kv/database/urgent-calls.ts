/**
 * A read and a write that overtake large transfers, for the signs of life of `harmonydb/locks`.
 * Apps do not get them, because they keep no order with other calls.
 */
import type { AbortSignalLike, Check, Entry, Key } from '../../api/types.ts'
import { encodeKey } from '../encoding/key.ts'
import { encodeValue } from '../encoding/value-encode.ts'
import { readDefaults, timeoutMsDefault } from '../options/options.ts'
import { checkOf } from '../ports/conflicts.ts'
import { EntryReader } from '../ports/entries.ts'
import type { Data } from '../ports/ports.ts'
import { unlessAborted } from './abort.ts'
import { decodeEntry } from './reads/reader.ts'

export interface UrgentCalls {
  /** Reads these keys linearizably, in one state. Absent ones are left out. */
  entries(keys: readonly Key[], signal: AbortSignalLike): Promise<Entry[]>
  /** Stores one value under all these keys. @throws As `Database.batch`. */
  put(keys: readonly Key[], value: unknown, check: readonly Check[], signal: AbortSignalLike): Promise<void>
}

export const urgentCalls = (core: Data): UrgentCalls => ({
  async entries(keys, signal) {
    const encoded = keys.map(key => encodeKey(key))
    const reading = core.getMany(encoded, { ...readDefaults, isUrgent: true })
    const reader = new EntryReader(await unlessAborted(reading, signal, false))
    const entries: Entry[] = []
    while (reader.next()) if (reader.present) entries.push(decodeEntry(reader))
    return entries
  },
  async put(keys, value, check, signal) {
    const ops = keys.map(key => ({ type: 'put', key: encodeKey(key), value: encodeValue(value) }) as const)
    const checks = check.map(({ key, version }) => checkOf(encodeKey(key), version, 'version'))
    const write = { ops, checks, isUrgent: true, idempotencyKey: undefined, timeoutMs: timeoutMsDefault }
    await unlessAborted(core.write(write), signal, true)
  },
})
