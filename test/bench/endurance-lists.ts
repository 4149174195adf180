/**
 * A member's part of the case `kills`: callers that append to lists in several spaces and read
 * them, one transaction after the other. Each event is in the file before the next step, so that it
 * survives the process. The times come from a clock that all processes of the machine share.
 */
import { appendFileSync } from 'node:fs'
import type { Database, KeySpace, Transaction } from '../../src/api/types.ts'
import { isHarmonyError } from '../../src/base/errors.ts'

export interface ListLoad {
  /** Unique to this life of the process. */
  readonly name: string
  readonly callers: number
  readonly file: string
}

type Step = readonly ['append', list: string, element: string] | readonly ['read', list: string]

const spaces = 3
const listsAtOnce = 24
/** Lists are replaced after this time, before they are long. */
const epochNs = 2_000_000_000n

const spaceOfList = (db: Database, list: string): KeySpace => {
  const number = Number(list.slice(list.indexOf('-') + 1)) % spaces
  return number === 0 ? db : db.space(['part', number])
}

export class ListCallers {
  private readonly db: Database
  private readonly load: ListLoad
  private readonly running: Promise<void>[]
  private ends = false

  constructor(db: Database, load: ListLoad) {
    this.db = db
    this.load = load
    this.running = Array.from({ length: load.callers }, (_, caller) => this.run(`${load.name}.${caller}`))
  }

  async end(): Promise<void> {
    this.ends = true
    await Promise.all(this.running)
  }

  private async run(client: string): Promise<void> {
    for (let n = 0; !this.ends; n++) {
      const steps = Array.from({ length: 1 + (n % 3) }, (_, at) => someStep(`${client}.${n}.${at}`))
      this.note({ client, type: 'invoke', txn: steps })
      try {
        const txn = await this.db.transaction(tx => this.perform(tx, steps), { timeoutMs: 20_000 })
        this.note({ client, type: 'ok', txn })
      } catch (error) {
        if (!isHarmonyError(error)) throw error
        this.note({ client, type: error.maybeCommitted ? 'info' : 'fail' })
      }
    }
  }

  private async perform(tx: Transaction, steps: readonly Step[]): Promise<readonly unknown[]> {
    const done: unknown[] = []
    for (const [type, list, element] of steps) {
      const part = tx.in(spaceOfList(this.db, list))
      const found = (await part.get<string[]>(list)) ?? []
      if (type === 'append') part.put(list, [...found, element])
      done.push(type === 'append' ? [type, list, element] : [type, list, found])
    }
    return done
  }

  private note(event: object): void {
    appendFileSync(this.load.file, `${process.hrtime.bigint()} ${JSON.stringify(event)}\n`)
  }
}

function someStep(element: string): Step {
  const list = `${process.hrtime.bigint() / epochNs}-${Math.floor(Math.random() * listsAtOnce)}`
  return Math.random() < 0.5 ? ['append', list, element] : ['read', list]
}

/** Reads and writes every list: an undecided transaction would prevent that. */
export async function touchLists(db: Database, lists: readonly string[], timeoutMs: number): Promise<number> {
  for (const list of lists) {
    const space = spaceOfList(db, list)
    const found = await space.get(list, { timeoutMs })
    await space.put(list, found ?? [], { timeoutMs })
  }
  return lists.length
}
