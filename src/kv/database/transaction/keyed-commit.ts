/**
 * Finds the outcome of a commit without a time limit, if the first answer was "unknown".
 *
 * A peer's own write has a serial number, by which the peer learns its outcome (STAY3). Two commits
 * can lose theirs: a guest's, if its host is cut off or does not answer, and one across spaces, if
 * the tab that coordinates it is closed. They get an idempotency key, and are sent again unchanged.
 * The function does not run again, so the caller gets the result of the run that has committed.
 *
 * STAY6  A commit is sent again only while the room must still know its key. Afterwards, a second
 *        copy could take effect beside the first, so the call ends as COMMIT_UNKNOWN.
 * STAY7  After an unknown outcome, only a conflict proves that the commit has failed: each copy has
 *        the same conditions, and those never hold again. After any other refusal, such as a bound,
 *        an earlier copy may still succeed.
 */
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { parseVersion } from '../../../engine/raft-group/versioned.ts'
import { readDefaults } from '../../options/options.ts'
import type { Data } from '../../ports/ports.ts'
import { newKey } from '../new-key.ts'
import { confirmedVersion } from '../outage-wait.ts'
import type { Patience } from '../patience.ts'

/** A space keeps 4 MiB of keys. That is more than this many, even if all are as long as allowed. */
const commitsWithKeyKept = 4096
/** A host keeps the keys of its guests for 30 days, by a clock that may differ from this one. */
const guestKeyKeptMs = 7 * 24 * 60 * 60 * 1000

export interface KeyedCommit<T> {
  /** The space that stores the key. */
  readonly home: Data
  /** Default: a random one. */
  readonly key: string | undefined
  /** Must call `Patience.leaving`. */
  send(key: string): Promise<T>
  /**
   * Resolves if the key was committed, and otherwise fails with CONFLICT. A guest needs none,
   * because its host looks the key up before anything else. A participant of a commit across spaces
   * does not know the key, and refuses a repetition for what the first copy has written.
   */
  find?(key: string): Promise<T>
}

export const commitByKey = <T>(patience: Patience, commit: KeyedCommit<T>): Promise<T> =>
  patience.outcomeOf(sendByKey(patience, commit))

async function sendByKey<T>(patience: Patience, commit: KeyedCommit<T>): Promise<T> {
  const { home, key = newKey(home, patience.deps.random) } = commit
  await patience.untilReachable(home)
  const isKeyKept = await keyKeptFromNow(patience, home)
  try {
    return await commit.send(key)
  } catch (error) {
    if (!isHarmonyError(error) || !error.maybeCommitted) throw error
    const found = await findOutcome(patience, commit, key, isKeyKept, error).catch(why => {
      throw isHarmonyError(why) ? asMaybeCommitted(why) : why
    })
    if ('refusal' in found) throw found.refusal
    return found.committed
  }
}

/** Returns the test of STAY6 for a commit that is sent now. It waits for the room. */
async function keyKeptFromNow(patience: Patience, home: Data): Promise<() => Promise<boolean>> {
  const { clock } = home
  const numberOf = async (consistency: 'local' | 'linearizable'): Promise<number> =>
    parseVersion(await patience.read(() => confirmedVersion(home, { ...readDefaults, consistency })))!
  const before = home.isPeer ? await numberOf('local') : 0
  const [timeline, nowMs, wallMs] = [home.timeline?.(), clock.now(), clock.wall()]
  return async () => {
    const commits = (await numberOf('linearizable')) - before
    // Data that were restored or recovered may lack the key, and have its effect by way of a merge.
    if (home.timeline?.() !== timeline) return false
    // A device that sleeps may stop one of these clocks, and its user may set the other back.
    const elapsedMs = Math.max(clock.now() - nowMs, clock.wall() - wallMs)
    return home.isPeer ? commits < commitsWithKeyKept : elapsedMs < guestKeyKeptMs
  }
}

/** @throws If the outcome stays unknown. */
async function findOutcome<T>(
  patience: Patience,
  { send, find }: KeyedCommit<T>,
  key: string,
  isKeyKept: () => Promise<boolean>,
  first: HarmonyError,
): Promise<{ readonly committed: T } | { readonly refusal: HarmonyError }> {
  for (let error = first; ;) {
    const isRefused = !error.retryable && !error.maybeCommitted
    if (!isRefused) await patience.wait(error)
    const found = find && (await patience.read(() => find(key)).catch(unlessConflict))
    if (found !== undefined) return { committed: found }
    if (!(await isKeyKept())) throw forgotten(first)
    if (isRefused && error.code === 'CONFLICT') return { refusal: error }
    if (isRefused) throw error
    try {
      return { committed: await send(key) }
    } catch (next) {
      if (!isHarmonyError(next)) throw next
      error = next
    }
  }
}

function unlessConflict(error: unknown): undefined {
  if (!isHarmonyError(error, 'CONFLICT')) throw error
}

const asMaybeCommitted = (error: HarmonyError): HarmonyError =>
  error.maybeCommitted
    ? error
    : new HarmonyError(error.code, `${error.message}; an earlier attempt may have been committed`, {
        maybeCommitted: true,
        retryable: false,
        cause: error,
      })

const forgotten = (cause: HarmonyError): HarmonyError =>
  new HarmonyError(
    'COMMIT_UNKNOWN',
    'the answer to this commit was lost, and the room has changed too much since to tell its outcome; look for what it writes before you call it again',
    { cause },
  )
