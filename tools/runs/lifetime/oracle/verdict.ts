/** The verdict on a history: its violations, and how much the oracle has let pass. */
import { Allowance } from './allowance.ts'
import { type Excuse, excuseNames } from './excuses.ts'
import type { History } from './history.ts'
import { Judge } from './judge.ts'

export interface Verdict {
  readonly violations: readonly string[]
  /** By readable labels, for sums over many runs. An excuse has 1 if the run has needed it. */
  readonly counts: Readonly<Record<string, number>>
}

export function judge(history: History): Verdict {
  const allowance = new Allowance(history)
  const standing = new Judge(history, allowance)
  const violations = [...standing.violations()]
  const needed = neededOf(allowance.used, history, violations)
  const committed = history.edits.filter(({ outcome }) => outcome?.type === 'committed')
  const counts = {
    'lifetime runs': 1,
    'committed edits': committed.length,
    'committed edits not required to survive': committed.filter(edit => !standing.isSure(edit)).length,
    ...Object.fromEntries(excuseNames.map(name => [`runs with the excuse: ${name}`, Number(needed.has(name))])),
  }
  return { violations, counts }
}

/** Whether the pages agree with the recorded end, and the jobs have run. */
export const isSettled = (history: History): boolean =>
  [...new Judge(history, new Allowance(history)).unsettled(history.end!)].length === 0

/**
 * Takes each excuse away, and gives it back if that adds a violation. Of two that cover the same
 * case, the later one in the table remains.
 */
function neededOf(used: ReadonlySet<Excuse>, history: History, known: readonly string[]): Set<Excuse> {
  const needed = new Set(used)
  const suffice = (): boolean => {
    for (const found of new Judge(history, new Allowance(history, needed)).violations())
      if (!known.includes(found)) return false
    return true
  }
  for (const excuse of excuseNames) if (needed.delete(excuse) && !suffice()) needed.add(excuse)
  return needed
}
