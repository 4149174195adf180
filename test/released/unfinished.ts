/**
 * Background work of collections that a released build began and did not finish: a migration, an
 * index that is half built, and a unique index that two documents contradict.
 */
import { z } from 'zod'
import type { Database, DatabaseEvent } from '../../src/api/types.ts'
import { collection } from '../../src/app/collections/define.ts'
import { convertDocument } from '../../src/app/collections/migrations/define.ts'
import type { Build } from './app.ts'
import { Findings } from './findings.ts'

const cards = 300
const rows = 3000
const range = (length: number): number[] => Array.from({ length }, (_, i) => i)

const first = collection({
  schema: z.object({ id: z.number(), name: z.string() }),
  key: 'id',
  indexes: { name: ['name'] },
})

/** @param stopsAt The migration fails for this id and greater ones. */
const second = (stopsAt: number) =>
  collection({
    schema: z.object({ id: z.number(), given: z.string(), family: z.string() }),
    key: 'id',
    indexes: { family: { on: ['family'], unique: true } },
    migrations: {
      2: [
        convertDocument(({ id, name }) => {
          if (id >= stopsAt) throw new Error('not yet')
          const [given = '', family = ''] = name.split(' ')
          return { id, given, family }
        }),
      ],
    },
  })

const row = z.object({ id: z.number(), group: z.number() })
const plain = collection({ schema: row, key: 'id' })
const indexed = collection({ schema: row, key: 'id', indexes: { group: ['group'] } })
const unique = collection({ schema: row, key: 'id', indexes: { group: { on: ['group'], unique: true } } })

function eventOf(type: DatabaseEvent['type']) {
  let onEvent = (_: DatabaseEvent): void => {}
  const happened = new Promise<void>(resolve => {
    onEvent = event => void (event.type === type && resolve())
  })
  return { onEvent, happened }
}

export async function leaveUnfinished({ openDatabase }: Build, dir: string): Promise<void> {
  const place = { name: 'unfinished', storage: { dir } }
  const db = await openDatabase({ ...place, collections: { cards: first, rows: plain, twins: plain } })
  await Promise.all(range(cards).map(id => db.collections.cards.insert({ id, name: `Ada L${id}` })))
  await Promise.all(range(rows).map(id => db.collections.rows.insert({ id, group: id % 10 })))
  for (const id of [1, 2]) await db.collections.twins.insert({ id, group: 0 })
  await db.close()

  const duplicate = eventOf('duplicate')
  const contradicted = await openDatabase({ ...place, collections: { twins: unique }, onEvent: duplicate.onEvent })
  await contradicted.collections.twins.get(1)
  await duplicate.happened
  await contradicted.close()

  const failure = eventOf('error')
  const migrating = await openDatabase({
    ...place,
    collections: { cards: second(cards / 2) },
    onEvent: failure.onEvent,
  })
  await migrating.collections.cards.get(0)
  await failure.happened
  await migrating.close()

  // The builder takes 200 documents with each commit, and shares these commits with the writes.
  const building = await openDatabase({ ...place, collections: { rows: indexed } })
  await building.collections.rows.get(0)
  for (const step of range(5)) await building.put('step', step)
  await building.close()
}

/** Finishes the work, and returns what is wrong. */
export async function finish({ openDatabase }: Build, dir: string): Promise<string[]> {
  const found = new Findings()
  const collections = { cards: second(cards), rows: indexed, twins: unique }
  const db = await openDatabase({ name: 'unfinished', storage: { dir }, collections })
  const migrated = range(cards).map(id => ({ id, given: 'Ada', family: `L${id}` }))
  const compare = async (when: string): Promise<void> => {
    const { cards, rows, twins } = db.collections
    found.compare(`the cards ${when}`, await cards.find(), migrated)
    found.compare(`the last card ${when}`, await cards.find({ index: 'family', eq: ['L299'] }), migrated.slice(-1))
    found.compare(`a group ${when}`, await rows.count({ index: 'group', eq: [3] }), 300)
    found.compare(`the twins ${when}`, await twins.count({ index: 'group', eq: [0] }), 2)
  }
  await compare('at first')
  const deadline = Date.now() + 60_000
  while (!(await isMigrated(db)) && Date.now() < deadline) await db.collections.cards.get(0)
  found.compare('the migration has ended', await isMigrated(db), true)
  await compare('in the end')
  await found.fails('a taken name', db.collections.cards.insert({ id: -1, given: 'Bob', family: 'L299' }), 'UNIQUE')
  await db.close()
  return found.lines
}

/** An export as text tells whether documents are migrated, and which unique indexes hold. */
async function isMigrated(db: Pick<Database, 'export'>): Promise<boolean> {
  const lines = (await new Response(db.export({ format: 'jsonl' })).text()).split('\n')
  const { definition } = JSON.parse(lines.find(line => line.startsWith('{"collection":"cards"'))!)
  return !definition.isMigrating && definition.indexes.some(({ unique }: { unique: boolean }) => unique)
}
