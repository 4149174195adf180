/** One attempt at a long call, and what may cut it short. */
import { anyMomentMs, cancelledAt, type Ending, endingOf, type Limits } from '../impatience.ts'
import { withLookups } from '../lookups.ts'
import { interrupt } from './connection.ts'
import type { Scene } from './scene.ts'

type Cause = 'signal' | 'broken line' | 'broken line and timeout' | 'kill'
export type Mishap = 'none' | 'timeout' | Cause | `${Cause} at a step`

/** For a call that takes `signal` and `timeoutMs`. */
const ofJoins: readonly Mishap[] = [
  'signal',
  'signal at a step',
  'signal at a step',
  'timeout',
  'broken line',
  'broken line and timeout at a step',
  'kill',
  'kill at a step',
]

/** A user who has been cut short twice waits from then on. */
export const mishapOf = ({ random }: Scene, attempts: number, mishaps = ofJoins): Mishap =>
  attempts < 2 && random.chance(attempts === 0 ? 0.85 : 0.5) ? random.pick(mishaps) : 'none'

/** Longer than a call waits by itself without progress. */
const callMsMax = 120_000

/** Soon after one of the next changes of the status. A drawn time would miss the short steps. */
async function afterStep({ context, device, random }: Scene): Promise<void> {
  const stepOf = (): string => {
    const { room, self, health, merge, witness } = device.db?.cluster.status() ?? {}
    return `${[room, self, health, merge, witness]}`
  }
  const [endMs, lateMs] = [context.nowMs + 3000, random.pick([0, 0, 10, 40])]
  for (let left = random.between(1, 4), last = stepOf(); left > 0 && context.nowMs < endMs; await context.sleep(3)) {
    const step = stepOf()
    if (step !== last) left--
    last = step
  }
  await context.sleep(lateMs)
}

/** The event must occupy the device. Undefined: it was killed, and has no page. */
export async function attempt<T>(
  scene: Scene,
  subject: string,
  mishap: Mishap,
  call: (limits: Limits) => Promise<T>,
): Promise<Ending<T> | undefined> {
  const { context, device, random } = scene
  const atMs = anyMomentMs(random)
  const isAtStep = mishap.endsWith('at a step')
  const moment = isAtStep ? afterStep(scene) : context.sleep(atMs)
  let limits: Limits = {}
  if (mishap !== 'none') context.tell(`  ${subject} will meet a ${mishap}${isAtStep ? '' : ` after ${atMs} ms`}`)
  if (mishap.startsWith('signal')) limits = cancelledAt(moment)
  if (mishap === 'timeout') limits = { timeoutMs: atMs }
  if (mishap.startsWith('broken line and timeout')) limits = { timeoutMs: 3000 + atMs }
  if (mishap.startsWith('broken line')) moment.then(() => interrupt(scene, 'offline')).catch(context.crash)
  return withLookups(scene, async () => {
    const ending = endingOf(context, subject, limits, call(limits))
    const ended = await Promise.race([ending, mishap.startsWith('kill') ? moment : context.sleep(callMsMax)])
    if (ended) return ended
    context.tell(`  ${device.name} is killed during ${subject}`)
    device.kill()
    return undefined
  })
}

/** Repeats a step until it returns true. If it never does, the run has failed. */
export async function persist(scene: Scene, goal: string, step: (attempts: number) => Promise<boolean>) {
  const { context, device } = scene
  for (let attempts = 0, endMs = context.nowMs + 600_000; context.nowMs < endMs; attempts++) {
    if (await step(attempts)) return true
    await withLookups(scene, () => context.sleep(Math.min(scene.forMs, 4000) + 500 * (attempts + 1)))
  }
  context.history.stuck.push(`${device.name} cannot ${goal}`)
  return false
}

/** One device changes rooms at a time, or all follow one move. */
export async function inTurn({ context }: Scene, work: () => Promise<unknown>): Promise<void> {
  while (context.isMoving) await context.sleep(500)
  context.isMoving = true
  await work()
  context.isMoving = false
}
