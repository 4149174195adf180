/**
 * Reports where an app's declaration does not fit its stored documents: a default that they lack,
 * or an index column such as `a.b` that is meant as a nested path. Reads never run the schema, so
 * each database handle looks once at a sample of each collection.
 */
import { HarmonyError } from '../../../base/errors.ts'
import { readOptions, shown } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { collectionIn, type StoredCollection } from '../format/catalog.ts'
import type { KnownCatalog } from '../format/known-catalog.ts'
import { type Fields, rowsOf } from '../format/layout.ts'
import { schemaVersionOf, storedFields } from '../format/stored-document.ts'
import { filledIn } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { hasDottedName, pathRefusal } from '../schema/dotted-names.ts'
import { carriedOut, probed } from '../schema/validation.ts'

/** The number of documents that are sampled from each end of the collection. */
const sampleSize = 32
const local = readOptions({ consistency: 'local' })

export class Survey {
  private readonly core: Data
  private readonly left: Set<Definition>
  private readonly onError: (error: HarmonyError) => void

  constructor(core: Data, definitions: readonly Definition[], onError: (error: HarmonyError) => void) {
    this.core = core
    this.left = new Set(definitions)
    this.onError = onError
  }

  /** Called after each call. A collection that does not exist yet has no older documents. */
  notice(known: KnownCatalog | undefined): void {
    if (known === undefined || this.left.size === 0) return
    for (const definition of this.left) {
      const collection = collectionIn(known.catalog, definition.name)
      if (collection?.version !== definition.version || collection.isMigrating) continue
      // It is only advice, so a read that fails is not repeated.
      this.look(definition, collection).catch(() => {})
    }
    this.left.clear()
  }

  private async look(definition: Definition, collection: StoredCollection): Promise<void> {
    const { name, key, indexes, version } = definition
    const sample = await sampleOf(this.core, definition, collection)
    for (const index of indexes) {
      const refusal = sample.map(document => pathRefusal(name, index, document)).find(Boolean)
      if (refusal !== undefined) this.onError(refusal)
    }
    // One document for each set of fields.
    for (const document of new Map(sample.map(one => [Object.keys(one).sort().join(), one])).values()) {
      const { made } = await carriedOut(probed(definition, document))
      const issues = filledIn(made, document).map(([path]) => ({ message: 'is missing', path }))
      if (issues.length === 0) continue
      const fields = issues.map(({ path }) => path.join('.')).join(', ')
      const message = `the document of "${name}" with the id ${shown(document[key])} lacks ${fields}: a default reaches stored documents only through a migration; add ${version + 1}: [] to migrations`
      return this.onError(new HarmonyError('VALIDATION', message, { issues }))
    }
  }
}

async function sampleOf(core: Data, { name, version }: Definition, { number }: StoredCollection): Promise<Fields[]> {
  const range = { ...rowsOf(number), keysOnly: false, limit: sampleSize, continuation: undefined }
  const sample: Fields[] = []
  for (const reverse of [false, true]) {
    const page = await core.scan({ ...local, ...range, reverse, once: true })
    for (const row = new EntryReader(page.entries); row.next();)
      if (schemaVersionOf(row) === version) sample.push(storedFields(row, name))
    if (page.done) break
  }
  return sample
}

/**
 * For a query that has found nothing.
 * @throws VALIDATION if the reason is a column that is meant as a path.
 */
export async function assertNoPathColumn(
  core: Data,
  known: KnownCatalog | undefined,
  definition: Definition,
  indexName: unknown,
): Promise<void> {
  const index = definition.indexes.find(one => one.name === indexName && hasDottedName(one))
  const collection = known && collectionIn(known.catalog, definition.name)
  if (index === undefined || collection === undefined) return
  for (const document of await sampleOf(core, definition, collection)) {
    const refusal = pathRefusal(definition.name, index, document)
    if (refusal !== undefined) throw refusal
  }
}
