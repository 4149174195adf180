/**
 * Judges the calls of the ledger by strict serializability. Each call returns the whole list, which
 * names its place in the serial order. So no search is needed.
 */
import type { Allowance } from './allowance.ts'
import type { History, LedgerCall } from './history.ts'

type Answered = LedgerCall & { readonly answer: NonNullable<LedgerCall['answer']> }
type MayLack = (call: Answered, lacked: Answered) => boolean

/** A peer syncs that an entry is committed within this time. */
export const syncMs = 1500

export function faultOfLedger(history: History, allowance: Allowance): string | undefined {
  const answered = history.ledger.filter((call): call is Answered => call.answer !== undefined)
  const mayLack: MayLack = (call, lacked) => isForked(history, lacked, call) && allowance.allows('lost commits')
  for (const call of answered) {
    const { list, atMs } = call.answer
    const stray = list.find((number, at) => {
      const source = history.ledger[number]
      return source?.type !== 'append' || source.isRefused || source.madeMs > atMs || list.indexOf(number) < at
    })
    if (stray !== undefined) return `${described(call)} has ${stray}, which was refused, repeated or not yet made`
    for (const other of answered) {
      const fault = has(call, other) ? undefined : faultOfLack(mayLack, call, other)
      if (fault !== undefined) return `${described(call)} ${fault} ${described(other)}`
    }
  }
  return undefined
}

function faultOfLack(mayLack: MayLack, call: Answered, lacked: Answered): string | undefined {
  if (mayLack(call, lacked)) return undefined
  if (lacked.answer.atMs < call.madeMs) return 'lacks the earlier'
  const overlaps = call.answer.atMs >= lacked.madeMs
  return overlaps && !has(lacked, call) && !mayLack(lacked, call) ? 'contradicts' : undefined
}

/**
 * A loss has come between the two, and the device of the lacked one was told, or has forgotten it.
 */
function isForked({ losses, notices, powerFailures }: History, lacked: Answered, call: Answered): boolean {
  const { device, madeMs, answer } = lacked
  const forks = losses.filter(
    loss => !loss.device && loss.fromMs <= answer.atMs && madeMs <= loss.untilMs && loss.atMs <= call.answer.atMs,
  )
  if (forks.length === 0) return false
  // If both histories go on, the device of either may be the one that has to yield.
  const told = notices.filter(one => one.atMs >= forks[0]!.atMs && [device, call.device].includes(one.device))
  const failures = powerFailures.filter(({ atMs }) => atMs < answer.atMs + syncMs)
  return told.length > 0 || [...losses, ...failures].some(one => one.device === device && one.atMs >= answer.atMs)
}

const has = (call: Answered, other: Answered): boolean =>
  other.answer.list.every((number, at) => call.answer.list[at] === number)

const described = ({ type, device, answer }: Answered): string =>
  `${type} of ${device} at ${(answer.atMs / 1000).toFixed(3)} s [${answer.list}]`
