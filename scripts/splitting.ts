/**
 * Decides which modules share a built file.
 *
 * A bundler joins modules only if the same imports lead to them. One app would then load over
 * thirty files. In a browser they compress badly and wait for each other's connection, and in Node
 * each costs time at every start. So each part that most apps load gets one file, with all that it
 * imports and that is not there yet. No such file has a module that only other parts need.
 */
import { resolve } from 'node:path'
import type { ChunkingContext, CodeSplittingOptions, ModuleInfo } from 'rolldown'

const source = (path: string): string => resolve(import.meta.dirname, '..', path)

type Users = ReadonlyMap<string, ModuleInfo>

/** The module, and all that lead to it. */
function usersOf(module: string, graph: ChunkingContext, imports: 'static' | 'all' = 'static'): Users {
  const [ids, users] = [new Set([module]), new Map<string, ModuleInfo>()]
  for (const id of ids) {
    const info = graph.getModuleInfo(id)
    if (info === null) continue
    users.set(id, info)
    for (const user of imports === 'all' ? [...info.importers, ...info.dynamicImporters] : info.importers) ids.add(user)
  }
  return users
}

/** @param fileOf Null lets the bundler decide. An entry stays alone, to keep its exports. */
const splitBy = (fileOf: (module: string, graph: ChunkingContext) => string | null): CodeSplittingOptions => ({
  includeDependenciesRecursively: false,
  groups: [{ debugName: 'parts', name: (id, graph) => (graph.getModuleInfo(id)?.isEntry ? null : fileOf(id, graph)) }],
})

const local = source('platform/browser/page/local-entry.ts')
const opening = source('platform/browser/page/open.ts')
const live = source('src/app/live/live-page.ts')
const withRooms = source('platform/browser/page/with-rooms.ts')
/** The main entry loads these with the opening. They must bring no later part along. */
const withOpening = [withRooms, source('platform/browser/page/rooms.ts')]

const features = source('src/app/collections/features.ts')
const steps = source('src/app/collections/migrations/stepped-document.ts')
/** They need SHA-256, which a page with only documents and `db.draft` does not. */
const hashing = ['database/timers/receipts', 'merge/notes', 'merge/verdicts'].map(name => source(`src/kv/${name}.ts`))

/** Each of these parts, and those that no page loads without it. */
const families = [
  {
    name: 'layer',
    head: source('src/app/collections/make-layer.ts'),
    others: [
      features,
      source('src/app/collections/words/read-matches.ts'),
      source('src/app/collections/drafted/carried-edit.ts'),
      steps,
      source('src/app/collections/transfer/merge.ts'),
      source('src/hosting/sync/replica/own-merge.ts'),
      source('platform/browser/page/link-owner.ts'),
    ],
  },
  {
    name: 'drafts',
    head: source('platform/browser/page/drafts.ts'),
    others: [source('platform/browser/page/guest-drafts.ts'), source('src/app/drafts/record/room-checks.ts')],
  },
]

/** A part that is requested with the opening imports no file that would take another round trip. */
function besideStore(module: string, users: Users, graph: ChunkingContext): string | null {
  if (users.has(withRooms)) return usersOf(module, graph, 'all').has(local) ? 'open' : 'with-rooms'
  if (hashing.some(part => users.has(part))) return 'hashing'
  if (!users.has(features)) return users.has(steps) ? 'steps' : null
  return withOpening.some(part => users.has(part)) ? 'open' : 'features'
}

export const pageSplitting = splitBy((module, graph) => {
  const users = usersOf(module, graph)
  const family = families.find(({ head }) => users.has(head))
  const isOfStore = family !== undefined || [local, opening, live].some(part => users.has(part))
  if (users.values().some(({ isEntry }) => isEntry)) return isOfStore ? 'calls' : 'main-calls'
  if (!isOfStore) return besideStore(module, users, graph)
  if ([opening, ...withOpening].some(part => users.has(part))) return 'open'
  if (family === undefined || users.has(live)) return 'live-page'
  const parts = users.values().filter(({ dynamicImporters }) => dynamicImporters.length > 0)
  // What other parts share with a family is small, and both families need live queries anyway.
  return parts.every(({ id }) => id === family.head || family.others.includes(id)) ? family.name : 'live-page'
})

export const nodeSplitting = splitBy((module, graph) => {
  if (!usersOf(module, graph).has(source('platform/node/entry.ts'))) return null
  // The simulation runs in browsers, too.
  return usersOf(module, graph, 'all').has(source('platform/simulation/entry.ts')) ? 'core' : 'platform'
})

/** The entries share the declarations of `src/`, so their types are the very same. */
export const declarationSplitting = splitBy(module => (/\.tsbuild[\\/]src[\\/]/.test(module) ? 'types.d' : null))
