/**
 * Loads the large Unicode tables only when they are needed: at `openDatabase` if the app declares
 * an index with `words` or `fold`, and otherwise before the first write to a collection that has
 * one in the catalog, or the first query with `alphabetical`.
 */
import { assert } from '../../../base/assert.ts'
import { lazyExport } from '../../../kv/database/layers/load-part.ts'
import type { TextRules } from './text-rules.ts'

/** How an index treats text. */
export interface TextOptions {
  /** The fields whose words follow the columns. */
  readonly words?: readonly string[] | undefined
  /** Strings in the columns count without case. */
  readonly fold?: true | undefined
}

/** A collection, as it is declared or stored. */
interface Indexed {
  readonly indexes: readonly TextOptions[]
}

export const isTextual = ({ words, fold }: TextOptions): boolean => words !== undefined || fold === true

/** Stands for a use of the tables that no collection declares. */
export const anyText: Indexed = { indexes: [{ fold: true }] }

const lazyRules = lazyExport(() => import('./text-rules.ts'), 'textRules')

/** For hosts and simulations, which import the tables themselves because they cannot wait. */
export function provideTextRules(rules: TextRules): void {
  lazyRules.loaded = rules
}

export const needsLoading = (collection: Indexed | undefined): boolean =>
  lazyRules.loaded === undefined && collection?.indexes.some(isTextual) === true

/**
 * Undefined if there is nothing to wait for.
 * @throws TIMEOUT if the script cannot be loaded.
 */
export function loadTextRules(...collections: readonly (Indexed | undefined)[]): Promise<unknown> | undefined {
  return collections.some(needsLoading) ? lazyRules.load() : undefined
}

export function loadedTextRules(): TextRules {
  assert(lazyRules.loaded !== undefined, 'the Unicode tables are loaded before words, fold or alphabetical is used')
  return lazyRules.loaded
}
