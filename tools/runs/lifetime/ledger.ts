/**
 * The ledger: one list, to which transactions append, and which linearizable reads return. Screens
 * may lag, so only these calls show whether a room keeps the order of real time.
 */
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { Context } from './context.ts'
import type { Device } from './device.ts'
import type { LedgerCall } from './oracle/history.ts'

/**
 * Returns whether the call has succeeded.
 * @param ballastBytes An append also replaces a value of this size.
 */
export async function callLedger(
  context: Context,
  device: Device,
  type: LedgerCall['type'],
  ballastBytes = 0,
): Promise<boolean> {
  const { db, name, state, isOutside, course } = device
  // A newcomer commits to its own data until it has found its room.
  if (
    db === undefined ||
    state === 'frozen' ||
    isOutside ||
    course.type === 'away' ||
    db.cluster.status().health === 'solo'
  )
    return false
  const call: LedgerCall = { type, device: name, madeMs: context.nowMs }
  const number = context.history.ledger.push(call) - 1
  const work =
    type === 'read'
      ? db.get<number[]>('ledger', { consistency: 'linearizable' })
      : db.transaction(async tx => {
          const list = [...((await tx.get<number[]>('ledger')) ?? []), number]
          tx.put('ledger', list)
          if (ballastBytes > 0) tx.put('ballast', new Uint8Array(ballastBytes).fill(number))
          return list
        })
  const recorded = work.then(
    (list = []) => {
      call.answer = { list, atMs: context.nowMs }
      context.tell(`  ${type} ${number} of ${name} finds ${list.length} in the ledger, up to ${list.at(-1)}`)
    },
    error => {
      if (!isHarmonyError(error)) return context.crash(error)
      call.isRefused = !error.maybeCommitted
      if (!device.isEndedByLeave(error)) context.failure('call', `${type} ${number} of ${name}`)(error)
    },
  )
  await Promise.race([recorded, context.sleep(15_000)])
  return call.answer !== undefined
}

/** Appends until that succeeds. If it never does, the run has failed. */
export async function insistOnCommit(context: Context, device: Device, isOwed = () => true): Promise<void> {
  for (const endMs = context.nowMs + 150_000; context.nowMs < endMs; await context.sleep(500))
    if ((await callLedger(context, device, 'append')) || !isOwed()) return
  context.history.stuck.push(`${device.name} cannot commit`)
}
