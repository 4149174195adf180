/**
 * The seam between *a store* and *what makes it a peer of a room*. The store is all that its
 * entries reach, also by `import()`. None of it may import a value from a file of rooms: a bundler
 * splits by file, so one imported constant would put its whole file into `harmonydb/local`. Types
 * may cross.
 *
 * The store gets the code of rooms as an argument instead. `src/README.md` names those places.
 */
import type { Tree, Violation } from './tree.ts'

const storeEntries = ['platform/browser/worker/store-entry.ts', 'platform/browser/page/local-entry.ts']

const filesOfRooms = [
  // They name everything.
  /^src\/index\.ts$/,
  /^src\/hosting\//,

  // The engine.
  /^src\/engine\/(witness|mesh)\/(?!(identity|limits)\.ts)/,
  /^src\/engine\/cluster\/(room|divergence|revocation|traffic|witness)\//,
  /^src\/engine\/cluster\/(peer-view|quorum-wait|refusals)\.ts$/,
  /^src\/engine\/cluster\/network\/(?!margin\.ts)/,
  /^src\/engine\/cluster\/voters\/(?!(deps|level-requests|vacant)\.ts)/,
  /^src\/engine\/cluster\/lifecycle\/(?!(driver|home|left-while-joining|state|store-machine|timing)\.ts)/,
  /^src\/engine\/cluster\/adoption\/(adopted-replica|other-slots|own-peer)\.ts$/,
  /^src\/engine\/cluster\/clients\/leader-(clock|reads)\.ts$/,
  /^src\/engine\/locks\/lock-wire\.ts$/,
  /^src\/engine\/raft\/(follower|message-codec|messages|witnessed)\.ts$/,
  /^src\/engine\/raft-group\/(lost-entries|part-rows|position|replica-network)\.ts$/,
  /^src\/engine\/raft-group\/snapshot\/(?!incoming-file\.ts)/,
  /^src\/engine\/recovery\/(lineage|lost-majority|lost-spaces)\.ts$/,
  /^src\/base\/(compression\/|x25519\.ts$)/,

  // The core.
  /^src\/kv\/peer\/(room|merge|move|witness|diagnosis)\//,
  /^src\/kv\/peer\/compress-option\.ts$/,
  /^src\/kv\/rpc\/(shared-room|signaling)\.ts$/,
  // A migration leaves notes for a later merge, and drafts ask whether one has taken their data.
  /^src\/kv\/merge\/(?!notes|missing-data)/,

  // The database, and what apps are built with.
  /^src\/kv\/database\/(cluster|merge)\//,
  /^src\/kv\/(ports\/(join-options|quorum-loss)|encoding\/link)\.ts$/,
  /^src\/app\/assembly\/(rooms|create-database|open-room|moved-room|guest-links)\.ts$/,
  /^src\/app\/collections\/transfer\/(merge|forked-merge|three-way|verdicts)\.ts$/,
  /^src\/app\/drafts\/(open-drafts|former-drafts|record\/room-checks|send\/own-(data|room))\.ts$/,
  /^src\/app\/drafts\/(preview\/freed-space|screen\/(guest-.*|known-.*|loader))\.ts$/,

  // The worker.
  /^platform\/browser\/worker\/(open-core\.ts|rtc-transport\.ts|signaling\/)/,
  /^platform\/browser\/tabs\/transport\.ts$/,

  // The page.
  /^platform\/browser\/page\/(entry|main-calls|with-rooms|rooms|rules|own-slots|profile|rtc-host|nostr.*)\.ts$/,
  /^platform\/browser\/page\/(guest.*|left-drafts|link-.*|device.*|replica-store|visitor)\.ts$/,
]

export const isOfRooms = (path: string): boolean => filesOfRooms.some(files => files.test(path))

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
