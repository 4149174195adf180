/**
 * The seam between *a store* and *what makes it a peer of a room*. The store is all that its
 * entries reach, also by `import()`. None of it may import a value from a file of rooms: a bundler
 * splits by file, so one imported constant would put its whole file into `harmonydb/local`. Types
 * may cross.
 *
 * The store gets the code of rooms as an argument instead. `src/README.md` names those places.
 */
import type { Tree, Violation } from './tree.ts'

const storeEntries = ['platform/browser/worker/store-entry.ts']

const filesOfRooms = [
  // They name everything.
  /^src\/index\.ts$/,
  /^src\/hosting\//,

  // The engine.
  /^src\/engine\/cluster\/network\/network\.ts$/,

  // The core.
  /^src\/kv\/peer\/(room|merge|move|witness|diagnosis)\//,
  /^src\/kv\/peer\/compress-option\.ts$/,
  /^src\/kv\/merge\//,

  // The database, and what apps are built with.

  // The worker.
  /^platform\/browser\/worker\/(open-core\.ts|rtc-transport\.ts|signaling\/)/,
  /^platform\/browser\/tabs\/transport\.ts$/,

  // The page.
]

const isOfRooms = (path: string): boolean => filesOfRooms.some(files => files.test(path))

export function roomsInStore(tree: Tree): Violation[] {
  const found: Violation[] = []
  const store = new Set(storeEntries)
  for (const path of store) {
    for (const { target, line, typeOnly } of tree.get(path)?.imports ?? []) {
      if (typeOnly || target === undefined) continue
      if (!isOfRooms(target)) store.add(target)
      else found.push({ path, line, message: `a file of the store must not import a value from ${target}` })
    }
  }
  return found
}
