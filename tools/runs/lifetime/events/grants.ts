/** How an event grants an excuse. The table must list the event for it. */
import { type Excuse, excuses } from '../oracle/excuses.ts'
import type { Edit, Loss } from '../oracle/history.ts'
import type { EventKind } from '../plan.ts'
import type { Scene } from './scene.ts'

function check({ kind }: Scene, excuse: Excuse): void {
  const events: readonly EventKind[] = excuses[excuse].events
  if (!events.includes(kind)) throw new Error(`the event ${kind} may not grant the excuse "${excuse}"`)
}

/** Excuses the refusal of undecided edits, and of new ones until the result is called. */
export function grant(scene: Scene, excuse: Excuse, covers: (edit: Edit) => boolean = () => true): () => void {
  check(scene, excuse)
  const { grants, history } = scene.context
  const granted = { excuse, covers }
  grants.add(granted)
  for (const edit of history.edits) if (edit.outcome === undefined && covers(edit)) edit.excuses.add(excuse)
  return () => void grants.delete(granted)
}

/** @param device Only its outbox is lost. Default: the room's commits are. */
export function lose(scene: Scene, fromMs: number, device?: string): Loss {
  check(scene, device === undefined ? 'lost commits' : 'lost drafts')
  const { nowMs, history } = scene.context
  const loss = { fromMs, atMs: nowMs, untilMs: nowMs, ...(device !== undefined && { device }) }
  history.losses.push(loss)
  return loss
}

/** During the work, the pages of the device need not keep up. */
export async function disturb(scene: Scene, excuse: Excuse, work: () => Promise<void>): Promise<void> {
  check(scene, excuse)
  scene.device.delays.set(excuse, Number.POSITIVE_INFINITY)
  await work()
  scene.device.delays.set(excuse, scene.context.nowMs)
}

export function expectFence(scene: Scene): void {
  check(scene, 'fenced backup')
  scene.server!.expectsFence = true
}
