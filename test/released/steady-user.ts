/**
 * A user of `board.ts` that works without a pause, with any build, in Node or in a page. Each round
 * reads, sends drafts and a call, and waits for a live query. No step may fail, and none is
 * repeated here: reconnecting is the database's job.
 */
import type { Rules } from '../../src/hosting/sync/rules/rules.ts'
import { type Board, rules } from './board.ts'
import { until } from './board-content.ts'
import { Findings } from './findings.ts'

const limits = {
  requestsPerSecond: 1000,
  writesPerSecond: 1000,
  valueBytes: 2 ** 20,
  messageBytes: 2 ** 21,
  bytesPerDay: 2 ** 30,
  busyMsBurst: 600_000,
}

/** All users whose name ends in `guest` are guests. */
export const steadyRules: Rules = {
  ...rules,
  access: who => (who.id.endsWith('guest') ? 'guest' : 'member'),
  presence: true,
  guests: { limits: { ...limits, ruleMs: 60_000 } },
  members: { limits },
}

const patient = { timeoutMs: 60_000 }
/** Above the size from which a write travels in parts. */
const largeBytes = 400_000

/** Every fourth one is large. The bytes are random, so no compression or delta shrinks them. */
function photoOf(round: number): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(round % 4 === 0 ? largeBytes : 100)
  for (let at = 0; at < bytes.length; at += 65_536) crypto.getRandomValues(bytes.subarray(at, at + 65_536))
  return bytes
}

const linesOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `${at}`)

export class SteadyUser {
  private readonly db: Board
  private readonly name: string
  private readonly found = new Findings()
  private readonly working: Promise<void>
  private done = 0
  private isStopped = false
  private failure: unknown

  constructor(db: Board, name: string) {
    this.db = db
    this.name = name
    this.working = this.work().catch(error => {
      this.failure = error
    })
  }

  /** Resolves when a round has run that began after this call. */
  async nextRound(): Promise<void> {
    const goal = this.done + 2
    await until(`${this.name} has done ${goal} rounds`, () => this.failure !== undefined || this.done >= goal)
    if (this.failure !== undefined) throw new Error(`${this.name} has failed: ${this.failure}`, { cause: this.failure })
  }

  /** @returns The number of rounds. */
  async stop(): Promise<number> {
    this.isStopped = true
    await this.working
    return this.done
  }

  /**
   * Returns what is wrong. This user must see each write of all users once, and their presence.
   * @param rounds What `stop` has returned, by user.
   */
  async differences(rounds: Readonly<Record<string, number>>): Promise<string[]> {
    const { db, found } = this
    found.compare('the failure', this.failure && `${this.failure}`, undefined)
    const present = db.presence.live<string>()
    present.subscribe(() => {})
    for (const [name, count] of Object.entries(rounds)) {
      found.compare(`the drafts of ${name}`, await db.get(['log', name], patient), linesOf(2 * count))
      found.compare(`the calls of ${name}`, await db.get(['log', `${name} calls`], patient), linesOf(count))
      await until(`${this.name} sees ${name}`, () => present.current?.some(({ state }) => state === `${name} ${count}`))
    }
    return found.lines
  }

  private async work(): Promise<void> {
    const { db, name, found } = this
    const card = db.collections.cards.live({ index: 'list', eq: [name] })
    const calls = db.live([name], state => state.get<string[]>(['log', `${name} calls`]))
    for (const live of [card, calls]) live.subscribe(() => {})
    while (!this.isStopped) {
      const round = this.done
      const photo = photoOf(round)
      const drafts = [
        db.mutate.log({ list: name, text: `${2 * round}` }),
        db.draft.cards.put({ id: name, title: name, list: name, price: round, photo: new Blob([photo]) }),
        db.mutate.log({ list: name, text: `${2 * round + 1}` }),
      ]
      const [count] = await Promise.all([
        db.call['log']!({ list: `${name} calls`, text: `${round}` }, patient),
        ...drafts.map(({ committed }) => committed),
      ])
      found.compare('the result of a call', count, round + 1)
      const stored = await db.collections.cards.get(name, patient)
      const bytes = new Uint8Array(await stored!.photo!.arrayBuffer())
      const isSame = bytes.length === photo.length && bytes.every((byte, at) => byte === photo[at])
      found.compare('the card', [stored!.price, isSame], [round, true])
      const isShown = () => card.current?.[0]?.price === round && calls.current?.length === round + 1
      await until(`the live queries of ${name} show round ${round}`, isShown)
      db.presence.set(`${name} ${++this.done}`)
    }
  }
}
