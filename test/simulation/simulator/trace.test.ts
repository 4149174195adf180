/**
 * A trace contains enough to check a run. A validator that knows nothing else finds each rule that
 * is violated by hand, and bugs in consensus. It finds nothing in good runs: `cluster-seeds.ts`.
 */
import { afterAll, describe, expect, it } from 'vitest'
import { drawPlan, type Plan } from '../../../tools/runs/plan.ts'
import type * as Runs from '../../../tools/runs/run.ts'
import { runPlan } from '../../../tools/runs/run.ts'
import { bundle, removeBundles } from '../../support/mutated-bundle.ts'
import { mutations } from '../raft/mutations.ts'
import { likelyFirst } from '../seeds.ts'
import { validate } from './trace-validator.ts'

afterAll(removeBundles)

/** Twice as many as a good run has. With a bug, peers may send messages without end. */
const linesMax = 40_000

function traceOf(run: typeof runPlan, plan: Plan): string {
  const lines: string[] = []
  const trace = (line: object): void => {
    if (lines.length === linesMax) throw new Error('the trace is too long')
    lines.push(JSON.stringify(line))
  }
  try {
    run(plan, { trace })
  } catch (error) {
    // A bug may stop a run. The lines until then are checked.
    lines.push(JSON.stringify({ n: lines.length + 1, ms: Number.MAX_VALUE, event: 'stopped', what: String(error) }))
  }
  return lines.join('\n')
}

const kindsIn = (text: string): string[] => [...new Set(validate(text).map(finding => finding.split(':', 1)[0]!))]

describe('a validator of traces', () => {
  const good = traceOf(runPlan, drawPlan(2, { faultMs: 5000 }))
  type Message = Record<string, unknown> & { entries?: readonly object[] }
  type Line = Record<string, unknown> & { message?: Message }
  const isSent = (type: string) => (line: Line) => line.event === 'sent' && line.message?.type === type
  const last = (lines: readonly Line[], which: (line: Line) => boolean): Line => lines.filter(which).at(-1)!
  const broken: Record<string, (lines: Line[]) => void> = {
    order: lines => void lines.splice(100, 1),
    received: lines => {
      const line = last(lines, ({ event, message }) => event === 'received' && message?.type === 'append')
      line.message = { ...line.message, commit: 1e6 }
    },
    'election safety': lines => {
      const leader = last(lines, ({ role }) => role === 'leader')
      const line = last(lines, one => one.event === 'apply' && one.role === 'follower' && one.term === leader.term)
      line.role = 'leader'
    },
    'one vote': lines => {
      const line = last(lines, one => isSent('voteReply')(one) && one.message?.granted === true)
      lines.push({ ...line, n: lines.length + 1, ms: lines.at(-1)!.ms, message: { ...line.message, to: 'p9' } })
    },
    monotone: lines => {
      const line = last(lines, ({ event }) => event === 'commit')
      line.commit = 1
    },
    'log matching': lines => {
      const line = last(lines, one => isSent('append')(one) && one.message?.entries?.length !== 0)
      const entries = (line.message?.entries ?? []).map(entry => ({ ...entry, bytes: 1 }))
      lines.push({ ...line, n: lines.length + 1, ms: lines.at(-1)!.ms, message: { ...line.message, entries } })
    },
    committed: lines => {
      const line = last(lines, one => one.event === 'apply' && one.commit === one.last)
      line.lastTerm = 1000
    },
    'state machine': lines => {
      last(lines, ({ event }) => event === 'apply').fingerprint = 1
    },
    configurations: lines => {
      const line = last(lines, ({ event, role }) => event === 'commit' && role === 'leader')
      line.voters = ['p7', 'p8']
    },
  }
  it('finds nothing in a good trace', () => expect(validate(good)).toEqual([]))

  it.each(Object.entries(broken))('finds a trace in which this is broken: %s', (kind, breakIt) => {
    const lines = good.split('\n').map(line => JSON.parse(line) as Line)
    breakIt(lines)
    expect(kindsIn(lines.map(line => JSON.stringify(line)).join('\n'))).toContain(kind)
  })

  it.each([
    ['votes for every candidate', 'one vote', 2],
    ['logs are matched without comparing terms', 'state machine', 22],
    ['a minority elects', 'election safety', 6],
  ])('finds a mistake in consensus: %s', async (name, kind, likely) => {
    const mistake = mutations.find(one => one.name === name)!
    const { runPlan: wrong } = (await import(await bundle('tools/runs/run.ts', mistake))) as typeof Runs
    const found = new Set<string>()
    for (const seed of likelyFirst(likely, 60)) {
      if (found.has(kind)) break
      for (const one of kindsIn(traceOf(wrong, drawPlan(seed)))) found.add(one)
    }
    expect([...found]).toContain(kind)
  })
})
