/**
 * Holds each page of the manual to its size, so that the manual stays short enough to read.
 * CONTRIBUTING.md says where details go instead. A page may grow to keep its reasons: raise its
 * size then, as long as the sum fits.
 */
import type { Tree, Violation } from './tree.ts'

const pagesMax = 75
const totalWordsMax = 110_000

/** As `wc -w` counts them, with the samples. */
const wordsMax: Readonly<Record<string, number>> = {
  README: 450,
  'documents/collections': 3100,
  'documents/files': 550,
  'documents/jobs': 1100,
  'documents/live-queries': 1000,
  'documents/migrations': 2400,
  'documents/numbers': 1000,
  'documents/offline': 2950,
  'documents/queries': 1950,
  'documents/relations': 1000,
  'documents/text': 1150,
  'hosts/calls': 1000,
  'hosts/frameworks': 2350,
  'hosts/hosts': 1600,
  'hosts/logins': 1650,
  'hosts/rules': 3000,
  'hosts/users': 2000,
  'internals/architecture': 1300,
  'internals/cluster': 2250,
  'internals/collections': 1800,
  'internals/drafts': 1500,
  'internals/guests': 2500,
  'internals/host': 1600,
  'internals/network': 1400,
  'internals/pitfalls': 1750,
  'internals/local-tabs': 300,
  'internals/platforms': 2150,
  'internals/raft': 2150,
  'internals/simulation': 1800,
  'internals/storage': 1650,
  'internals/tests': 1800,
  'internals/transactions': 2200,
  'internals/witness': 1500,
  'keys/browsers': 2250,
  'keys/encryption': 450,
  'keys/keys': 2350,
  'keys/node': 1050,
  'keys/transactions': 2600,
  'keys/watch': 700,
  'operate/backup': 2450,
  'operate/deploy': 1500,
  'operate/failures': 2150,
  'operate/operating': 1550,
  'operate/testing': 1750,
  'operate/upgrading': 2350,
  'reference/benchmarks': 4400,
  'reference/command-line': 1550,
  'reference/errors': 1150,
  'reference/glossary': 950,
  'reference/limits': 850,
  'rooms/coordination': 1500,
  'rooms/guest-links': 1300,
  'rooms/merging': 1000,
  'rooms/networks': 1550,
  'rooms/presence': 700,
  'rooms/rooms': 3200,
  'rooms/voters': 1150,
  'rooms/witness': 2450,
  'start/choose': 1550,
  'start/from-dexie': 650,
  'start/promises': 2650,
  'tutorials/first-app': 2000,
  'tutorials/game': 1950,
  'tutorials/logins-and-rules': 1500,
  'tutorials/node-cluster': 900,
}

export function longPages(tree: Tree): Violation[] {
  const found: Violation[] = []
  const sizes = Object.values(wordsMax)
  if (sizes.length > pagesMax || sizes.reduce((sum, size) => sum + size) > totalWordsMax) {
    const message = `the manual may have ${pagesMax} pages, with ${totalWordsMax} words in all`
    found.push({ path: 'test/tidy/page-sizes.ts', line: 1, message })
  }
  for (const { path, text } of tree.values()) {
    const name = /^docs\/(.*)\.md$/.exec(path)?.[1]
    if (name === undefined) continue
    const [words, max] = [text.match(/\S+/g)?.length ?? 0, wordsMax[name]]
    if (max === undefined) found.push({ path, line: 1, message: 'give this page a size in test/tidy/page-sizes.ts' })
    else if (words > max) found.push({ path, line: 1, message: `it has ${words} words, and may have ${max}` })
  }
  return found
}
