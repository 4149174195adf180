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
  README: 500,
  'documents/collections': 3000,
  'documents/files': 600,
  'documents/jobs': 1000,
  'documents/live-queries': 900,
  'documents/migrations': 2300,
  'documents/numbers': 1000,
  'documents/offline': 2600,
  'documents/queries': 1800,
  'documents/relations': 1000,
  'documents/text': 1100,
  'hosts/calls': 1000,
  'hosts/frameworks': 2400,
  'hosts/hosts': 1500,
  'hosts/logins': 1600,
  'hosts/rules': 2800,
  'hosts/users': 1900,
  'internals/architecture': 1300,
  'internals/cluster': 2200,
  'internals/collections': 1800,
  'internals/drafts': 1500,
  'internals/guests': 2400,
  'internals/host': 1600,
  'internals/network': 1400,
  'internals/pitfalls': 1800,
  'internals/platforms': 1900,
  'internals/raft': 2000,
  'internals/simulation': 1800,
  'internals/storage': 1500,
  'internals/tests': 1600,
  'internals/transactions': 1800,
  'internals/witness': 1500,
  'keys/browsers': 1800,
  'keys/encryption': 500,
  'keys/keys': 2100,
  'keys/node': 1100,
  'keys/transactions': 2400,
  'keys/watch': 800,
  'operate/backup': 2100,
  'operate/deploy': 1400,
  'operate/failures': 2000,
  'operate/operating': 1500,
  'operate/testing': 1700,
  'operate/upgrading': 2300,
  'reference/benchmarks': 3800,
  'reference/command-line': 1400,
  'reference/errors': 1200,
  'reference/glossary': 1000,
  'reference/limits': 900,
  'rooms/coordination': 1500,
  'rooms/guest-links': 1300,
  'rooms/merging': 900,
  'rooms/networks': 1500,
  'rooms/presence': 700,
  'rooms/rooms': 3000,
  'rooms/voters': 1100,
  'rooms/witness': 2200,
  'start/choose': 1500,
  'start/from-dexie': 700,
  'start/promises': 2600,
  'tutorials/first-app': 2000,
  'tutorials/game': 2000,
  'tutorials/logins-and-rules': 1600,
  'tutorials/node-cluster': 1000,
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
