/** The suite `migration`: steps for fields beside a `convertDocument` that does the same. */
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import type * as harmonydb from '../../platform/node/entry.ts'
import { type Report, rotated, type SuiteOptions } from './suite-options.ts'
import { type Timed, timeLines, timeTable } from './times.ts'

export const migrationCaseNames: readonly string[] = ['read', 'rewrite']
/** The first one has steps for fields. */
export const migrationEngineNames: readonly string[] = ['harmonydb', 'function']

type Build = typeof harmonydb

const [id, price, text] = [z.number(), z.number(), z.string()]
const former = z.object({
  id,
  title: text,
  price,
  first: text,
  last: text,
  items: z.array(z.object({ text, seen: z.boolean() })),
})
const schema = z.object({ id, name: text, price, author: text, items: z.array(z.object({ text })) })
/** A write that moves a total towards its bound waits until all documents are rewritten. */
const totals = { all: { by: [], max: 1e9 } } as const
type Former = z.infer<typeof former>

const orderOf = (n: number): Former => ({
  id: n,
  title: `Order ${n}`,
  price: n % 500,
  first: 'Ada',
  last: `Lovelace ${n % 100}`,
  items: ['lamp', 'desk', 'chair'].map(text => ({ text, seen: n % 2 === 0 })),
})

const convert = ({ id, title, price, first, last, items }: Former): z.infer<typeof schema> => ({
  id,
  name: title,
  price: price * 100,
  author: `${first} ${last}`,
  items: items.map(({ text }) => ({ text })),
})

const stepsOf = ({ renameField, dropField, convertField, deriveFields }: Build) => [
  renameField('title', 'name'),
  dropField('items.*.seen'),
  convertField('price', (euros: number) => euros * 100),
  deriveFields(['first', 'last'], ['author'], ({ first, last }) => ({ author: `${first} ${last}` })),
  dropField('first'),
  dropField('last'),
]

/** The engines take turns in one process, each with a copy of the same store. */
export async function reportMigration(options: SuiteOptions, sizes: readonly number[]): Promise<Report> {
  const { cases, engines, rounds, progress } = options
  const build = (await import(pathToFileURL(options.modulePath).href)) as Build
  const lines: object[] = []
  const tables: string[] = []
  for (const records of sizes) {
    const [source, dir] = [join(options.dir, `${records}`), join(options.dir, 'turn')]
    await load(build, source, records)
    const results: Timed[] = []
    for (let round = 1; round <= rounds; round++)
      for (const name of cases)
        for (const engine of rotated(engines, round)) {
          progress(`round ${round} of ${rounds}, ${records} documents: ${engine} ${name}`)
          cpSync(source, dir, { recursive: true })
          const { ms, cpuMs } = await takeTurn(build, dir, records, engine, name)
          results.push({ case: name, engine, ms }, { case: `${name}-cpu`, engine, ms: cpuMs })
          rmSync(dir, { recursive: true })
        }
    const found = timeLines([...new Set(results.map(one => one.case))], engines, results)
    lines.push(...found.map(line => ({ suite: 'migration', records, ...line })))
    tables.push(
      `${records} documents, medians of ${rounds} rounds; at a ratio above 1, steps are faster\n\n${timeTable(found)}`,
    )
  }
  return { lines, text: tables.join('\n\n'), failures: 0 }
}

async function load({ openDatabase, collection }: Build, dir: string, records: number): Promise<void> {
  const db = await openDatabase({
    name: 'orders',
    storage: { dir },
    collections: { orders: collection({ schema: former, key: 'id', totals }) },
  })
  for (let from = 0; from < records; from += 1000)
    await db.collections.orders.insertMany(
      Array.from({ length: Math.min(1000, records - from) }, (_, i) => orderOf(from + i)),
    )
  await db.close()
}

async function takeTurn(build: Build, dir: string, records: number, engine: string, name: string) {
  const steps = engine === 'function' ? [build.convertDocument(convert)] : stepsOf(build)
  const orders = build.collection({ schema, key: 'id', totals, migrations: { 2: steps } })
  const db = await build.openDatabase({ name: 'orders', storage: { dir }, collections: { orders } })
  try {
    const [start, cpu] = [performance.now(), process.cpuUsage()]
    if (name === 'read') await db.collections.orders.find()
    else await db.collections.orders.insert(convert(orderOf(records)), { timeoutMs: 600_000 })
    const [ms, { user, system }] = [performance.now() - start, process.cpuUsage(cpu)]
    const last = records - 1
    if (!isDeepStrictEqual(await db.collections.orders.get(last), convert(orderOf(last))))
      throw new Error(`${engine} has migrated a document wrongly`)
    return { ms, cpuMs: (user + system) / 1000 }
  } finally {
    await db.close()
  }
}
