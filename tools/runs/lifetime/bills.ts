/**
 * Bills: calls with an idempotency key, which users repeat later, on any page that shares their
 * keys. After the last event, each is repeated once more. `oracle/bills.ts` judges them.
 */
import type { Transaction } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { dayMs } from '../hosts/bucket.ts'
import type { AppDatabase } from './app.ts'
import { roleOf } from './caller.ts'
import type { Context } from './context.ts'
import type { Device } from './device.ts'
import type { Attempt, Bill, Paid, Traces } from './oracle/history.ts'
import type { Page } from './page.ts'
import type { LifeEvent } from './plan.ts'

export const billsPrefix = ['bills']

/** A host keeps the keys of its users for 30 days, so the app repeats none that is older. */
const ageMsMax = 28 * dayMs

class PaidAlready extends Error {}

/** @param name Is unique in the run. */
type Pay = (db: AppDatabase, bill: number, name: string, options: { idempotencyKey: string }) => Promise<Paid>

/** @param onPaid Runs if the function finds a receipt. Undefined lets it write another. */
const byTransaction =
  (onPaid: () => 'paid already' | undefined): Pay =>
  async (db, bill, name, options) => {
    let runs = 0
    const pay = async (tx: Transaction) => {
      const receipts = await tx.scan({ prefix: [...billsPrefix, bill] }).toArray()
      const verdict = receipts.length > 0 ? onPaid() : undefined
      if (verdict !== undefined) return verdict
      const receipt = `${name}.${++runs}`
      tx.put([...billsPrefix, bill, receipt], 1)
      return { receipt, earlier: receipts.length }
    }
    const result = await db.transaction(pay, options)
    return { result: JSON.stringify(result), trace: typeof result === 'string' ? undefined : result.receipt }
  }

const ways = {
  'a transaction that would pay again': byTransaction(() => undefined),
  'a transaction that would write nothing': byTransaction(() => 'paid already'),
  'a transaction that would throw': byTransaction(() => {
    throw new PaidAlready()
  }),
  // Its repetition may lack the sum.
  async 'an addition'(db, bill, _, options) {
    const { version } = await db.add([...billsPrefix, bill, 'coin'], 1, options)
    return { result: version, trace: 'coin' }
  },
  async 'a voucher'(db, bill, name, options) {
    const { document, version } = (await db.collections.vouchers.insert({ bill, name }, options)) as {
      document: { id: string }
      version: string
    }
    return { result: JSON.stringify([Object.entries(document).sort(), version]), trace: document.id }
  },
} satisfies Record<string, Pay>

type Way = keyof typeof ways

export class Bills {
  private readonly context: Context
  private readonly devices: readonly Device[]
  /** By the number of the bill. */
  private readonly details: { readonly way: Way; readonly wallMs: number }[] = []

  constructor(context: Context, devices: readonly Device[]) {
    this.context = context
    this.devices = devices
  }

  /** Calls shortly before most events, and during them. */
  async play(): Promise<void> {
    const { context, devices } = this
    const callNear = async ({ atMs, kind, target, forMs, seed }: LifeEvent, isBefore: boolean): Promise<void> => {
      const random = seededRandom(`bill ${seed} ${isBefore}`)
      if (kind === 'type' && random.chance(0.7)) return
      const distanceMs = random.below(random.pick([50, 500, isBefore ? 1500 : forMs]))
      await context.sleep(Math.max(0, isBefore ? atMs - distanceMs : atMs + distanceMs))
      const own = devices.find(({ isApart }) => isApart) ?? devices[target % devices.length]!
      this.call(random.chance(0.6) ? own : random.pick(devices), random)
    }
    await Promise.all(context.plan.schedule.flatMap(event => [callNear(event, true), callNear(event, false)]))
  }

  /** Repeats each bill whose user still has a page. */
  async finish(): Promise<void> {
    const { context, devices } = this
    const random = seededRandom(`last bills ${context.plan.seed}`)
    for (const [number, bill] of context.history.bills.entries()) {
      const pages = devices.flatMap(device => device.pages.map(page => ({ device, page })))
      const able = pages.filter(({ page }) => page.db !== undefined && this.hasKeyOf(page, bill, number))
      if (able.length === 0) continue
      const { device, page } = random.pick(able)
      await Promise.race([this.attempt(device, page, number), context.sleep(60_000)])
    }
  }

  private call(device: Device, random: SeededRandom): void {
    const { context } = this
    const page = device.pages.length > 0 ? random.pick(device.pages) : undefined
    if (page?.db === undefined || device.state === 'frozen') return
    const { isApart } = page
    // A peer commits to its own data until it has found its room.
    if (!isApart && context.hasPeers && page.db.cluster.status().health === 'solo') return
    // A newcomer may discard its data.
    if (device.name === context.history.newcomer?.device && isApart) return
    const { bills } = context.history
    const isInReach = (bill: Bill): boolean => (bill.isApart ? bill.device === device.name : !isApart)
    const known = [...bills.keys()].filter(at => isInReach(bills[at]!) && this.hasKeyOf(page, bills[at]!, at))
    if (known.length > 0 && random.chance(0.5)) return void this.attempt(device, page, random.pick(known))
    this.details.push({ way: random.pick(Object.keys(ways) as Way[]), wallMs: context.wallMs })
    bills.push({ device: device.name, user: this.userOf(page), isApart, attempts: [] })
    void this.attempt(device, page, bills.length - 1)
  }

  /** A device that is alone will merge its keys into a host's room as the user of its name. */
  private userOf({ viewer }: Page): string | undefined {
    return viewer.user ?? (['host', 'cell'].includes(this.context.plan.setup) ? viewer.device : undefined)
  }

  private hasKeyOf(page: Page, { user }: Bill, number: number): boolean {
    return (
      this.userOf(page) === user &&
      (user === undefined || this.context.wallMs - this.details[number]!.wallMs < ageMsMax)
    )
  }

  private async attempt(device: Device, page: Page, number: number): Promise<void> {
    const { context } = this
    const { viewer } = page
    const { way } = this.details[number]!
    const attempt: Attempt = { page: viewer.name, madeMs: context.nowMs }
    const name = `${number}.${context.history.bills[number]!.attempts.push(attempt)}`
    context.tell(`${viewer.name} makes call ${name} of bill ${number}, with ${way}`)
    const db = page.db!
    const { room } = db.cluster.status()
    try {
      const paid = await ways[way](db, number, name, { idempotencyKey: `bill ${number}` }).catch(error => {
        if (error instanceof PaidAlready) return { result: 'the error of its function', trace: undefined }
        throw error
      })
      attempt.answer = { ...paid, atMs: context.nowMs }
      context.tell(`  call ${name} of a ${roleOf(viewer)} returns ${paid.result}`)
    } catch (error) {
      if (!isHarmonyError(error)) return context.crash(error)
      attempt.isRefused = !error.maybeCommitted
      // A call is for one room, so the device that moves the room ends its own waiting calls.
      const hasMoved = error.code === 'NOT_MEMBER' && room !== undefined && db.cluster.status().room !== room
      if (!hasMoved && !device.isEndedByLeave(error)) context.failure('page', `call ${name} of ${viewer.name}`)(error)
    }
  }
}

export async function readTraces(db: AppDatabase): Promise<Traces> {
  const newest = { consistency: 'linearizable' } as const
  const rows = await db.scan<number>({ prefix: billsPrefix }, newest).toArray()
  const vouchers = await db.collections.vouchers.find({}, newest)
  return [
    ...rows.flatMap(({ key, value }) => Array(value).fill({ bill: key[1], trace: key[2] })),
    ...vouchers.map(({ bill, id }) => ({ bill, trace: id })),
  ]
}
