/**
 * The directory of spaces: which spaces exist, and which Raft group each has. It is stored in rows
 * of space 0 (`raft-group/space-rows.ts`). This class caches those rows, and reads them again
 * whenever this peer's replica of space 0 applies a change. `space-list-changes.ts` makes the
 * changes.
 */
import type { HarmonyError } from '../../../base/errors.ts'
import type { GroupId } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import { counterKey, noSpaces, readSpaces, type SpaceRow, type SpaceRows } from '../../raft-group/space-rows.ts'
import type { AppliedWrite } from '../../raft-group/state-machine/apply.ts'
import type { GroupEngine } from '../../storage/engine.ts'

export interface DirectoryDeps {
  readonly engine: GroupEngine
  onChange(): void
  damaged(error: HarmonyError): void
}

export class Directory {
  private readonly deps: DirectoryDeps
  private rows: SpaceRows = noSpaces
  /**
   * The state of the cache. `unread`: no read has begun, or the last one failed. `reading`: a read
   * is in progress. `overtaken`: the rows changed during that read, so it has to be repeated.
   * `current`: the cache matches the applied state.
   */
  private state: 'unread' | 'reading' | 'overtaken' | 'current' = 'unread'
  private waiting: (() => void)[] = []

  constructor(deps: DirectoryDeps) {
    this.deps = deps
  }

  get spaces(): SpaceRows {
    return this.rows
  }

  /** False while rows that were applied have not been read yet. */
  get isCurrent(): boolean {
    return this.state === 'current'
  }

  find(name: Uint8Array): SpaceRow | undefined {
    return this.rows.byName.get(keyText(name))
  }

  /**
   * Whether the directory proves that this group's space was dropped. That the group does not run
   * here proves nothing, because it may not have started yet. A group from `next` on is newer than
   * this copy of the directory. Group 0, the database itself, has no row and cannot be dropped.
   */
  hasDropped(group: GroupId): boolean {
    const { next, byName } = this.rows
    if (!this.isCurrent || group === 0 || group >= next) return false
    for (const row of byName.values()) if (row.group === group) return false
    return true
  }

  /** Space 0 has changed these rows, or all of its state. */
  reload(): void {
    if (this.state === 'reading' || this.state === 'overtaken') this.state = 'overtaken'
    else this.read()
  }

  private read(): void {
    this.state = 'reading'
    this.deps.engine.read(readSpaces, result => {
      if (result.ok && this.state === 'overtaken') return this.read()
      this.state = result.ok ? 'current' : 'unread'
      if (result.ok) {
        this.rows = result.value
        this.deps.onChange()
      } else if (result.error.code !== 'CLOSED') this.deps.damaged(result.error)
      const { waiting } = this
      this.waiting = []
      for (const run of waiting) run()
    })
  }

  /**
   * Calls back once the rows are those of the applied state. If they cannot be read, the peer is
   * stopping, and callers find the reason there.
   */
  whenCurrent(run: () => void): void {
    if (this.isCurrent) run()
    else this.waiting.push(run)
  }
}

/** Whether a commit of space 0 has changed the list. */
export const changesSpaces = ([write]: readonly AppliedWrite[]): boolean => write?.ops[0]?.key[0] === counterKey[0]
