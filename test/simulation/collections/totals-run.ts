/**
 * Totals that one peer declares while all peers write, under crashes and partitions. Each commit is
 * compared with a plain model. Returns what is wrong, with the rule that forbids it. In a file of
 * its own, so that it can also run without each rule.
 */

import { z } from 'zod'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Document } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { decodeCatalog, type StoredTotal } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey, rowsOf } from '../../../src/app/collections/format/layout.ts'
import { equalBytes } from '../../../src/base/bytes.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { decodeKey } from '../../../src/kv/encoding/key.ts'
import { decodeValue } from '../../../src/kv/encoding/value-decode.ts'
import type { CoreOp, Cursor } from '../../../src/kv/ports/ports.ts'
import { unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { sleepIn } from '../../support/virtual-time.ts'

const schema = z.object({ id: z.number(), event: z.string(), price: z.number() })
const events = ['a', 'b', 'c']
/** More than two steps of the builder. */
const documents = 420
/** Event `a` is overbooked before the total is declared, and `b` is nearly full. */
const max = 141
const eventOf = (id: number): string => (id < 150 ? 'a' : id < 290 ? 'b' : 'c')

const old = collection({ schema, key: 'id' })
const today = collection({
  schema,
  key: 'id',
  totals: { revenue: { by: ['event'], sum: 'price' }, taken: { by: ['event'], max } },
})
type Booking = Document<typeof old>
type App = Database<{ bookings: typeof today }>

const refusals = ['BOUND', 'ABSENT', 'EXISTS']

export async function runTotals(seed: number, withFaults = true): Promise<string[]> {
  const broken: string[] = []
  const random = seededRandom(seed)
  const cluster = simulate(seed, { network: { delayMsMin: 1, delayMsMax: 8 } })
  const peers = [old, old, today].map((bookings, n) =>
    cluster.peer(`p${n}`, { collections: { bookings: bookings as typeof today } }),
  )
  for (const peer of peers) {
    await peer.open()
    await peer.join()
  }
  const [witness, , newer] = peers as [(typeof peers)[0], unknown, (typeof peers)[0]]
  const core = coreOf(witness)
  const ranges = [{ from: catalogKey, to: rowsOf(0xffff).to }]
  const watch = await cluster.run(core.watch({ ranges, since: undefined, timeoutMs: 10_000 }))
  await cluster.run(
    witness.db.transaction(async tx => {
      for (let id = 0; id < documents; id++) await tx.collections.bookings.insert({ id, event: eventOf(id), price: 1 })
    }),
  )

  const pause = (ms: number) => sleepIn(cluster, ms)
  let isOver = false
  /** Ends with the life of its peer: a call to a peer that has crashed is never answered. */
  const repeat = async (call: () => Promise<unknown>): Promise<void> => {
    while (!isOver) {
      await call().catch(error => {
        const isExpected = isHarmonyError(error) && (refusals.includes(error.code) || withFaults)
        if (!isExpected) broken.push(`SUM1 a call has failed: ${error}`)
      })
      await pause(10)
    }
  }
  const startClients = (db: App, n: number): void => {
    const own = random.fork()
    // Prices have no bound, so these writes go on beside the builder.
    const reprice = () => db.collections.bookings.update(own.below(documents), { price: own.below(9) - 2 })
    for (const call of [reprice, () => book(db, own)]) void repeat(call)
    if (n === 2) void repeat(() => compare(db, broken))
  }
  for (const [n, peer] of peers.entries()) startClients(peer.db, n)

  await cluster.advance(30 + random.below(150))
  if (withFaults) {
    // The peer that builds may go away. The others then finish totals that they do not declare.
    const n = 1 + random.below(2)
    peers[n]!.crash()
    await cluster.advance(300)
    await peers[n]!.open()
    await peers[n]!.join()
    startClients(peers[n]!.db, n)
    await cluster.advance(100)
    cluster.partition(['p0'], ['p1', 'p2'])
    await cluster.advance(1500)
    cluster.heal()
  }
  await cluster.advance(400)
  isOver = true
  await cluster.advance(11_000)

  // Old code fills an event: it is refused exactly at a bound that it does not know.
  await cluster.run(newer.db.collections.bookings.count())
  await cluster.advance(2000)
  await cluster.run(compare(newer.db, broken))
  const fill = (count: number, from: number) =>
    witness.db.transaction(async tx => {
      for (let n = 0; n < count; n++) await tx.collections.bookings.insert({ id: from + n, event: 'new', price: 0 })
    })
  await cluster.run(fill(max, 10_000))
  if ((await cluster.run(fill(1, 20_000).catch(error => error.code))) !== 'BOUND')
    broken.push('SUM5 old code overbooks')
  return [...broken, ...(await cluster.run(replayed(watch)))]
}

function book(db: App, random: SeededRandom): Promise<unknown> {
  const { bookings } = db.collections
  const id = random.below(documents + 40)
  const event = events[random.below(events.length)]!
  const kind = random.below(5)
  if (kind === 0) return bookings.delete(id)
  if (kind === 1) return bookings.update(id, { event })
  if (kind === 2) return bookings.put({ id, event, price: 3 })
  if (kind === 3) return bookings.insert({ id: 1000 + random.below(5000), event, price: 2 })
  return db.transaction(async tx => {
    await tx.collections.bookings.delete(id)
    await tx.collections.bookings.put({ id: id + 1, event, price: 5 })
  })
}

const sumOf = (all: Iterable<Booking>, event: string, sum: string | undefined): number =>
  [...all].reduce((total, one) => total + (one.event !== event ? 0 : sum === undefined ? 1 : one.price), 0)

async function compare(db: App, broken: string[]): Promise<void> {
  const state = await db.snapshot()
  const { bookings } = state.collections
  const [all, taken, revenue] = [
    await bookings.find(),
    await bookings.total('taken', ['a']),
    await bookings.total('revenue', ['c']),
  ]
  await state.close()
  if (taken !== sumOf(all, 'a', undefined) || revenue !== sumOf(all, 'c', 'price'))
    broken.push('SUM6 a total is not that of the documents in the same state')
}

const numberOf = ({ key }: CoreOp): number => (key[1]! << 8) | key[2]!

function storedIn(op: CoreOp): unknown {
  const decoded = op.type === 'put' ? decodeValue(op.value) : undefined
  return decoded?.ok ? decoded.value : undefined
}

/** Goes through all commits. */
async function replayed(watch: Cursor): Promise<string[]> {
  const broken = new Set<string>()
  const bookings = new Map<string, Booking>()
  /** By the number of a total and the event. */
  const sums = new Map<string, unknown>()
  const entries = new Set<string>()
  let totals: readonly StoredTotal[] = []
  let taken = events.map(() => 0)
  for (;;) {
    const next = watch.next()
    watch.flush()
    const commits = unpackBatches(await next)
    if (commits.length === 0) break
    for (const { ops, resync } of commits) {
      if (resync) return ['the witness has missed commits']
      const hasBound = totals.some(total => total.max !== undefined)
      for (const op of ops) {
        const text = hexEncode(op.key)
        if (op.type === 'put' && equalBytes(op.key, catalogKey))
          totals = decodeCatalog(op.value, 0, op.value.length).collections[0]!.totals ?? []
        else if (numberOf(op) === 16 && op.type === 'put') bookings.set(text, storedIn(op) as Booking)
        else if (numberOf(op) === 16) bookings.delete(text)
        else if (op.key[3] === 2) entries[op.type === 'put' ? 'add' : 'delete'](text)
        else if (op.key.length > 3) {
          const group = decodeKey(op.key.subarray(3, -1))
          sums.set(`${numberOf(op)} ${group.ok && group.value[0]}`, storedIn(op))
        }
      }
      const before = taken
      taken = events.map(event => sumOf(bookings.values(), event, undefined))
      if (hasBound && taken.some((now, i) => now > max && now > before[i]!))
        broken.add('SUM3 a commit has overbooked an event')
      for (const { number, sum, state } of totals) {
        const isWrong = (event: string) =>
          (sums.get(`${number} ${event}`) ?? 0) !== sumOf(bookings.values(), event, sum)
        if (state === 'ready' && events.some(isWrong)) broken.add('SUM1 a stored sum is not that of the documents')
      }
    }
  }
  if (totals.length !== 2 || totals.some(({ state }) => state !== 'ready')) broken.add('the totals are not built')
  if (entries.size !== 2 * bookings.size) broken.add(`SUM1 ${bookings.size} documents have ${entries.size} entries`)
  return [...broken]
}
