/** What the parts of a source share: the database, its spaces, and pages of rows. */

import type { Database, KeySpace } from '../../../src/api/types.ts'
import { HarmonyError, unwrap } from '../../../src/base/errors.ts'
import { type Inside, insideKey } from '../../../src/kv/database/inside.ts'
import { parseKey } from '../../../src/kv/database/text/tagged-json.ts'

export interface InSpace {
  /** The name as a JSON array, or '' for the database itself. */
  readonly space: string
}

export interface Paging {
  /** `Page.next` of the page before. */
  readonly after?: string | undefined
  readonly rows: number
}

export interface Page<Row> {
  readonly rows: readonly Row[]
  /** Undefined on the last page. */
  readonly next: string | undefined
}

/** Of the lists that have no pages. */
export const listedMax = 200

/** Lists work without a quorum, and do not wait long. */
export const local = { consistency: 'local', timeoutMs: 5_000 } as const

export const spaceOf = (db: Database, { space }: InSpace): KeySpace =>
  space === '' ? db : db.space(unwrap(parseKey(space)))

/** @param found Up to one more than a page has. */
export function pageOf<T>(found: readonly T[], { rows }: Paging, cursorOf: (last: T) => string): Page<T> {
  return { rows: found.slice(0, rows), next: found.length > rows ? cursorOf(found[rows - 1]!) : undefined }
}

/** @throws VALIDATION */
export function insideOf(db: unknown): Inside {
  const inside = (db as { readonly [insideKey]?: () => Inside } | undefined)?.[insideKey]?.()
  if (inside !== undefined) return inside
  const message = 'mountDevtools takes an open database of this version: mountDevtools(await openDatabase(…))'
  throw new HarmonyError('VALIDATION', message)
}
