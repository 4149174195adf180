/** Reads and writes keys for the panel. Keys and values come and go as text. */

import type { Consistency, Database, KeyPart, Range } from '../../../src/api/types.ts'
import { HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import { keyToText } from '../../../src/kv/database/text/tagged-json.ts'
import { editableOf, isPlainText, parseEdited } from '../editable.ts'
import { editableKey, formatKey, formatValue, type Parsed, parseFilter, parseKey } from '../format.ts'
import { type InSpace, local, type Paging, pageOf, spaceOf } from './place.ts'

export interface AtKey extends InSpace {
  readonly key: string
}

export const keysOf = (db: Database) => ({
  async keys(asked: InSpace & Paging & { readonly filter: string }) {
    const { after, filter, rows } = asked
    // The next possible tuple: bytes sort before all other types, and the empty bytes first.
    const start = after === undefined ? {} : { start: [...taken(parseKey(after)), new Uint8Array(0)] }
    const read = async (range: Range | undefined) => {
      const listed = []
      const entries = spaceOf(db, asked).scan({ ...range, ...start }, { ...local, limit: rows + 1 })
      // One value at a time is decoded, because each may have 16 MiB.
      for await (const { key, value, version } of entries)
        listed.push({ key: editableKey(key), label: formatKey(key), value: formatValue(value, 220), version })
      return listed
    }
    const found = await read(taken(parseFilter(filter))).catch(error => {
      // Rules open whole parts: ["user"] may be readable, and ["users"] not.
      if (isHarmonyError(error, 'FORBIDDEN') && filter.trim() !== '') return read({ prefix: taken(parseKey(filter)) })
      throw error
    })
    const { storage, spaces } = db.status()
    const inSpaces = spaces.reduce((sum, { keys }) => sum + keys, 0)
    const total = spaces.find(({ name }) => keyToText(name) === asked.space)?.keys ?? storage.keys - inSpaces
    return { ...pageOf(found, asked, ({ key }) => key), total }
  },

  async getKey(asked: AtKey & { readonly consistency: Consistency }) {
    const entry = await spaceOf(db, asked).getEntry(keyOf(asked), { consistency: asked.consistency })
    if (entry === undefined) return undefined
    const { value, version } = entry
    const { text, kept } = editableOf(value, 0)
    const isPlain = typeof value === 'string' && kept.size === 0 && isPlainText(value) && !/[\r\n]/.test(value)
    return { value: formatValue(value), version, text: isPlain ? value : text, isWhole: kept.size === 0 }
  },

  async putKey(asked: AtKey & { readonly text: string }) {
    const { text } = asked
    const [space, key] = [spaceOf(db, asked), keyOf(asked)]
    // A guest may be allowed to write what it cannot read.
    const kept = text.includes('$kept') ? editableOf(await space.get(key)).kept : undefined
    const value = isPlainText(text) ? text : parseEdited(text, kept)
    return { value: formatValue(value), version: (await space.put(key, value)).version }
  },

  deleteKey: async (asked: AtKey) => spaceOf(db, asked).delete(keyOf(asked)),
})

const keyOf = ({ key }: AtKey): readonly KeyPart[] => taken(parseKey(key))

function taken<T>(parsed: Parsed<T>): T {
  if (parsed.ok) return parsed.value
  throw new HarmonyError('INVALID_KEY', parsed.message)
}
