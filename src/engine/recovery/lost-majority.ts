/**
 * Disaster recovery: makes a new cluster from one survivor, after the majority of the old one is
 * lost for good. (An ordinary restart after a crash is in `store.ts`.) Raft cannot do this itself,
 * because even a change of members needs a majority. The survivor keeps its state, treats the rest
 * of its log as committed, and continues under a new peer id as the only member of a cluster with a
 * new id.
 *
 * Entries that only the other members had may be lost. Writes that were never acknowledged may
 * appear, because the end of the log may hold some. Dropping that end would be worse: it may also
 * hold acknowledged writes whose commit the survivor had not heard of.
 *
 * All groups of the survivor go with it. Spaces that it lists without having their data are removed
 * from the list (`lost-spaces.ts`).
 *
 * If the old majority comes back, it has another cluster id, and neither cluster accepts the
 * other's messages. In one room only one of them goes on (ROOM17). The old cluster's
 * configuration names a peer that no longer exists, so no peer that has forgotten its vote can vote
 * again.
 *
 * On disk the new identity comes first, then one checkpoint that names the new cluster and the
 * offset where the log continues. A crash in between leaves the old cluster's log with a peer that
 * is not a member of it; recovery can then run again.
 *
 * RECOVER1  The old log is dropped only when the new state includes all of it, in every group.
 */

import * as advice from '../../base/advice.ts'
import { assert } from '../../base/assert.ts'
import { HarmonyError } from '../../base/errors.ts'
import {
  type ClusterId,
  type Index,
  index,
  type Lsn,
  type PeerId,
  peerId,
  type Term,
  term,
  timestamp,
} from '../../base/ids.ts'
import { randomBytes } from '../../base/random.ts'
import { repeat } from '../../base/repeat.ts'
import type { Completion, Random } from '../../platform.ts'
import { makeIdentity } from '../mesh/identity.ts'
import { membersOf, predecessorsMax } from '../raft/configuration.ts'
import type { Entry } from '../raft/types.ts'
import { assertMeet, GroupLog, type RestoredGroup } from '../raft-group/group-log.ts'
import { readSpaces, type SpaceRow, type SpaceRows } from '../raft-group/space-rows.ts'
import { ApplyMachine } from '../raft-group/state-machine/apply.ts'
import { encodeCheckpointMetadata, type LogBegin } from '../raft-group/state-machine/checkpoint-metadata.ts'
import { encodeBody, type SessionId, stampBody } from '../raft-group/state-machine/command.ts'
import { logStartRow } from '../storage/parts.ts'
import type { Wal } from '../storage/wal/wal.ts'
import { stagedFileIn } from './files.ts'
import type { OpenedGroup } from './groups.ts'
import { successorId } from './lineage.ts'
import { removalOf, spacesOf, unknownVersions } from './lost-spaces.ts'
import { randomId, type Store, sole, writeSuperblock } from './store.ts'

const readBytes = 1024 * 1024

/** What a recovery would keep and lose. */
export interface RecoveryPlan {
  readonly from: { readonly cluster: ClusterId; readonly peer: PeerId; readonly voters: readonly PeerId[] }
  /** The last index of the old log; all of it is kept. */
  readonly lastIndex: Index
  /** The last index known to be committed; later entries may never have been acknowledged. */
  readonly committedIndex: Index
  /** The encoded names of the spaces that are kept. */
  readonly keptSpaces: readonly Uint8Array[]
  /** The encoded names of spaces whose data only the other members had. */
  readonly lostSpaces: readonly Uint8Array[]
}

interface RecoveryOptions {
  readonly random: Random
  /**
   * A further cluster, besides the old one, whose log on the witness the new cluster may replace.
   */
  readonly replaces?: ClusterId | undefined
  /**
   * Set when a room moves. That needs a new cluster even if the old one has one member, or no data.
   */
  readonly isMove?: boolean
}

export interface Recovery extends RecoveryPlan {
  readonly to: { readonly cluster: ClusterId; readonly peer: PeerId }
}

/**
 * The old cluster; undefined if this peer is its only member, so that there is nothing to recover.
 */
function recoverable({ restored, identity, superblock }: Store, isMove: boolean): RecoveryPlan['from'] | undefined {
  const { configurations, base } = restored.log
  const { configuration } = configurations[configurations.length - 1] ?? base
  const isAlone = membersOf(configuration).every(id => id === identity.id)
  if (isAlone && !isMove && superblock.current?.isForked !== true) return undefined
  return { cluster: restored.cluster, peer: identity.id, voters: configuration.voters }
}

/**
 * Says what `recoverStore` would do. Nothing changes on disk that a later start would notice. As
 * with `recoverStore`, close the store afterwards.
 */
export function planRecovery(store: Store, done: Completion<RecoveryPlan>): void {
  surviving(store, false, found => done(found.ok ? { ok: true, value: found.value.plan } : found))
}

/**
 * Works on a store that is open but not in use. Close it afterwards, and open it again. Errors:
 * VALIDATION (there is nothing to recover), CORRUPT, and those of the storage.
 */
export function recoverStore(store: Store, options: RecoveryOptions, done: Completion<Recovery>): void {
  const { random } = options
  const { engine, wal } = store
  surviving(store, options.isMove === true, found => {
    if (!found.ok) return done(found)
    const { own, others, plan } = found.value
    separate(found.value, random, failure => {
      if (failure !== undefined) return done({ ok: false, error: failure })
      const seed = randomBytes(random, 32)
      const identity = makeIdentity(seed)
      const to = { cluster: successorId(plan.from.cluster, randomId(random)), peer: identity.id }
      writeSuperblock({ ...store, identity }, undefined, unwritten => {
        if (unwritten !== undefined) return done({ ok: false, error: unwritten })
        const metadataOf = (one: Recovered): Uint8Array =>
          encodeCheckpointMetadata(beginOf(one, wal.endLsn, identity.id, options), one.machine.metadata(to.cluster))
        const from = wal.endLsn
        const rows = others.map(one => one.engine.metadataRow(metadataOf(one)))
        engine.checkpoint(
          metadataOf(own),
          durable => wal.flush(durable),
          error => {
            if (error !== undefined) return done({ ok: false, error })
            wal.dropFront(from)
            done({ ok: true, value: { ...plan, to } })
          },
          engine.isShared ? [logStartRow(from), ...rows] : [],
        )
      })
    })
  })
}

/** All groups of a survivor, at the end of their logs. */
interface Survivor {
  readonly own: Recovered
  readonly others: readonly Recovered[]
  readonly rows: SpaceRows
  readonly lost: readonly SpaceRow[]
  readonly plan: RecoveryPlan
}

/**
 * Applies the whole log of every group, and works out the plan. Refuses if there is nothing to
 * recover.
 */
function surviving(store: Store, isMove: boolean, done: Completion<Survivor>): void {
  const from = recoverable(store, isMove)
  if (from === undefined) {
    const { configurations, base } = store.restored.log
    const isEmpty = configurations.length === 0 && membersOf(base.configuration).length === 0
    return done(
      isEmpty ? noData(store) : refused('this peer is the only member of its cluster: there is no majority to lose'),
    )
  }
  applyAllGroups(store, machines => {
    if (machines instanceof HarmonyError) return done({ ok: false, error: machines })
    const [own, ...others] = machines
    if (own === undefined || !(isMove || own.machine.hasData || configurationOf(own.restored).witness))
      return done(noData(store))
    own.engine.read(readSpaces, read => {
      if (!read.ok) return done(read)
      const { kept, lost } = spacesOf(read.value, others)
      const { hardState, lastIndex } = store.restored.log
      const plan = {
        from,
        lastIndex,
        committedIndex: hardState.commit,
        keptSpaces: kept.map(({ name }) => name),
        lostSpaces: lost.map(({ name }) => name),
      }
      done({ ok: true, value: { own, others, rows: read.value, lost, plan } })
    })
  })
}

/**
 * Makes the state independent of the lost members: skips their versions, and drops their spaces.
 */
function separate(survivor: Survivor, random: Random, done: (error: HarmonyError | undefined) => void): void {
  skipVersions([survivor.own, ...survivor.others], randomId(random), failure => {
    if (failure === undefined) removeLostSpaces(survivor, randomId(random), done)
    else done(failure)
  })
}

/**
 * Makes each group continue far above any version that the lost members can have issued. Clients
 * may remember those versions, and one version must never name two states. The skipped versions get
 * an epoch of their own, so that a merge can tell which commits of the old cluster are here
 * (FORK6).
 */
function skipVersions(
  groups: readonly Recovered[],
  session: SessionId,
  done: (error: HarmonyError | undefined) => void,
): void {
  // Skips the groups of which this peer has received nothing yet.
  const left = groups.filter(({ restored }) => lastTermOf(restored) > 0)
  repeat(again => {
    const group = left.shift()
    if (group === undefined) return done(undefined)
    const { machine, restored } = group
    const entries = [1, unknownVersions].map((skipped, n): Entry => {
      const at = timestamp(machine.timestamp + skipped)
      const data = stampBody({ at, wallMs: 0 }, encodeBody({ type: 'openSession', session }))
      return { index: index(machine.applied + 1 + n), term: lastTermOf(restored), kind: 'command', data }
    })
    machine.endEpoch()
    applyAll(machine, entries, error => (error === undefined ? again() : done(error)))
  })
}

function removeLostSpaces(
  { own: { machine, restored }, rows, lost }: Survivor,
  session: SessionId,
  done: (error: HarmonyError | undefined) => void,
): void {
  if (lost.length === 0) return done(undefined)
  applyAll(machine, removalOf(lost, rows, machine, lastTermOf(restored), session), done)
}

const configurationOf = ({ log }: RestoredGroup) => (log.configurations.at(-1) ?? log.base).configuration

const lastTermOf = ({ log: { termRuns, base } }: RestoredGroup): Term => termRuns.at(-1)?.term ?? base.term

/** Where the log continues in the new cluster, whose only member is `id`. */
function beginOf(
  { restored, machine }: Recovered,
  from: Lsn,
  id: PeerId,
  { random, replaces }: RecoveryOptions,
): LogBegin {
  assert(machine.applied >= restored.log.lastIndex, 'RECOVER1: the whole log is applied')
  const lastTerm = lastTermOf(restored)
  // The data stay, so their format level (`base/levels.ts`) stays too.
  const { level, witness: former } = configurationOf(restored)
  // A lost log on the witness is never refilled (WIT6). So the new cluster asks the witness for a
  // log of its own, which replaces that of the old cluster.
  const witness = former?.isLeaving === false && {
    ...former,
    id: peerId(randomId(random)),
    // Uncommitted entries must not make this request for a witness look newer than a removal.
    generation: Math.min(former.generation + 1, machine.applied),
    predecessors: [...new Set([...former.predecessors, restored.cluster, replaces ?? restored.cluster])].slice(
      -predecessorsMax,
    ),
  }
  return {
    from,
    base: {
      index: machine.applied,
      term: lastTerm,
      configuration: { ...sole(id), ...(level && { level }), ...(witness && { witness }) },
    },
    // No other peer is or was in this term.
    term: term(Math.max(restored.log.hardState.term, lastTerm) + 1),
    vote: undefined,
  }
}

interface Recovered extends OpenedGroup {
  readonly machine: ApplyMachine
}

/** Brings every group, group 0 first, to the end of its log. */
function applyAllGroups(store: Store, done: (machines: readonly Recovered[] | HarmonyError) => void): void {
  const left: OpenedGroup[] = [store, ...store.groups.opened]
  const machines: Recovered[] = []
  repeat(again => {
    const group = left.shift()
    if (group === undefined) return done(machines)
    const { restored, engine } = group
    let machine: ApplyMachine
    try {
      machine = new ApplyMachine(engine, restored.cluster)
      assertMeet(restored.log, machine.applied)
    } catch (error) {
      return done(failed(error).error)
    }
    applyRest(store.wal, restored, machine, error => {
      if (error !== undefined) return done(error)
      machines.push({ restored, engine, machine })
      again()
    })
  })
}

/** Applies every entry of the log that the checkpoint does not include. */
function applyRest(
  wal: Wal,
  restored: RestoredGroup,
  machine: ApplyMachine,
  done: (error: HarmonyError | undefined) => void,
): void {
  const { lastIndex } = restored.log
  let ended = false
  const end = (error: HarmonyError | undefined): void => {
    if (ended) return
    ended = true
    done(error)
  }
  const log = new GroupLog({ wal, stopped: () => ended, failed: end }, restored)
  repeat(again => {
    if (machine.applied >= lastIndex) return end(undefined)
    const from = index(machine.applied + 1)
    log.read({ from, through: lastIndex, bytesMax: readBytes }, entries => {
      if (entries.length === 0) return end(new HarmonyError('CORRUPT', `entry ${from} is not in the log`))
      applyAll(machine, entries, error => (error === undefined ? again() : end(error)))
    })
  })
}

function applyAll(
  machine: ApplyMachine,
  entries: readonly Entry[],
  done: (error: HarmonyError | undefined) => void,
): void {
  let next = 0
  repeat(again => {
    if (next === entries.length) return done(undefined)
    try {
      machine.apply(entries, next, applied => {
        if (!applied.ok) return done(applied.error)
        next += applied.value.length
        again()
      })
    } catch (error) {
      done(failed(error).error)
    }
  })
}

const refused = (message: string) => ({ ok: false, error: new HarmonyError('VALIDATION', message) }) as const

function noData({ permanentFiles }: Store) {
  const file = stagedFileIn(permanentFiles)
  if (file === undefined) return refused('this peer holds no data: give it a new directory and let it join again')
  return refused(
    `this peer has set its data aside in the file "${file}", for a switch or a merge that has not ended. Keep this directory, and open the app so that it goes on. If that room is gone, ${advice.shareAnew} with "harmonydb backup --consistency local"`,
  )
}

const failed = (error: unknown) =>
  ({
    ok: false,
    error:
      error instanceof HarmonyError ? error : new HarmonyError('CORRUPT', `the state cannot be recovered: ${error}`),
  }) as const
