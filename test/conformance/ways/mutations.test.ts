/** The suite has to find a way in that forgets something. */
import { pathToFileURL } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'

type Bundled = typeof import('./node-ways.ts')

interface Fault {
  readonly title: string
  readonly mutations: readonly Mutation[]
  readonly way: keyof Bundled['nodeWays']
  /** The beginnings of the titles of rules, each of which has to fail. */
  readonly foundBy: readonly string[]
}

const faults: readonly Fault[] = [
  {
    title: 'a commit leaves out the ranges that were read',
    mutations: [
      {
        file: 'src/kv/ports/methods.ts',
        edits: [['write => [packWrite(write), ', 'write => [packWrite({ ...write, ranges: [] }), ']],
      },
    ],
    way: 'control channel',
    foundBy: ['WAY2 a range', 'WAY2 a query that', 'WAY2 a query with', 'WAY9'],
  },
  {
    title: 'a guest loses a document when its preview ends',
    mutations: [
      {
        file: 'src/app/drafts/screen/difference.ts',
        edits: [['known.get(key)?.value', 'undefined']],
      },
    ],
    way: 'guest',
    foundBy: ['WAY6 a list'],
  },
  {
    title: 'a guest may not read the range of one document',
    mutations: [
      {
        file: 'src/hosting/sync/rules/document-rights.ts',
        edits: [['(isWatched || isOneDocument(from, to))', 'isWatched']],
      },
    ],
    way: 'guest with narrow rights',
    foundBy: ['WAY6 one document'],
  },
  {
    title: 'a write overtakes one whose Blob is being read (BLOB3)',
    mutations: [
      {
        file: 'src/kv/database/writes/outgoing.ts',
        edits: [['this.first === undefined', 'true']],
      },
    ],
    way: 'Node',
    foundBy: ['WAY1 Blobs'],
  },
  {
    title: 'writes of one document do not wait for each other',
    mutations: [
      {
        file: 'src/app/collections/write/order.ts',
        edits: [['const lane = this.lanes.get(text)', 'const lane = undefined']],
      },
    ],
    way: 'follower',
    foundBy: ['WAY5 each keystroke', 'WAY5 a put', 'WAY9'],
  },
]

afterAll(removeBundles)

test.each(faults)('the suite finds that $title', async ({ way, foundBy, mutations }) => {
  const script = await bundle('test/conformance/ways/node-ways.ts', ...mutations)
  const { nodeWays, rulesOf, failuresOver } = (await import(pathToFileURL(script).href)) as Bundled
  for (const beginning of foundBy) {
    const chosen = rulesOf(way, [1]).filter(({ title }) => title.startsWith(beginning))
    expect(await failuresOver(nodeWays[way], chosen), beginning).toHaveLength(1)
  }
})
