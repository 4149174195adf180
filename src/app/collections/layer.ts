/** Collections with all their features, for programs that need not count their bytes. */
import type { CollectionDefinitions } from '../../api/collection-types.ts'
import type { DatabaseEvent } from '../../api/types.ts'
import type { CollectionLayer } from '../../kv/database/layers/collection-layer.ts'
import { features } from './features.ts'
import { layerWith } from './make-layer.ts'
import { type Definition, definitionsWith } from './schema/definitions.ts'
import { lazyMatches } from './words/loaded-search.ts'
import { matchesIn } from './words/read-matches.ts'

/** As `layerWith`. */
export const collectionLayer = <C extends CollectionDefinitions>(
  given: C,
  onEvent?: (event: DatabaseEvent) => void,
  builds?: boolean,
  onWarning?: (message: string) => void,
  print?: (message: string) => void,
): CollectionLayer<C> => {
  // A host may outlive its files, which the next `npm install` replaces.
  lazyMatches.loaded = matchesIn
  return layerWith(features, given, onEvent, builds, onWarning, print)
}

/** As `definitionsWith`. */
export const definitionsOf = (
  given: CollectionDefinitions,
  builds = true,
  print?: Definition['print'],
): readonly Definition[] => definitionsWith(features.checks, given, builds, print)

/** What `onWarning` would get at the start, for a host. */
export const warningsOf = (given: CollectionDefinitions): Iterable<string> =>
  features.migrations.warnings(definitionsOf(given))
