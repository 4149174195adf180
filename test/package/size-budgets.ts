/** The parts that a browser loads, each with its budget in KiB after gzip. */
import { filesOf, type Part, sizeOf, workerPart } from './built-files.ts'

/** The bytes of each part's modules when its budget was last set. */
export const notes = new URL('sizes.json', import.meta.url)

const imported = filesOf('platform/browser/page/entry.ts')
/** By `openRoom`, which loads a little more than `openDatabase`. */
const opened = new Set(
  ['open', 'with-rooms', 'rooms'].flatMap(part => [...filesOf(`platform/browser/page/${part}.ts`)]),
)
export const all = new Set([...imported, ...opened])
/** These two scripts have what several later parts share. The second is that of SHA-256. */
const withLive = new Set([...filesOf('src/app/live/live-page.ts'), ...filesOf('src/kv/database/timers/receipts.ts')])
const withFeatures = filesOf('src/app/collections/features.ts')
const withGuest = filesOf('platform/browser/page/guest.ts')
/** All that an app of `harmonydb/local` with collections and drafts loads beside the worker. */
export const localPage = new Set(
  [
    'platform/browser/page/local-entry.ts',
    'platform/browser/page/open.ts',
    'src/app/collections/make-layer.ts',
    'platform/browser/page/drafts.ts',
  ].flatMap(module => [...filesOf(module)]),
)

export const parts: Readonly<Record<string, { readonly budgetKiB: number; readonly part: Part }>> = {
  'a page that imports the package': { budgetKiB: 7, part: sizeOf(imported) },
  'a page that opens a database': { budgetKiB: 121, part: sizeOf(opened, imported) },
  'the worker': { budgetKiB: 376, part: workerPart('store', 'rooms') },
  "the store's worker": { budgetKiB: 230, part: workerPart('store') },
  'a local page with collections and drafts': { budgetKiB: 275, part: sizeOf(localPage) },
  'live queries': { budgetKiB: 28, part: sizeOf(withLive, all) },
  collections: { budgetKiB: 109, part: sizeOf(filesOf('src/app/collections/make-layer.ts'), withLive) },
  'features of collections': {
    budgetKiB: 13,
    part: sizeOf(
      new Set([...withFeatures, ...filesOf('src/app/collections/words/read-matches.ts')]),
      new Set([...withLive, ...filesOf('src/app/collections/make-layer.ts')]),
    ),
  },
  'steps of migrations': {
    budgetKiB: 10,
    part: sizeOf(
      new Set([
        ...filesOf('src/app/collections/migrations/stepped-document.ts'),
        ...filesOf('src/app/collections/drafted/carried-edit.ts'),
      ]),
      withFeatures,
    ),
  },
  'the Unicode tables': { budgetKiB: 18, part: sizeOf(filesOf('src/app/collections/words/text-rules.ts'), all) },
  // With their checks for rooms.
  drafts: {
    budgetKiB: 58.5,
    part: sizeOf(
      new Set([...filesOf('platform/browser/page/drafts.ts'), ...filesOf('src/app/drafts/record/room-checks.ts')]),
      withLive,
    ),
  },
  'encryption of drafts': { budgetKiB: 10, part: sizeOf(filesOf('platform/browser/page/encryption.ts'), withLive) },
  guests: {
    budgetKiB: 51,
    part: sizeOf(withGuest, new Set([...withLive, ...filesOf('platform/browser/page/with-rooms.ts')])),
  },
  'the holder of a guest link': {
    budgetKiB: 27,
    part: sizeOf(filesOf('platform/browser/page/link-guest.ts'), withGuest),
  },
  // With collections and live queries, which most such pages have anyway.
  'an owner of guest links': { budgetKiB: 271, part: sizeOf(filesOf('platform/browser/page/link-owner.ts'), all) },
}
