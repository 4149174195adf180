/**
 * Checks one group of a store: applies the entries of its log to a state machine in memory, which
 * must reach the same state as the checkpoint. If the log's front was dropped, the entries are only
 * decoded.
 */
import { HarmonyError, messageOf } from '../../base/errors.ts'
import type { GroupId, Index } from '../../base/ids.ts'
import { kindOf, type RestoredGroup } from '../raft-group/group-log.ts'
import { ApplyMachine } from '../raft-group/state-machine/apply.ts'
import type { ApplyMetadata } from '../raft-group/state-machine/apply-metadata.ts'
import { decodeCommand } from '../raft-group/state-machine/command.ts'
import { MemoryEngine } from '../storage/memory-engine.ts'
import type { Position, WalRecord } from '../storage/wal/record.ts'

/** What the newest checkpoint has of the group. */
export interface StoredState {
  readonly applied: Index
  readonly keys: number
  readonly bytes: number
  readonly metadata: ApplyMetadata | undefined
}

export interface GroupState {
  readonly group: GroupId
  readonly keys: number
  readonly bytes: number
  readonly fingerprint: number
  /** Transactions that wait for a decision. */
  readonly prepared: number
}

type Damaged = (code: HarmonyError['code'], message: string) => void

export class GroupCheck {
  private readonly restored: RestoredGroup
  private readonly stored: StoredState | undefined
  private readonly damaged: Damaged
  private readonly engine = new MemoryEngine()
  private readonly machine: ApplyMachine | undefined
  private failed = false

  constructor(restored: RestoredGroup, newest: StoredState | undefined, damaged: Damaged) {
    // A checkpoint from before the peer joined another cluster does not count.
    const isVoid = newest?.metadata !== undefined && newest.metadata.cluster !== restored.cluster
    const stored = isVoid ? undefined : newest
    this.restored = restored
    this.stored = stored
    this.damaged = damaged
    const { base, lastIndex } = restored.log
    this.machine = base.index === 0 ? new ApplyMachine(this.engine, restored.cluster) : undefined
    const applied = stored?.applied ?? 0
    if (base.index > applied) {
      damaged('CORRUPT', `the log starts after entry ${base.index}, and no checkpoint has the earlier ones`)
    }
    if (applied > lastIndex) {
      damaged('CORRUPT', `the log ends at entry ${lastIndex}, before the checkpoint at ${applied}: its end was lost`)
    }
  }

  /** Applies the entry if it is committed, and no later record has replaced it. */
  visit(record: WalRecord & { type: 'entry' }, position: Position): void {
    const { machine, restored } = this
    const { hardState, base } = restored.log
    if (this.failed || record.index <= base.index || record.index > hardState.commit) return
    if (restored.positions.get(record.index).lsn !== position.lsn) return
    const kind = kindOf(record.kind)
    if (kind === undefined) return
    try {
      if (machine !== undefined) {
        machine.apply([{ index: record.index, term: record.term, kind, data: record.data }], 0, () => {})
        this.compare(machine)
      } else if (kind === 'command') {
        const command = decodeCommand(record.data)
        if (!command.ok) throw command.error
      }
    } catch (error) {
      this.failed = true
      const code = error instanceof HarmonyError ? error.code : 'CORRUPT'
      this.damaged(
        code,
        `entry ${record.index} at byte ${position.lsn} of the log cannot be applied: ${messageOf(error)}`,
      )
    }
  }

  /** At the checkpoint's index, the log must produce the same state as the pages. */
  private compare(machine: ApplyMachine): void {
    const metadata = this.stored?.metadata
    if (metadata?.applied !== machine.applied || metadata.fingerprint === machine.fingerprint) return
    this.damaged('CORRUPT', `at entry ${metadata.applied}, the pages and the log have different states`)
  }

  /** After the last committed entry, or in the checkpoint if the log's front was dropped. */
  get state(): GroupState {
    const { machine, stored, engine } = this
    const { keys, bytes } = machine === undefined ? (stored ?? { keys: 0, bytes: 0 }) : engine.status()
    const fingerprint = machine?.fingerprint ?? stored?.metadata?.fingerprint ?? 0
    const prepared = machine?.prepared.size ?? stored?.metadata?.prepared.kept.length ?? 0
    return { group: this.restored.group, keys, bytes, fingerprint, prepared }
  }
}
