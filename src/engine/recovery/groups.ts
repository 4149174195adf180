/**
 * The groups of a store besides group 0. They share its log, its page file and its tree
 * (`storage/parts.ts`).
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

/** Starts a group over in the log. Flush before telling any other peer. */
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
   * Opens the groups that are in the log, with what the checkpoint has of them. What it has of
   * others is deleted: they were removed.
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
    // Before any checkpoint: afterwards the log may have lost the record of their removal.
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
   * Starts a group whose log is empty, and whose first configuration is `initialConfiguration`. If
   * this peer has the group, completes with it; if it joins another cluster meanwhile, never.
   * Errors: those of the storage.
   */
  create(group: GroupId, cluster: ClusterId, initialConfiguration: Configuration, done: Completion<OpenedGroup>): void {
    const { superblock, wal, engine } = this.deps
    const { held } = this
    const failed = (error: HarmonyError): void => done({ ok: false, error })
    // Earlier versions must refuse the store before it has a record of the group.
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
