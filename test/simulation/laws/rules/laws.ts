/** Plays a case with drawn rules beside the model, without and with one more index. */
import { isDeepStrictEqual } from 'node:util'
import type { Collection, Database } from '../../../../src/api/types.ts'
import { type Law, outcomeOf, Violation } from '../judge.ts'
import type { App } from '../model/app.ts'
import { RuledSite } from './app.ts'
import type { RuleCase, Write } from './draw.ts'
import {
  allows,
  applied,
  isConsistent,
  type Name,
  type Op,
  type Row,
  type State,
  type Verdict,
  verdictOf,
} from './model.ts'

type Rows = Collection<Row, Row, number, { where?: Partial<Row> }>
type Handle = Pick<Database, 'transaction'> & { readonly collections: Record<Name, Rows> }

/** The site has its own collections. */
const noApp = {} as App
const names = ['teams', 'seats'] as const

const matches = (row: Row, where: Partial<Row>): boolean =>
  Object.entries(where).every(([field, value]) => row[field as keyof Row] === value)

function opsOf(write: Write, state: State): Op[] {
  if (write.kind === 'transaction')
    return write.edits
      .filter(({ name, id, fields }) => fields !== undefined || state[name].some(row => row.id === id))
      .map(({ name, id, fields }) => ({ name, id, value: fields && { id, ...fields } }))
  const { name } = write
  if (write.kind === 'putMany') return write.rows.map(value => ({ name, id: value.id, value }))
  const change = write.kind === 'updateMany' ? write.change : undefined
  const found = state[name].filter(row => matches(row, write.where))
  return found.map(row => ({ name, id: row.id, value: change && { ...row, ...change } }))
}

function send(db: Handle, write: Write, ops: readonly Op[]): Promise<unknown> {
  if (write.kind === 'putMany') return db.collections[write.name].putMany(ops.map(({ value }) => value!))
  if (write.kind === 'updateMany') return db.collections[write.name].updateMany({ where: write.where }, write.change)
  if (write.kind === 'deleteMany') return db.collections[write.name].deleteMany({ where: write.where })
  return db.transaction(async tx => {
    const { collections } = tx as unknown as Handle
    for (const { name, id, value } of ops) await (value ? collections[name].put(value) : collections[name].delete(id))
  })
}

class Run {
  readonly lines: string[] = []
  readonly verdicts: Verdict[] = []
  /** What the user has seen of each call. */
  readonly outcomes: unknown[] = []
  private readonly drawn: RuleCase
  private readonly hasIndex: boolean
  private readonly site: RuledSite
  private state: State = { teams: [], seats: [] }

  constructor(drawn: RuleCase, hasIndex: boolean) {
    this.drawn = drawn
    this.hasIndex = hasIndex
    this.site = new RuledSite(drawn, hasIndex)
    const { role, policy, hasConstraints, index } = drawn
    this.lines.push(JSON.stringify({ role, policy, hasConstraints, index: hasIndex ? index : undefined }))
  }

  async play(): Promise<this> {
    await this.site.run(this.steps())
    return this
  }

  private async steps(): Promise<void> {
    const { site, drawn } = this
    await site.start(noApp)
    await this.refill()
    this.lines.push(`stored, and refilled after each write: ${JSON.stringify(this.state)}`)
    const page = await site.open(noApp)
    const db = page.db as unknown as Handle
    await site.settle()
    for (const write of drawn.role === 'reader' ? [] : drawn.writes) {
      await this.write(db, write)
      await this.refill()
    }
    for (const { where, orderBy } of drawn.queries) {
      const query = { where: { ...where, user: 'me' as const }, orderBy }
      const outcome = await outcomeOf(() => db.collections.seats.find(query))
      const found = 'result' in outcome ? (outcome.result as Row[]).map(({ id }) => id) : undefined
      this.see(query, found ?? outcome)
      const expected = this.state.seats.filter(row => matches(row, query.where)).map(({ id }) => id)
      if (!isDeepStrictEqual(found?.toSorted(), expected))
        this.fail(this.hasIndex ? 'Index' : 'Selection', `the query should find [${expected}]`)
    }
    await page.close()
  }

  /** Another user restores the drawn documents, so that a lost role does not end the case. */
  private async refill(): Promise<void> {
    for (const name of names)
      for (const value of this.drawn.stored[name]) {
        const next = applied(this.state, { name, id: value.id, value })
        if (isDeepStrictEqual(next, this.state) || !this.fits(next)) continue
        await this.stored[name].put(value)
        this.state = next
      }
    await this.site.settle()
  }

  private async write(db: Handle, write: Write): Promise<void> {
    const ops: Op[] = []
    const after = (): State => ops.reduce(applied, this.state)
    for (const op of opsOf(write, this.state)) {
      // The laws of documents test constraints, so no write here breaks one.
      const fits = this.fits(applied(after(), op))
      if ('where' in write && !fits) return
      // An operation that is refused alone would hide the batch, so only writes by query keep it.
      if (fits && ('where' in write || allows(this.drawn.policy, this.state, op))) ops.push(op)
    }
    if (ops.length < 2) return
    const verdict = verdictOf(this.drawn.policy, this.state, ops)
    const outcome = await outcomeOf(() => send(db, write, ops))
    const isDone = 'result' in outcome
    this.verdicts.push(verdict)
    this.see('where' in write ? write : { [write.kind]: ops }, isDone ? 'done' : outcome.code)
    if (isDone && verdict !== 'allowed') this.fail('Batch', `a write has passed that is ${verdict}`)
    if (!isDone && (verdict === 'allowed' || outcome.code !== 'FORBIDDEN')) this.fail('Cause', outcome.message)
    if (isDone) this.state = after()
    for (const name of names)
      if (!isDeepStrictEqual(await this.stored[name].find(), this.state[name]))
        this.fail('Effect', `"${name}" should have ${JSON.stringify(this.state[name])}`)
  }

  private get stored(): Handle['collections'] {
    return (this.site.other as unknown as Handle).collections
  }

  private fits(state: State): boolean {
    return !this.drawn.hasConstraints || isConsistent(state)
  }

  private see(call: object, outcome: unknown): void {
    this.outcomes.push(outcome)
    this.lines.push(`${JSON.stringify(call)}: ${JSON.stringify(outcome)}`)
  }

  private fail(law: Law, finding: string): never {
    throw new Violation(law, finding, this.lines)
  }
}

/** Returns the model's verdict on each write. @throws Violation */
export async function checkRuleLaws(drawn: RuleCase): Promise<readonly Verdict[]> {
  const plain = await new Run(drawn, false).play()
  const indexed = await new Run(drawn, true).play()
  const at = plain.outcomes.findIndex((one, i) => !isDeepStrictEqual(one, indexed.outcomes[i]))
  if (at < 0) return plain.verdicts
  const finding = `without the index, the last call gives ${JSON.stringify(plain.outcomes[at])}`
  throw new Violation('Index', finding, indexed.lines.slice(0, at + 3))
}
