/** Reads `arguments.txt`, which has the arguments of `db.draft` that the releases have written. */
import { readFileSync } from 'node:fs'
import { decodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { hexDecode } from '../../../src/base/hex.ts'

export interface Written {
  /** The id of the draft, which a later one may name as its creator. */
  readonly id: string
  readonly mutator: string
  readonly bytes: Uint8Array
}

export interface Golden extends Written {
  readonly release: string
  /** The drafts of one case share it. */
  readonly title: string
}

export const goldenFile = new URL('arguments.txt', import.meta.url)

/** Includes the calls of the app's own mutator, on which some cases build. */
export const goldenDrafts = (): Golden[] =>
  readFileSync(goldenFile, 'utf8')
    .split(/\r?\n/)
    .filter(line => /^\d/.test(line))
    .map(line => {
      const [release, title, id, mutator, hex] = line.split(' | ')
      return { release: release!, title: title!, id: id!, mutator: mutator!, bytes: hexDecode(hex!)! }
    })

const isBuiltIn = ({ mutator }: Written): boolean => mutator.startsWith('draft.')

export const goldenArguments = (): Golden[] => goldenDrafts().filter(isBuiltIn)

/** The fields of an argument, and its notes, such as `names.left`. An empty list does not count. */
export function partsOf({ bytes }: Written): string[] {
  const argument = decodeArgument(bytes) as Record<string, object | undefined>
  const keysOf = (fields: object = {}): string[] =>
    Object.entries(fields).flatMap(([key, value]) => (value === undefined || value.length === 0 ? [] : key))
  const notesIn = (field: string) => keysOf(argument[field]).flatMap(key => (key[0] === '[' ? [] : `${field}.${key}`))
  return [...keysOf(argument), ...['names', 'parsing', 'claim'].flatMap(notesIn)]
}

/** Replaces the random ids of these drafts by their positions, so that two runs can be compared. */
export function withNumberedIds(drafts: readonly Written[]) {
  const hexOf = (text: string): string => Buffer.from(text).toString('hex')
  return drafts.map(({ mutator, bytes }) => ({
    mutator,
    hex: drafts.reduce(
      (hex, { id }, at) => hex.replaceAll(hexOf(id), `(draft ${at})`),
      Buffer.from(bytes).toString('hex'),
    ),
  }))
}
