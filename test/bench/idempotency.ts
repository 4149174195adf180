/**
 * What an idempotency key costs: `node test/bench/idempotency.ts [DIST]`.
 *
 * With the `dist` of another build, it compares the processor time of calls with and without a key.
 * Both builds stay open and take turns, and each figure is the median of those pairs. Without it,
 * it uses a million keys, and prints the memory and the size of the data as they grow.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { z } from 'zod'
import type * as harmonydb from '../../platform/node/entry.ts'

const folder = mkdtempSync(join(tmpdir(), 'harmonydb-keys-'))
const ownDist = join(import.meta.dirname, '../../dist')
const schema = z.object({ id: z.string().default(() => crypto.randomUUID()), text: z.string() })
const text = 'x'.repeat(100)

async function open(dist: string, cacheBytes?: number) {
  const { collection, openDatabase }: typeof harmonydb = await import(
    pathToFileURL(resolve(dist, 'node/index.js')).href
  )
  const storage = { dir: mkdtempSync(join(folder, 'db-')) }
  return openDatabase({ name: 'keys', storage, cacheBytes, collections: { notes: collection({ key: 'id', schema }) } })
}

type Db = Awaited<ReturnType<typeof open>>
type Call = (db: Db, n: number, options: { idempotencyKey: string } | undefined) => Promise<unknown>

const calls = {
  put: (db, n, options) => db.put(['value', n % 10_000], text, options),
  transaction: (db, n, options) =>
    db.transaction(async tx => {
      const count = ((await tx.get<number>(['count', n % 10_000])) ?? 0) + 1
      tx.put(['count', n % 10_000], count)
      return count
    }, options),
  insert: (db, _, options) => db.collections.notes.insert({ text }, options),
} satisfies Record<string, Call>

type KeyOf = (() => string) | undefined

let orders = 0
/** Random keys fall on all pages of their range, and each of those has to be written. */
const keyKinds = {
  'no key': undefined,
  'counted keys': () => `order ${orders++}`,
  'random keys': () => crypto.randomUUID(),
} satisfies Record<string, KeyOf>

/** Returns the microseconds of processor time for each call. */
async function run(db: Db, call: Call, count: number, keyOf: KeyOf, callers = 64): Promise<number> {
  let next = 0
  const before = process.cpuUsage()
  const caller = async (): Promise<void> => {
    while (next < count) await call(db, next++, keyOf && { idempotencyKey: keyOf() })
  }
  await Promise.all(Array.from({ length: callers }, caller))
  const { user, system } = process.cpuUsage(before)
  return (user + system) / count
}

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!

/** A *full* database has used 65,536 keys, as a busy server has after some minutes. */
const loads = [
  { callers: 1, count: 100, isFull: false },
  { callers: 64, count: 1500, isFull: false },
  { callers: 64, count: 1500, isFull: true },
] as const

async function compare(otherDist: string, name: string, call: Call, load: (typeof loads)[number]): Promise<void> {
  const { callers, count, isFull } = load
  for (const [keys, keyOf] of Object.entries(keyKinds)) {
    if (isFull && keyOf === undefined) continue
    await using own = await open(ownDist)
    await using other = await open(otherDist)
    for (const db of [own, other]) await run(db, call, isFull ? 65_536 : 10_000, keyOf)
    const pairs: (readonly [number, number])[] = []
    for (let turn = 0; turn < 31; turn++) {
      const times = new Map<Db, number>()
      for (const db of turn % 2 === 0 ? [own, other] : [other, own])
        times.set(db, await run(db, call, count, keyOf, callers))
      pairs.push([times.get(own)!, times.get(other)!])
    }
    const [now, before] = [0, 1].map(side => median(pairs.map(pair => pair[side]!)).toFixed(0))
    const ratio = median(pairs.map(([one, two]) => one / two)).toFixed(2)
    console.log(`${name}, ${callers} at once, ${keys}${isFull ? ', full' : ''}: ${now} µs to ${before} µs, ${ratio}`)
  }
}

async function grow(): Promise<void> {
  setFlagsFromString('--expose-gc')
  const collect: () => void = runInNewContext('gc')
  const mib = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(0)} MiB`
  await using db = await open(ownDist, 32 * 2 ** 20)
  for (let keys = 100_000; keys <= 1_000_000; keys += 100_000) {
    const us = await run(db, calls.put, 100_000, keyKinds['random keys'])
    collect()
    const { heapUsed, rss } = process.memoryUsage()
    console.log(
      `${keys} keys: ${us.toFixed(1)} µs a put, heap ${mib(heapUsed)}, resident ${mib(rss)}, data ${mib(db.status().storage.bytes)}`,
    )
  }
  console.log(`compacted: ${mib((await db.compact()).bytesAfter)} on disk`)
}

try {
  const [otherDist] = process.argv.slice(2)
  if (otherDist === undefined) await grow()
  else
    for (const [name, call] of Object.entries(calls))
      for (const load of loads) await compare(otherDist, name, call, load)
} finally {
  rmSync(folder, { recursive: true })
}
