/**
 * A child process with a small heap: `DIR COUNT BYTES`. It stores COUNT documents of BYTES each,
 * and prints what queries find during an index build, after it, and during a migration.
 */

import { setTimeout } from 'node:timers/promises'
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/node/entry.ts'
import { decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { indexStateIn } from '../../../src/app/collections/format/index-state.ts'
import { catalogKey } from '../../../src/app/collections/format/layout.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import { emptyMigrations } from '../../support/migrations.ts'

const [dir = '', ...numbers] = process.argv.slice(2)
const [count = 0, bytes = 0] = numbers.map(Number)
const schema = z.object({ id: z.number(), at: z.number(), text: z.string() })
const byTime = { index: 'byTime' } as const

function open(release: object = {}) {
  const mails = collection({ schema, key: 'id', indexes: { byTime: ['at'] }, ...release })
  return openDatabase({ name: 'mail', storage: { dir }, cacheBytes: 8 << 20, collections: { mails } })
}

let db = await open({ indexes: {} })

async function indexState(): Promise<string> {
  await db.collections.mails.get(0)
  const row = new EntryReader(await spaceRefOf(db).database.getMany([catalogKey], readDefaults))
  row.next()
  const [mails] = decodeCatalog(row.bytes, row.valueFrom, row.valueTo).collections
  return indexStateIn(mails!, { on: ['at'], unique: false, to: undefined })
}

async function queryWhile(state: string): Promise<void> {
  while ((await indexState()) !== state) await setTimeout(1)
  const { mails } = db.collections
  const idsOf = (found: readonly { id: number }[]) => found.map(({ id }) => id)
  const found = await Promise.all([
    mails.find({ ...byTime, limit: 10 }).then(idsOf),
    mails.find({ ...byTime, limit: 10, filter: () => true }).then(idsOf),
    mails.live({ ...byTime, limit: 10 }).ready.then(idsOf),
    mails.count(byTime),
    mails.liveCount(byTime).ready,
  ])
  console.log(JSON.stringify([state, ...found]))
}

const mailOf = (id: number) => ({ id, at: -id, text: `${id} `.padEnd(bytes, 'lorem ') })
for (let at = 0; at < count; at += 500)
  await db.collections.mails.insertMany(Array.from({ length: 500 }, (_, i) => mailOf(at + i)))
for (const [state, version] of [
  ['building', 1],
  ['ready', 1],
  ['stale', 2],
] as const) {
  await db.close()
  db = await open({ migrations: emptyMigrations(version) })
  await queryWhile(state)
}
await db.close()
