/** A user does not wait for a long call: its signal fires, or its time is up, at any moment. */
import { newAborter } from '../../../platform/simulation/cluster.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import type { Context } from './context.ts'
import { type Course, during } from './course.ts'

export interface Limits {
  readonly signal?: ReturnType<typeof newAborter>['signal']
  readonly timeoutMs?: number
}

export type Ending<T> =
  { readonly value: T; readonly error?: never } | { readonly value?: never; readonly error: unknown }

/** From 1 ms to 3 seconds. The steps of a call get longer as it goes on, and each is to be met. */
export const anyMomentMs = (random: SeededRandom): number => Math.round(3000 ** Math.sqrt(random.unit()))

export function cancelledAt(moment: Promise<void>): Limits {
  const aborter = newAborter()
  void moment.then(() => aborter.abort('its user has cancelled it'))
  return { signal: aborter.signal }
}

/** Records the error of the call, unless its user has asked for it. */
export function endingOf<T>(context: Context, subject: string, limits: Limits, call: Promise<T>): Promise<Ending<T>> {
  return call.then(
    value => ({ value }),
    error => {
      if (limits.signal?.aborted && isHarmonyError(error, 'ABORTED')) context.tell(`  ${subject} is cancelled`)
      else context.failure('call', subject)(error)
      return { error }
    },
  )
}

/** With the trait `impatient users`, a user gives the join up once before waiting for it. */
export async function repair(
  context: Context,
  device: { course: Course },
  subject: string,
  join: (limits: Limits) => Promise<unknown>,
  awaitJoin: () => Promise<unknown>,
): Promise<void> {
  if (!context.traits.includes('impatient users')) return void (await awaitJoin())
  await during(device, 'rejoins', () => tryBriefly(context, subject, join).then(awaitJoin))
}

async function tryBriefly(context: Context, subject: string, call: (limits: Limits) => Promise<unknown>) {
  const random = context.cluster.world.random(`${subject} at ${context.nowMs}`)
  const timeoutMs = anyMomentMs(random)
  const limits = random.chance(0.5) ? { timeoutMs } : cancelledAt(context.sleep(timeoutMs))
  await endingOf(context, subject, limits, context.within(20_000, call(limits)))
}
