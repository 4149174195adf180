/**
 * A bank whose history can be checked for strict serializability: each account has a balance, and
 * the list of the transfers that have changed it. It runs on any build, as a member or a guest.
 */

import { checkCalls } from '../../platform/simulation/checkers/check.ts'
import { Recorder } from '../../platform/simulation/checkers/recorder.ts'
import type { Database, Reader } from '../../src/api/types.ts'
import { isHarmonyError } from '../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../src/base/random.ts'

interface Account {
  readonly balance: number
  readonly transfers: readonly number[]
}

type Client = Pick<Database, 'transaction'>

const accounts = [0, 1, 2, 3, 4, 5, 6, 7]
const timeoutMs = 5000
/** What a call may meet while peers are stopped, replaced or refused. */
const expected = ['TIMEOUT', 'NO_QUORUM', 'COMMIT_UNKNOWN', 'CONFLICT', 'CLOSED', 'SNAPSHOT_TOO_OLD']

async function read(from: Reader, numbers: readonly number[]): Promise<Account[]> {
  const found = await from.getMany<Account>(numbers.map(number => ['account', number]))
  return found.map(account => account ?? { balance: 0, transfers: [] })
}

const readsOf = (numbers: readonly number[], found: readonly Account[]) =>
  numbers.map((number, at) => ['read', number, found[at]!.transfers])

export class Bank {
  private readonly recorder = new Recorder()
  private readonly random: SeededRandom
  private readonly violations: string[] = []
  private calls = 0

  constructor(seed: number) {
    this.random = seededRandom(`bank ${seed}`)
  }

  /** Makes a transfer or an audit. Resolves with whether it succeeded. */
  step(db: Client): Promise<boolean> {
    return this.random.chance(0.25) ? this.audit(db) : this.transfer(db)
  }

  audit(db: Client): Promise<boolean> {
    return this.record(
      accounts.map(number => ['read', number]),
      async () => {
        const found = await db.transaction(tx => read(tx, accounts), { readOnly: true, timeoutMs })
        const total = found.reduce((sum, { balance }) => sum + balance, 0)
        if (total !== 0) this.violations.push(`the balances add up to ${total}`)
        return readsOf(accounts, found)
      },
    )
  }

  transfer(db: Client): Promise<boolean> {
    const { random } = this
    const from = random.pick(accounts)
    const pair = [from, random.pick(accounts.filter(number => number !== from))]
    const amount = 1 + random.below(20)
    const id = this.calls
    const appends = pair.map(number => ['append', number, id])
    return this.record(appends, () =>
      db.transaction(
        async tx => {
          const found = await read(tx, pair)
          for (const [at, { balance, transfers }] of found.entries()) {
            const account: Account = { balance: balance + (at === 0 ? -amount : amount), transfers: [...transfers, id] }
            tx.put(['account', pair[at]!], account)
          }
          return [...readsOf(pair, found), ...appends]
        },
        { timeoutMs },
      ),
    )
  }

  /** Empty if the history is strictly serializable, and no audit found money missing. */
  findings(): readonly unknown[] {
    const report = checkCalls(this.recorder.history, { model: 'list-append', level: 'strict-serializable' })
    return [...this.violations, ...(report.ok ? report.value.findings : [report.problem])]
  }

  /** Each call is a client of its own, because a call of a peer that crashes never ends. */
  private async record(planned: readonly unknown[], run: () => Promise<readonly unknown[]>): Promise<boolean> {
    const client = `call ${this.calls++}`
    this.recorder.invoke(client, { txn: planned })
    try {
      this.recorder.end(client, 'ok', { txn: await run() })
      return true
    } catch (error) {
      if (!isHarmonyError(error) || !expected.includes(error.code)) this.violations.push(`${client}: ${error}`)
      this.recorder.end(client, isHarmonyError(error) && !error.maybeCommitted ? 'fail' : 'info')
      return false
    }
  }
}
