/**
 * Judges the calls with an idempotency key. All calls of a bill take effect once, and return the
 * same result. Each effect leaves a *trace* in the room, which that result names.
 *
 * A loss undoes a call together with its key, so the next call pays anew, with another result. Only
 * a merge of two histories that have each paid leaves two traces.
 */
import type { Allowance } from './allowance.ts'
import { mayGiveWay } from './full-room.ts'
import type { Attempt, Bill, History } from './history.ts'

type Answered = Attempt & Required<Pick<Attempt, 'answer'>>

const never = Number.POSITIVE_INFINITY

export function* faultsOfBills(history: History, allowance: Allowance): Iterable<string> {
  for (const [number, bill] of history.bills.entries()) {
    const traces = history.end?.traces?.filter(one => one.bill === number).map(({ trace }) => trace)
    const fault = faultOfBill(history, allowance, bill, traces)
    if (fault !== undefined) yield `bill ${number} ${fault}`
  }
}

function faultOfBill(
  history: History,
  allowance: Allowance,
  { attempts, isApart, device, user }: Bill,
  traces: readonly string[] | undefined,
): string | undefined {
  const losses = history.losses.filter(loss => loss.device === undefined)
  /** Whether the call may have been made in a history that the room has lost by that time. */
  const mayBeLost = ({ madeMs, answer }: Attempt, byMs = never): boolean =>
    (losses.some(
      loss => loss.atMs <= byMs && madeMs <= loss.untilMs && (isApart || loss.fromMs <= (answer?.atMs ?? never)),
    ) &&
      allowance.allows('lost commits')) ||
    (isApart && mayGiveWay(history, device, madeMs, byMs) && allowance.allows('full room'))
  const answered = attempts.filter((one): one is Answered => one.answer !== undefined)
  const mayBeMerged = (): boolean => history.merging.size > 0 && attempts.some(one => mayBeLost(one))

  for (const [at, first] of answered.entries()) {
    for (const later of answered.slice(at + 1)) {
      if (later.answer.result === first.answer.result || mayBeLost(first, later.answer.atMs)) continue
      if (later.madeMs <= first.answer.atMs && mayBeLost(later, first.answer.atMs)) continue
      return `has returned ${described(first)}, and then ${described(later)}`
    }
  }
  // A member brings its copy of a lost effect back, but has only the keys of its own user.
  const mayLackKey = (): boolean =>
    user !== undefined && (isApart || [...history.merging].some(other => other !== user)) && mayBeMerged()
  const keyless = answered.find(({ answer }) => answer.trace === undefined)
  if (keyless !== undefined && !mayLackKey()) return `was paid, but a repetition has returned ${described(keyless)}`
  if (traces === undefined) return undefined
  if (traces.length > 1 && !mayBeMerged()) return `has taken effect ${traces.length} times`
  if (traces.length > 0 && attempts.every(({ isRefused }) => isRefused)) return 'was refused, but has taken effect'
  const empty = answered.find(one => one.answer.trace && !traces.includes(one.answer.trace) && !mayBeLost(one))
  return empty && `has returned ${described(empty)}, but the room lacks that effect`
}

const described = ({ page, answer }: Answered): string =>
  `${answer.result} to ${page} at ${(answer.atMs / 1000).toFixed(3)} s`
