/**
 * Connects the collections that an app declares to its database. It checks their definitions, and
 * makes `db.collections` and `tx.collections` for each space, and the functions through which
 * drafts (optimistic writes) handle documents. A page loads this file only if the app has
 * collections, and passes `Features` only if it declares one. Other programs use `layer.ts`.
 */

import type { CollectionDefinitions, Collections } from '../../api/collection-types.ts'
import type { DatabaseEvent } from '../../api/types.ts'
import { encodeDraft } from '../../kv/database/draft-format/encode.ts'
import type { CollectionLayer } from '../../kv/database/layers/collection-layer.ts'
import { sliced } from '../../kv/database/pacing.ts'
import { invalid } from '../../kv/options/options.ts'
import { DocumentCollection } from './collection.ts'
import { draftDocuments } from './drafted/documents.ts'
import { preloadMigrations } from './drafted/loaded.ts'
import { newDraft } from './drafted/new-draft.ts'
import { RecentDocuments } from './drafted/recent-documents.ts'
import { insertedAtOnce, targetOf, updatedAtOnce } from './drafted/target.ts'
import type { Features } from './features.ts'
import { rowLayoutOf } from './format/row-layout.ts'
import { encodeFields } from './schema/declared-fields.ts'
import { type Definition, definitionsWith } from './schema/definitions.ts'
import { CollectionSpace } from './space.ts'
import type { Announced } from './totals/keeper.ts'
import { documentsIn, readersIn } from './transaction.ts'
import { loadTextRules } from './words/loaded.ts'
import { preloadSearch } from './words/loaded-search.ts'
import { WriteOrder } from './write/order.ts'

/** The names in a warning may come from data, so the number of distinct warnings needs a limit. */
const warningsMax = 100

/**
 * @param features May be undefined unless `declaresFeatures` says otherwise.
 * @param onEvent Called with `duplicate` events.
 * @param builds False for guests: the host builds indexes, and migrates documents.
 * @param print A host passes only this: the other warnings may quote its users.
 * @throws VALIDATION for a wrong definition.
 */
export function layerWith<C extends CollectionDefinitions>(
  features: Features | undefined,
  given: C,
  onEvent: (event: DatabaseEvent) => void = () => {},
  builds = true,
  onWarning?: (message: string) => void,
  print = onWarning && onceEach(onWarning),
): CollectionLayer<C> {
  const warn = onWarning && onceEach(onWarning)
  const definitions = definitionsWith(features?.checks, given, builds, print).map(one => ({
    ...one,
    warn,
    report: reporterTo(onEvent),
  }))
  if (warn !== undefined) for (const message of features?.migrations.warnings(definitions) ?? []) warn(message)
  return layerOf(features, definitions, onEvent, builds)
}

function onceEach(onWarning: (message: string) => void): (message: string) => void {
  const warned = new Set<string>()
  return message => {
    if (warned.has(message) || warned.size === warningsMax) return
    warned.add(message)
    onWarning(message)
  }
}

function reporterTo(onEvent: (event: DatabaseEvent) => void): NonNullable<Definition['report']> {
  const reported = new Set<string>()
  return (field, message) => {
    if (reported.has(field) || reported.size === warningsMax) return
    reported.add(field)
    onEvent({ type: 'error', error: invalid(message()) })
  }
}

/** As `layerWith`, for definitions that are checked already. */
export function layerOf<C extends CollectionDefinitions>(
  features: Features | undefined,
  declared: readonly Definition[],
  onEvent: (event: DatabaseEvent) => void,
  builds: boolean,
): CollectionLayer<C> {
  // A database forgets the handles of spaces, so it can have several for one space.
  const order = new WriteOrder()
  const memories = features?.migrations.newMemories()
  const announced = new Map<string, string>()
  const recent = new RecentDocuments()
  let fields: Uint8Array | undefined
  return {
    declared,
    layoutOf: catalog => rowLayoutOf(catalog, declared),
    draftedArgument: (collection, write, given, pending) =>
      encodeDraft(newDraft(declared.find(({ name }) => name === collection)!, write, given, recent, pending)),
    fields: () => (fields ??= encodeFields(declared)),
    authorCheck: ofAuthor => features?.mutators.authorCheck(declared, ofAuthor),
    assertKeepMutators: mutators => features?.mutators.assertKept(declared, mutators),
    refusalOfMutator: (mutator, ofAuthor) => features?.mutators.refusalOf(declared, mutator, ofAuthor),
    draftDocuments: draftDocuments(recent),
    draftTargets(previews) {
      recent.start(previews)
      return (collection, draft) => {
        const definition = declared.find(({ name }) => name === collection)
        return definition && targetOf(definition, recent, draft)
      }
    },
    async load(hasDrafts = false) {
      await Promise.all([loadTextRules(...declared), preloadSearch(declared), preloadMigrations(declared, hasDrafts)])
    },
    in(access) {
      const definitions: readonly Definition[] = declared.map(one => ({
        ...one,
        migrated: memories?.of(access.name, one.name),
        beside: name => definitions.find(other => other.name === name),
        isOfGuest: !builds,
        now: () => access.core.clock.wall(),
        sliced: total => sliced(access.core, total),
        hasLoaded: access.isPreview ? access.core.hasLoaded : undefined,
        edited: {
          name: one.name,
          key: one.key,
          updated: (document, change) => updatedAtOnce(one, document, change),
          inserted: input => insertedAtOnce(one, input),
        },
        recent: access.name === '' && !access.isPreview ? recent : undefined,
      }))
      const nameOf = (collection: string): string => `${access.name.length} ${access.name}${collection}`
      const ofSpace: Announced = {
        get: collection => announced.get(nameOf(collection)),
        set: (collection, timeline) => announced.set(nameOf(collection), timeline),
      }
      const space = new CollectionSpace(
        access,
        definitions,
        onEvent,
        builds,
        order,
        ofSpace,
        features?.migrations.newPass,
      )
      const outside = { onFailed: space.failed, readTotal: features?.totals.read }
      const made = definitions.map(one => [one.name, new DocumentCollection(space, one, features)] as const)
      return {
        collections: Object.freeze(Object.fromEntries(made)) as unknown as Collections<C>,
        builder: space.builder,
        noteOutdated: collection => space.noteOutdated(collection),
        reading: (state, noConsistency) =>
          readersIn<C>(state, noConsistency, definitions, space.catalogs.copy(), outside),
        within(transaction) {
          const catalogs = space.catalogs.copy()
          const { collections, finish } = documentsIn<C>(
            transaction,
            definitions,
            catalogs,
            outside,
            space.reserved,
            !builds && !access.isPreview,
            space.totals,
          )
          return { collections, finish: () => finish().finally(() => space.learn(catalogs.newest)) }
        },
      }
    },
  }
}
