/** Compares what a database does with the model's verdicts, and keeps the transcript of a case. */
import type { Step } from './draw/cases.ts'
import type { Call, State, Verdict } from './model/collection.ts'
import { unify } from './model/values.ts'
import { codesOf, type Doubt, Refusal } from './model/verdict.ts'
import { callText, textOf } from './text.ts'

export type Law = 'Same' | 'Effect' | 'Selection' | 'Index' | 'Batch' | 'Cause' | 'Released'

export class Violation extends Error {
  readonly law: Law
  readonly finding: string
  readonly lines: readonly string[]

  constructor(law: Law, finding: string, lines: readonly string[]) {
    super([`${law}: ${finding}`, ...lines].join('\n  '))
    this.law = law
    this.finding = finding
    this.lines = lines
  }
}

export type Outcome = { readonly result: unknown } | { readonly code: string | undefined; readonly message: string }

export async function outcomeOf(run: () => unknown): Promise<Outcome> {
  try {
    return { result: await run() }
  } catch (thrown) {
    const error = thrown as Error & { code?: string }
    const { code, message, stack } = error.code === 'REFUSED' && error.cause ? (error.cause as typeof error) : error
    return { code, message: code === undefined ? `${stack}` : message }
  }
}

export interface Decision {
  /** Of the drawn step. Two runs may decide their steps in another order. */
  readonly seed: number
  readonly isPending: boolean
  /** The model's cause, if the call was refused. */
  readonly cause: string | undefined
  /** Set if the model would also have accepted the other outcome. */
  readonly doubt: Doubt | undefined
}

export const lawOf = (call: Call): Law => ('query' in call ? 'Selection' : 'Effect')

export class Judge {
  readonly lines: string[] = []
  readonly decisions: Decision[] = []

  note(line: string): void {
    this.lines.push(line)
  }

  fail(law: Law, finding: string): never {
    throw new Violation(law, finding, this.lines)
  }

  /** Returns the state after the call, or undefined if it was rightly refused. */
  decide(label: string, { seed }: Step, call: Call, verdict: Verdict, outcome: Outcome): State | undefined {
    const isRefused = 'code' in outcome
    const record = (cause?: string, doubt?: Doubt): undefined =>
      void this.decisions.push({ seed, isPending: label === 'sent', cause, doubt })
    this.note(`${label}: ${callText(call)} -> ${isRefused ? `${outcome.code}: ${outcome.message}` : 'ok'}`)
    if (verdict instanceof Refusal) {
      if (!isRefused) this.fail(lawOf(call), `the call succeeds, although ${verdict.cause}`)
      if (!verdict.codes.includes(`${outcome.code}`)) this.fail('Cause', `the code does not say that ${verdict.cause}`)
      return record(verdict.cause)
    }
    const [doubt] = verdict.doubts
    if (isRefused) {
      if (doubt === undefined || !codesOf(verdict.doubts).includes(`${outcome.code}`))
        this.fail('Cause', 'the model knows no cause for this refusal')
      return record(doubt, doubt)
    }
    if (outcome.result !== undefined) this.compare('Selection', 'the result', verdict.result, outcome)
    record(undefined, doubt)
    return verdict.state
  }

  compare(law: Law, what: string, expected: unknown, seen: Outcome): void {
    if ('result' in seen && unify(expected, seen.result)) return
    this.note(`expected ${textOf(expected)}`)
    this.note(`but got  ${textOf('result' in seen ? seen.result : seen)}`)
    this.fail(law, `${what} differs from the model`)
  }
}
