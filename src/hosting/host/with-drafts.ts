/**
 * Makes `host.use` with `as` wait for the *drafts* that its function has made: writes that a client
 * queues until the host accepts or refuses them. This queue ends with the call, so a draft that
 * still waited would be lost without an error. Instead, the call fails if such a draft is refused,
 * or is not decided in time.
 */
import type { Draft } from '../../api/types.ts'
import { HarmonyError } from '../../base/errors.ts'
import { endsWithin } from '../../kv/clocks/pause.ts'
import { timeoutMsDefault } from '../../kv/options/options.ts'
import type { Clock } from '../../platform.ts'

type Sent = Pick<Draft, 'id' | 'state' | 'mutator'> & { readonly committed: Promise<unknown> }

const isUndecided = ({ state }: Sent): boolean => state === 'kept' || state === 'sending'

const undecidedError = ({ mutator }: Sent): HarmonyError =>
  new HarmonyError(
    'COMMIT_UNKNOWN',
    `a draft of "${mutator}" was not decided in time; check whether the room is full, and read the draft's keys`,
  )

/** The failure of a draft comes before that of the function, which may have thrown a redirect. */
export async function withDrafts<T>(
  running: Promise<T>,
  drafts: () => readonly Sent[],
  clock: Pick<Clock, 'after'>,
): Promise<T> {
  // The function may await a draft, and in a full room a draft waits without end.
  for (let former: Sent | undefined; !(await endsWithin(clock, timeoutMsDefault, running));) {
    const oldest = drafts().find(isUndecided)
    if (oldest !== undefined && oldest.id === former?.id) throw undecidedError(oldest)
    former = oldest
  }
  await Promise.all(await decidedDrafts(drafts(), clock))
  return running
}

/** Waits for the undecided drafts, and returns their outcomes. @throws COMMIT_UNKNOWN */
export async function decidedDrafts(drafts: readonly Sent[], clock: Pick<Clock, 'after'>): Promise<Promise<unknown>[]> {
  const left = drafts.filter(isUndecided)
  for (const draft of left)
    if (!(await endsWithin(clock, timeoutMsDefault, draft.committed))) throw undecidedError(draft)
  return left.map(({ committed }) => committed)
}
