/** Runs in the page: live results of which some need the script of `alphabetical`. */
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Live } from '../../../src/api/types.ts'

const schema = z.object({ id: z.string() })
const collections = { people: collection({ schema, key: 'id' }) }
const sorted = { orderBy: 'id', alphabetical: true } as const

const open = (offline: boolean, host: string | undefined) =>
  openDatabase({ name: 'lists', collections, offline, ...(host !== undefined && { cluster: { host, room: 'r' } }) })

let db: Awaited<ReturnType<typeof open>>
let results: Record<string, Live<readonly { id: string }[]>>
let readyOfSwitched: Promise<readonly { id: string }[]>

export async function start(offline: boolean, host?: string): Promise<void> {
  db = await open(offline, host)
  const { people } = db.collections
  await people.putMany([{ id: 'Zoe' }, { id: 'ada' }])
  results = {
    plain: people.live(),
    // Needs the script only once it has a value.
    switched: db.live(['switched'], async ({ collections }) =>
      collections.people.find((await collections.people.get('bob')) ? sorted : {}),
    ),
  }
  for (const result of Object.values(results)) result.subscribe(() => {})
  await Promise.all(Object.values(results).map(({ ready }) => ready))
}

export async function sortAndAdd(): Promise<void> {
  const { people } = db.collections
  results = {
    ...results,
    list: people.live(sorted),
    ofFunction: db.live(['function'], state => state.collections.people.find(sorted)),
    withFallback: db.live(['fallback'], ({ collections: { people } }) =>
      people.find(sorted).catch(() => people.find()),
    ),
  }
  for (const result of Object.values(results)) result.subscribe(() => {})
  await people.put({ id: 'bob' })
  readyOfSwitched = results['switched']!.ready
  readyOfSwitched.catch(() => {})
}

/** These functions get to the script in two less direct ways. */
export async function sortIndirectly(): Promise<void> {
  const list = db.collections.people.live(sorted)
  list.subscribe(() => {})
  // Returns after the round in which the list has found that it lacks the script.
  await db.collections.people.put({ id: 'cy' })
  results = {
    plain: results['plain']!,
    inTurn: db.live(['in turn'], async ({ collections: { people } }) => {
      const [first, second] = [people.find(sorted), people.find({ ...sorted, limit: 0 })]
      return [...(await second), ...(await first)]
    }),
    ofReady: db.live(['of ready'], async ({ collections: { people } }) =>
      (await list.ready).slice(0, await people.count()),
    ),
  }
  for (const result of Object.values(results)) result.subscribe(() => {})
}

export const draft = (id: string): Promise<unknown> => db.draft.people.insert({ id }).committed.then(() => {})

const idsOf = (rows: readonly { id: string }[] | undefined): string => rows?.map(({ id }) => id).join(' ') ?? 'loading'

export const shown = () =>
  Object.fromEntries(Object.entries(results).map(([name, one]) => [name, Object(one.error).code ?? idsOf(one.current)]))

export async function switchBack(): Promise<string> {
  await db.collections.people.delete('bob')
  return idsOf(await results['switched']!.ready)
}

export const awaitedSwitched = (): Promise<string> => readyOfSwitched.then(idsOf)
