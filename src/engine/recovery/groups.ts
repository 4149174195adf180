/**
 * Opens, creates and removes the Raft groups of a store besides group 0: one for each further
 * space. All groups share the store's log, its page file and its B-tree (`storage/parts.ts`), so
 * one sync and one checkpoint serve them all. A group exists from its `bootstrap` record in the log
 * to its `removal` record.
 */
import type { HarmonyError } from '../../base/errors.ts'
import type { ClusterId, GroupId } from '../../base/ids.ts'
import { repeat } from '../../base/repeat.ts'
import type { Completion, Done } from '../../platform.ts'
import { encodeConfiguration } from '../raft/configuration.ts'
import type { Configuration } from '../raft/types.ts'
import { newGroup, type RestoredGroup } from '../raft-group/group-log.ts'
import type { GroupEngine } from '../storage/engine.ts'
import type { SuperblockStore } from '../storage/page-file/superblock.ts'
import type { PagedEngine } from '../storage/paged-engine.ts'
import { findLeftovers, PartEngine, type StoredPart } from '../storage/parts.ts'
import type { Position } from '../storage/wal/record.ts'
import type { Wal } from '../storage/wal/wal.ts'

export interface OpenedGroup {
  readonly restored: RestoredGroup
  /** In the state of the newest checkpoint. */
  readonly engine: GroupEngine
}

/** Appends the record with which a group's log begins. Flush before telling any other peer. */
export function writeBootstrapRecord(
  wal: Wal,
  group: GroupId,
  cluster: ClusterId,
  initialConfiguration: Configuration,
): Position {
  return wal.append({
    type: 'bootstrap',
    group,
    cluster,
    initialConfiguration: encodeConfiguration(initialConfiguration),
  })
}

interface Held extends OpenedGroup {
  readonly engine: PartEngine
}

export interface GroupsDeps {
  readonly engine: PagedEngine
  readonly superblock: SuperblockStore
  readonly wal: Wal
}

export class Groups {
  private readonly deps: GroupsDeps
  /** Replaced when this peer joins another cluster. */
  private held = new Map<GroupId, Held>()

  constructor(deps: GroupsDeps) {
    this.deps = deps
  }

  /** Every group that was found on disk, or created since, and not removed. */
  get opened(): readonly OpenedGroup[] {
    return [...this.held.values()]
  }

  /**
   * Opens the groups that the replay has found, each with its rows in the checkpoint. Rows of any
   * other group are deleted, because that group was removed.
   */
  open(restored: readonly RestoredGroup[], parts: readonly StoredPart[], done: Done): void {
    const { engine } = this.deps
    const sweeper = engine.share()
    const left = new Map(parts.map(part => [part.group, part]))
    for (const one of restored) {
      const { group } = one
      this.held.set(group, { restored: one, engine: new PartEngine(group, engine, sweeper, left.get(group)) })
      left.delete(group)
    }
    const isNeeded = (group: GroupId, turn: number): boolean => this.held.get(group)?.engine.turn === turn
    const removed = [...left.values()]
    // Deletes the metadata of removed groups before any checkpoint is made. That checkpoint may
    // drop their removal records, and the next start would bring them back.
    const removeNext = (then: () => void): void =>
      repeat(again => {
        const part = removed.pop()
        if (part === undefined) return then()
        new PartEngine(part.group, engine, sweeper, part).remove(error => (error === undefined ? again() : done(error)))
      })
    removeNext(() =>
      findLeftovers(engine, isNeeded, found => {
        if (!found.ok) return done(found.error)
        for (const range of found.value) sweeper.delete(range)
        done(undefined)
      }),
    )
  }

  /**
   * Starts a group with an empty log. If this peer already has the group, completes with that one.
   * Never completes if the peer joins another cluster meanwhile. Errors: those of the storage.
   */
  create(group: GroupId, cluster: ClusterId, initialConfiguration: Configuration, done: Completion<OpenedGroup>): void {
    const { superblock, wal, engine } = this.deps
    const { held } = this
    const failed = (error: HarmonyError): void => done({ ok: false, error })
    // The superblock must announce further groups before the store has a record of one.
    superblock.admitGroups(refused => {
      if (refused !== undefined) return failed(refused)
      if (held !== this.held) return
      const known = held.get(group)
      const created = known ?? {
        restored: {
          ...newGroup(group, cluster, initialConfiguration),
          from: writeBootstrapRecord(wal, group, cluster, initialConfiguration).lsn,
        },
        engine: new PartEngine(group, engine, engine.share(), undefined),
      }
      held.set(group, created)
      wal.flush(unwritten => {
        if (unwritten !== undefined) failed(unwritten)
        else if (held === this.held) done({ ok: true, value: created })
      })
    })
  }

  /**
   * Removes a group for good. Its replica must have stopped. The rows are deleted in the
   * background. Completes when no restart can find the group.
   */
  remove(group: GroupId, done: Done): void {
    const { wal } = this.deps
    const held = this.held.get(group)
    if (held === undefined) return done(undefined)
    this.held.delete(group)
    wal.append({ type: 'removal', group })
    held.engine.remove(error => (error === undefined ? wal.flush(done) : done(error)))
  }

  /** The store was emptied: this peer joins another cluster. */
  forget(): void {
    this.held = new Map()
  }
}
