/**
 * Transactions that the application prepares and later decides itself, when they touch several
 * spaces (shards). The decision may take minutes, and ordinary two-phase commit would block readers
 * for that long. So each space only "holds" its part, as a prepared transaction of its own, which
 * readers need not wait for. The home space holds the part that lists the others.
 *
 * Only the commit turns the parts into an ordinary two-phase commit
 * (`engine/raft-group/state-machine/phase.ts`).
 */

import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { GroupId } from '../../../base/ids.ts'
import { dropParts } from '../../../engine/cluster/clients/prepared-deadlines.ts'
import { discardedError } from '../../../engine/cluster/clients/write-errors.ts'
import type { WriteResult } from '../../../engine/cluster/clients/write-request.ts'
import { refused } from '../../../engine/cluster/spaces/coordinator-driver.ts'
import type { DataClients } from '../../../engine/cluster/spaces/space-clients.ts'
import type { Spaces } from '../../../engine/cluster/spaces/spaces.ts'
import { byKey } from '../../../engine/raft-group/additions/addition.ts'
import { noRanges } from '../../../engine/raft-group/state-machine/command.ts'
import type { HeldParts, Prepare, Whole } from '../../../engine/raft-group/state-machine/phase.ts'
import { type FoundHeld, fitsAlone } from '../../../engine/raft-group/state-machine/prepared.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import type { Clock } from '../../../platform.ts'
import { pause } from '../../clocks/pause.ts'
import { idOf } from '../../options/options.ts'
import { AdditionError } from '../../ports/addition-error.ts'
import { conflict } from '../../ports/conflicts.ts'
import type { CoreDecide, CorePart, CoreWrite } from '../../ports/ports.ts'
import { refusalOf, tooLargeToPrepare } from '../../ports/refusals.ts'
import { outcome } from '../outcome.ts'
import { assertCurrent, located, refusalAcross, withoutAbsent } from './across-spaces.ts'
import { decideIn, prepareIn } from './writes.ts'

/** Between two attempts to commit, while something else is being committed in these spaces. */
const pauseMs = 20

export interface HeldSpacesDeps {
  readonly clients: DataClients
  readonly spaces: Spaces
  readonly clock: Pick<Clock, 'now' | 'after'>
  /** The encoded name of the space that decides; undefined for the database itself. */
  readonly home: Uint8Array | undefined
}

/**
 * Prepares the parts in the other spaces first. The home's part comes last, because it makes the
 * transaction one that users can decide.
 * @param part The id of the parts.
 */
export async function prepareAcrossIn(
  deps: HeldSpacesDeps,
  { ranges: ownRanges = noRanges, ...given }: CoreWrite,
  read: readonly CorePart[],
  as: Pick<Prepare, 'id' | 'holdMs'>,
  part: string,
): Promise<{ readonly id: string }> {
  const { clients, spaces, clock } = deps
  const own = { space: deps.home, ops: given.ops, additions: given.additions, checks: given.checks, ranges: ownRanges }
  const { home, others } = withoutAbsent(spaces, { home: own, others: read })
  const write = { ...given, ranges: home.ranges }
  if (others.length === 0) return prepareIn(clients, write, as)
  const leftMs = countdown(clock, write.timeoutMs)
  const cluster = spaces.cluster()
  const partOf = { home: await homeOf(deps, leftMs()), id: idOf(as.id) }
  const parts = await preparePartsIn(deps, others, partOf, part, leftMs).catch(async (error: unknown) => {
    if (error instanceof AdditionError) await assertCurrent(spaces, [home, ...others], leftMs())
    throw error
  })
  /**
   * Writes to the very group that the parts name. If that space was dropped, a new one with the
   * same name must not hold the transaction.
   */
  const inHome: Pick<DataClients, 'write'> = {
    write: (request, timeoutMs, done) => {
      if (spaces.cluster() !== cluster) return done({ error: discardedError() })
      spaces.writeIn(partOf.home, request, timeoutMs, result => {
        const isGone = 'outcome' in result && result.outcome.type === 'unknown'
        done(isGone ? { error: refusalAcross(result.outcome, []) } : result)
      })
    },
  }
  try {
    // After this time, the other parts may be dropped unless the home holds the transaction.
    return await prepareIn(inHome, { ...write, timeoutMs: leftMs() }, { ...as, parts })
  } catch (error) {
    if (!isHarmonyError(error) || !error.maybeCommitted) dropPartsIn(spaces, parts)
    throw error
  }
}

async function preparePartsIn(
  { clients, spaces }: HeldSpacesDeps,
  others: readonly CorePart[],
  partOf: Whole,
  id: string,
  leftMs: () => number,
): Promise<HeldParts> {
  const parts = await located(spaces, others, leftMs())
  const timeoutMs = leftMs()
  // The home has this long to prepare its part. From then on, it decides how long the parts are
  // held.
  const phase: Prepare = { type: 'prepare', id, holdMs: Math.ceil(timeoutMs), partOf }
  const writes = parts.map(({ ops, additions, checks, ranges }) => ({
    ops,
    additions,
    checks,
    ranges,
    idempotencyKey: undefined,
    phase,
  }))
  if (!writes.every(fitsAlone)) throw tooLargeToPrepare()
  const preparing = parts.map(({ group }, i) => {
    return new Promise<WriteResult>(resolve => spaces.writeIn(group, writes[i]!, timeoutMs, resolve))
  })
  const results = await Promise.all(preparing)
  const keys = parts.reduce((sum, { ops, additions = [] }) => sum + ops.length + byKey(additions).length, 0)
  const held = { id, others: parts.map(({ group }) => group), keys }
  const failed = results.findIndex(result => 'error' in result || result.outcome.type !== 'committed')
  const result = results[failed]
  if (result === undefined) return held
  dropPartsIn(spaces, held)
  const refusal = refused(result)
  if ('error' in refusal) throw refusal.error
  const { outcome: found } = refusal
  // A transaction that is prepared a second time runs into the locks of its own parts.
  const isOwn = found.type === 'held' && found.by === partOf.id
  const isKnown = isOwn && (await findHeld(clients, partOf.id, leftMs())) !== undefined
  throw refusalAcross(isKnown ? { type: 'exists' } : found, parts[failed]!.checks, partOf.id)
}

/** What is left of the time of a call. */
function countdown(clock: Pick<Clock, 'now'>, timeoutMs: number): () => number {
  const deadlineMs = clock.now() + timeoutMs
  return () => Math.max(1, deadlineMs - clock.now())
}

async function homeOf({ spaces, home }: HeldSpacesDeps, timeoutMs: number): Promise<GroupId> {
  const [found] = await located(spaces, [{ space: home, ops: [], checks: [], ranges: [] }], timeoutMs)
  return found!.group
}

const dropPartsIn = (spaces: Spaces, parts: HeldParts): void =>
  dropParts(parts, (group, request, timeoutMs, done) => spaces.writeIn(group, request, timeoutMs, done))

const findHeld = (clients: DataClients, id: string, timeoutMs: number): FoundHeld | Promise<FoundHeld> =>
  outcome<FoundHeld>(done => clients.held(id, timeoutMs, done))

/** Decides any prepared transaction. Most of them have one part, and need one write. */
export async function decideAcrossIn(deps: HeldSpacesDeps, request: CoreDecide): Promise<{ readonly version: string }> {
  const { clients, spaces, clock } = deps
  const id = idOf(request.id)
  const leftMs = countdown(clock, request.timeoutMs)
  const decide = (commit: boolean): Promise<{ readonly version: string }> =>
    decideIn(clients, { id, commit, timeoutMs: leftMs() })
  const found = await findHeld(clients, id, leftMs())
  // Look it up by a read first, because a write would create a space that does not exist.
  if (found === undefined) throw refusalOf({ type: 'unknown' }, [], id)
  const phase = typeof found === 'object' ? found.write.phase : undefined
  const parts = phase?.parts
  if (phase === undefined || parts === undefined) return decide(request.commit)
  const committed = request.commit && (await commitHeldIn(deps, { ...phase, parts }, leftMs()))
  if (committed === 'decided') return decide(true)
  if (typeof committed === 'object') return committed
  try {
    const decided = await decide(false)
    dropPartsIn(spaces, parts)
    if (!request.commit) return decided
  } catch (error) {
    // The part was gone because another client has committed the transaction.
    if (request.commit && isHarmonyError(error, 'CONFLICT')) return decide(true)
    throw error
  }
  throw partLost(id)
}

/**
 * `decided`: another decision came first. `lost`: a space no longer has its part, so that the
 * transaction can only be rolled back.
 */
async function commitHeldIn(
  deps: HeldSpacesDeps,
  { id, parts }: Prepare & { readonly parts: HeldParts },
  timeoutMs: number,
): Promise<{ readonly version: string } | 'decided' | 'lost'> {
  const { clients, spaces, clock } = deps
  const deadlineMs = clock.now() + timeoutMs
  const nothing = { checks: [], ranges: [], ops: [] }
  const home = await homeOf(deps, timeoutMs)
  const own = { ...nothing, group: home }
  // If this attempt is aborted, the parts are held again. They need no time of their own then,
  // because the home has prepared its part already.
  const held = { id: parts.id, holdMs: 1, partOf: { home, id } }
  const others = parts.others.map(group => ({ ...nothing, group, held }))
  for (;;) {
    const leftMs = deadlineMs - clock.now()
    if (leftMs <= 0) throw busy()
    const [result, isHome] = await new Promise<readonly [WriteResult, boolean]>(resolve => {
      const transaction = { home: own, others, idempotencyKey: undefined, held: id }
      spaces.coordinatorDriver.commit(transaction, leftMs, (result, part) => resolve([result, part === own]))
    })
    if ('error' in result) throw result.error
    const { type } = result.outcome
    if (type === 'committed') return { version: versionOf(result.outcome.at) }
    if (type === 'unknown' || type === 'decided') {
      if (!isHome) return 'lost'
      // If the home was slow, another space may have had this attempt rolled back. Then the
      // transaction is still held.
      const found = await findHeld(clients, id, leftMs)
      if (typeof found !== 'object') return 'decided'
    }
    await pause(clock, Math.min(leftMs, pauseMs))
  }
}

const partLost = (id: string): HarmonyError =>
  conflict(`the transaction ${JSON.stringify(id)} was rolled back, because a space no longer had its part`)

const busy = (): HarmonyError =>
  new HarmonyError('TIMEOUT', 'other transactions were being committed in these spaces all the time; commit it again', {
    retryable: true,
  })
