/**
 * Commits a transaction that touches several spaces (shards). Each space is a Raft group, so this
 * takes two-phase commit, which the engine's coordinator runs. The transaction has one part in each
 * space, and the part in its home space decides.
 *
 * This file is the client's side. It finds or creates the group of each part, retries where that is
 * safe, and turns the outcome into a version or an error.
 */

import { backoffMs } from '../../../base/backoff.ts'
import { type HarmonyError, withoutStack } from '../../../base/errors.ts'
import { timestamp } from '../../../base/ids.ts'
import type { TakenSnapshot } from '../../../engine/cluster/clients/clients.ts'
import type { Part } from '../../../engine/cluster/clients/commit-requests.ts'
import { discardedError } from '../../../engine/cluster/clients/write-errors.ts'
import type { WriteOutcome, WriteResult } from '../../../engine/cluster/clients/write-request.ts'
import type { Group } from '../../../engine/cluster/group.ts'
import type { AcrossSpaces } from '../../../engine/cluster/spaces/coordinator-driver.ts'
import type { DataClients } from '../../../engine/cluster/spaces/space-clients.ts'
import type { Spaces } from '../../../engine/cluster/spaces/spaces.ts'
import { hasChanges } from '../../../engine/raft-group/additions/addition.ts'
import { unchanged } from '../../../engine/raft-group/space-rows.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { hasFound, versionOf } from '../../../engine/raft-group/versioned.ts'
import { group0 } from '../../../engine/recovery/group-replay.ts'
import { randomUint32 } from '../../../engine/recovery/store.ts'
import { firstKey } from '../../../engine/storage/engine.ts'
import { pause } from '../../clocks/pause.ts'
import { conflict } from '../../ports/conflicts.ts'
import type { CoreAcross, CorePart } from '../../ports/ports.ts'
import { refusalOf } from '../../ports/refusals.ts'
import { outcome } from '../outcome.ts'
import { settled } from './writes.ts'

/** Creates the spaces that it writes and that do not exist yet. */
export async function commitAcrossIn(
  spaces: Spaces,
  { idempotencyKey, timeoutMs, awaitsDecision, ...request }: CoreAcross,
): Promise<{ readonly version: string }> {
  const { home, others } = withoutAbsent(spaces, request)
  if (others.length === 0)
    return settled(spaces.home, { ...home, idempotencyKey }, awaitsDecision ? Infinity : timeoutMs)
  const { clientClock: clock } = spaces
  const deadlineMs = clock.now() + timeoutMs
  const leftMs = (): number => Math.max(1, deadlineMs - clock.now())
  const cluster = spaces.cluster()
  const all = [home, ...others]
  const [own, ...parts] = (await located(spaces, all, timeoutMs)) as [Part, ...Part[]]
  const transaction = { home: own, others: parts, idempotencyKey, awaitsDecision }
  for (let attempt = 0; ; attempt++) {
    let onVoted = (_: HarmonyError | undefined): void => {}
    const voted = new Promise<HarmonyError | undefined>(resolve => {
      onVoted = resolve
    })
    const [result, part] = await new Promise<readonly [WriteResult, Part]>(resolve => {
      spaces.coordinatorDriver.commit({ ...transaction, onVoted }, leftMs(), (...answer) => resolve(answer))
    })
    if ('error' in result) throw result.error
    const { outcome: found } = result
    if (found.type === 'committed' || found.type === 'repeated') return { version: versionOf(found.at) }
    if (found.type === 'refusedAddition' && part !== own) {
      const earlier = await earlierCommit(spaces, transaction, leftMs())
      if (earlier !== undefined) return earlier
    }
    if (found.type === 'refusedAddition') await assertCurrent(spaces, all, leftMs())
    // Additions to a number never conflict with each other, so retry if another one has the lock.
    const mayPass = found.type === 'outdated' || (found.type === 'busy' && part.additions !== undefined)
    // A prepare that still yields in another space (SEQ4) takes its lock later. A retry before its
    // abort would meet that lock, and so conflict with its own former attempt.
    const failure = mayPass ? await voted : undefined
    const pauseMs = (randomUint32(spaces.random) / 2 ** 32) * backoffMs({ minMs: 1, maxMs: pauseMsMax }, attempt)
    if (!mayPass || leftMs() <= pauseMs + pauseMsMax)
      throw failure ?? withoutStack(() => refusalAcross(found, part.checks))
    await pause(clock, pauseMs)
    if (spaces.cluster() !== cluster) throw discardedError()
  }
}

const pauseMsMax = 256

/**
 * ADD10  Only the home space knows the idempotency key. So before a transaction is refused because
 *       an addition in another space exceeds its bound, the home is asked whether the transaction
 *       repeats an earlier commit.
 */
async function earlierCommit(spaces: Spaces, { home, idempotencyKey }: AcrossSpaces, timeoutMs: number) {
  if (idempotencyKey === undefined) return undefined
  // The home answers a known idempotency key before it checks conditions. These two conditions
  // cannot both hold, so the write returns the earlier result, or has no effect.
  const checks = [0, 1].map(at => ({ key: firstKey, at: timestamp(at) }))
  const request = { ops: [], checks, ranges: [], idempotencyKey }
  const result = await new Promise<WriteResult>(resolve => spaces.writeIn(home.group, request, timeoutMs, resolve))
  if ('error' in result) throw result.error
  return result.outcome.type === 'committed' ? { version: versionOf(result.outcome.at) } : undefined
}

/**
 * Checks that a transaction's reads are still current. An addition that was computed from outdated
 * reads in another space must be retried, and not reported as refused.
 * @throws CONFLICT
 */
export async function assertCurrent(spaces: Spaces, parts: readonly CorePart[], timeoutMs: number): Promise<void> {
  const read = parts.filter(({ checks, ranges }) => checks.length + ranges.length > 0)
  // Wait until the transaction's own parts are rolled back: they look like changes of what it read.
  const settling = read.map(async ({ space }) => {
    const clients: DataClients = space === undefined ? spaces.home : spaces.clientsOf(space)
    const all = { from: undefined, to: undefined }
    const level = { consistency: 'linearizable' } as const
    const { snapshot } = await outcome<TakenSnapshot>(done => clients.snapshot(level, timeoutMs, done, all))
    snapshot.release()
  })
  await Promise.all(settling)
  if (!(await areCurrentIn(spaces, read, timeoutMs)))
    throw conflict('data that was read in another space has changed; read it again and retry')
}

/** The error for a transaction across spaces, or a part of one, that had no effect. */
export function refusalAcross(found: WriteOutcome, checks: readonly WriteCheck[], id?: string): HarmonyError {
  if (found.type === 'unknown') return conflict('a space of this transaction was dropped meanwhile; run it again')
  // A participant has asked the home for the decision before the commit arrived, which aborted it.
  return refusalOf(found.type === 'decided' ? { type: 'late' } : found, checks, id)
}

type Parts = Pick<CoreAcross, 'home' | 'others'>

/**
 * Leaves out the spaces that were only read, and do not exist, so that a read creates no space.
 * Instead, the transaction gets a condition in space 0 that they still do not exist. If this peer
 * does not know of a new space yet, that condition fails, and the transaction runs again.
 * @throws HarmonyError CONFLICT if something was found in a space that was dropped since.
 */
export function withoutAbsent({ directory }: Spaces, { home, others }: Parts): Parts {
  const absent = others.filter(
    part => part.space !== undefined && !hasChanges(part) && directory.find(part.space) === undefined,
  )
  if (absent.length === 0) return { home, others }
  if (absent.some(hasFound)) throw conflict('a space that was read has been dropped; read it again and retry')
  const rows = absent.flatMap(({ space }) => (space === undefined ? [] : unchanged(space, timestamp(0))))
  const isDatabase = ({ space }: CorePart): boolean => space === undefined
  const asked = (part: CorePart): CorePart => ({ ...part, ranges: [...part.ranges, ...rows] })
  const left = others.filter(part => !absent.includes(part))
  if (isDatabase(home)) return { home: asked(home), others: left }
  const database = left.find(isDatabase) ?? { space: undefined, ops: [], checks: [], ranges: [] }
  return { home, others: [asked(database), ...left.filter(part => !isDatabase(part))] }
}

/**
 * Finds the groups of the parts, and creates the spaces that do not exist.
 * @throws HarmonyError CONFLICT if this peer has joined another cluster meanwhile, where the same
 *   numbers are other spaces.
 */
export async function located(spaces: Spaces, parts: readonly CorePart[], timeoutMs: number): Promise<readonly Part[]> {
  const cluster = spaces.cluster()
  const finding = parts.map(async ({ space, ops, additions, checks, ranges }): Promise<Part> => {
    if (space === undefined) return { group: group0, ops, additions, checks, ranges }
    const { id: group } = await outcome<Group>(done => spaces.clientsOf(space).ensure(timeoutMs, done))
    return { group, ops, additions, checks, ranges }
  })
  const found = await Promise.all(finding)
  if (spaces.cluster() !== cluster) throw discardedError()
  return found
}

export async function areCurrentIn(spaces: Spaces, parts: readonly CorePart[], timeoutMs: number): Promise<boolean> {
  const answers = parts.map(async ({ space, checks, ranges }) => {
    const clients: DataClients = space === undefined ? spaces.home : spaces.clientsOf(space)
    return outcome<boolean>(done => clients.areCurrent({ checks, ranges }, timeoutMs, done))
  })
  return (await Promise.all(answers)).every(Boolean)
}
