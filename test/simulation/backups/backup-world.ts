/** Rooms whose state at any moment is known. */
import type { Database } from '../../../src/api/types.ts'

export const latest = Number.POSITIVE_INFINITY

const itemsKept = 3
const itemOf = (step: number, bytes: number): string => `${step}`.padEnd(bytes, '.')

/** The history of one room. Each step is a transaction, and its number determines the state. */
export class Steps {
  private readonly wall: () => number
  private readonly itemBytes: number
  /** By step. */
  private readonly begunMs = [0]
  private readonly answeredMs = [0]

  constructor(wall: () => number, itemBytes = 20) {
    this.wall = wall
    this.itemBytes = itemBytes
  }

  async take(db: Database): Promise<number> {
    let step = 0
    await db.transaction(async tx => {
      step = ((await tx.get<number>(['a'])) ?? 0) + 1
      this.begunMs[step] ??= Math.floor(this.wall())
      tx.put(['a'], step)
      tx.put(['item', step], itemOf(step, this.itemBytes))
      tx.delete(['item', step - itemsKept])
      tx.put(['z'], -step)
    })
    this.answeredMs[step] = this.wall()
    return step
  }

  /** What is wrong with this database as the state at that moment. */
  async faultOf(db: Database, atMs: number): Promise<string | undefined> {
    const found = (await db.scan({}).toArray()).map(({ key, value }) => [...key, value])
    const step = (await db.get<number>(['a'])) ?? 0
    const items = [step - 2, step - 1, step]
      .filter(one => one > 0)
      .map(one => ['item', one, itemOf(one, this.itemBytes)])
    const wanted = step === 0 ? [] : [['a', step], ...items, ['z', -step]]
    if (JSON.stringify(found) !== JSON.stringify(wanted)) return `a state that the room never had, near step ${step}`
    const from = this.answeredMs.findLastIndex(ms => ms <= atMs)
    const to = this.begunMs.findLastIndex(ms => ms <= atMs)
    return step >= from && step <= to ? undefined : `step ${step}, but the room was at ${from} to ${to}`
  }
}
