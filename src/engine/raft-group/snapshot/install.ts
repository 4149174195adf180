/**
 * Replaces a replica's state with a snapshot that has arrived completely (`sink.ts`). A crash must
 * never leave a mix of the two states. So the rows are loaded like any other change, which a
 * restart does not see, and one checkpoint makes them durable. A restart before that checkpoint
 * finds the old state. A restart after it finds the new state, and a log that continues from it.
 *
 * An installation goes through these states:
 *
 *   waiting   committed entries are being applied; `resume` is called when they are done
 *   running   from here on, the replica neither applies entries nor serves reads. A checkpoint
 *             that is being written ends first
 *   loading   the rows are read from the file into the engine
 *   filled    the new state waits for its checkpoint. The Raft core is frozen, so that nothing is
 *             logged between the snapshot and that checkpoint
 *
 * When the checkpoint is durable (`inForce`), the Raft core learns of the snapshot, and
 * acknowledges it to the leader. As in the Raft paper, a log that has the snapshot's last entry is
 * kept, because the entries after it may have been acknowledged. Any other log is discarded.
 *
 * SNAP1  A snapshot replaces only an older state, and never while entries are being applied.
 * SNAP2  One snapshot is installed at a time, from the first row loaded to its durable checkpoint.
 */
import { assert } from '../../../base/assert.ts'
import { type ClusterId, index } from '../../../base/ids.ts'
import { repeat } from '../../../base/repeat.ts'
import type { Done } from '../../../platform.ts'
import type { Raft } from '../../raft/raft.ts'
import type { LogBase } from '../../raft/types.ts'
import type { GroupEngine } from '../../storage/engine.ts'
import type { Description } from '../checkpoints.ts'
import type { GroupLog } from '../group-log.ts'
import type { ApplyMachine } from '../state-machine/apply.ts'
import { encodeCheckpointMetadata, type LogBegin } from '../state-machine/checkpoint-metadata.ts'
import type { ReceivedSnapshot } from './sink.ts'

/** The parts of a replica that an installation changes, and the callbacks it needs. */
export interface SnapshotInstallerDeps {
  readonly cluster: ClusterId
  readonly raft: Raft
  readonly log: GroupLog
  readonly machine: ApplyMachine
  readonly engine: GroupEngine
  stopped(): boolean
  /** Committed entries are being applied. The replica calls `resume` when that is done. */
  applying(): boolean
  /** The old state is about to be deleted, so the replica must stop serving it to followers. */
  begins(): void
  /** Passes everything that the consensus core has ready to the log. */
  drainCore(): void
  /** Other groups use the same log. */
  areShared(): boolean
  /** Calls back once no checkpoint is running. */
  whenIdle(run: () => void): void
  /** Makes the new state durable, with what `describe` returns. Then `inForce` is called. */
  checkpoint(): void
  /** The snapshot is installed or out of date, so its file is no longer needed. */
  release(): void
  /** The new state has taken the place of the old one, and is not durable yet. */
  replaced(): void
  installed(): void
  failed(error: unknown): void
}

export class SnapshotInstaller {
  private readonly deps: SnapshotInstallerDeps
  /** Received while entries were being applied. */
  private waiting: ReceivedSnapshot | undefined
  private running = false
  private loading = false
  /**
   * Set while the loaded state waits for its checkpoint. `isKnown`: the log has the snapshot's last
   * entry. `begin`: the start of the log that this checkpoint records.
   */
  private filled: { readonly base: LogBase; readonly isKnown: boolean; begin?: LogBegin } | undefined

  constructor(deps: SnapshotInstallerDeps) {
    this.deps = deps
  }

  /** The replica's state is incomplete: it must neither apply entries nor serve reads. */
  get active(): boolean {
    return this.running
  }

  /**
   * The checkpoint is being written. No message and no tick may reach the consensus core, because
   * its records must not come between the snapshot and its checkpoint.
   */
  get freezesCore(): boolean {
    return this.filled !== undefined
  }

  /** The rows of the snapshot are being loaded. */
  get isLoading(): boolean {
    return this.loading
  }

  /**
   * What a checkpoint that begins now says of the group; undefined while the state is incomplete.
   * An earlier checkpoint may have shortened the log since the state was loaded.
   */
  describe(): Description | undefined {
    const { deps, filled } = this
    if (filled === undefined) return undefined
    const { cluster, raft, log, machine } = deps
    const begin = filled.isKnown
      ? log.beginBehind(index(raft.status().firstIndex - 1), raft, deps.areShared())
      : log.beginAnew(filled.base, raft)
    filled.begin = begin
    return { begin, metadata: encodeCheckpointMetadata(begin, machine.metadata(cluster)) }
  }

  /** Whether the checkpoint that records this start of the log is the one with the new state. */
  describes(begin: LogBegin): boolean {
    return this.filled?.begin === begin
  }

  install(snapshot: ReceivedSnapshot): void {
    const { deps } = this
    if (this.running || deps.applying()) {
      this.waiting = snapshot
      return
    }
    // A new leader may have sent the entries meanwhile.
    if (snapshot.base.index <= deps.machine.applied) return deps.release()
    this.running = true
    deps.begins()
    deps.whenIdle(() => {
      if (deps.stopped()) return
      assert(
        !deps.applying() && snapshot.base.index > deps.machine.applied,
        'SNAP1: a snapshot replaces an older state',
      )
      assert(!this.loading && this.filled === undefined, 'SNAP2: one snapshot is installed at a time')
      this.loading = true
      fill(deps.machine, deps.engine, snapshot, error => {
        this.loading = false
        if (error !== undefined) return deps.failed(error)
        deps.replaced()
        this.checkpoint(snapshot)
      })
    })
  }

  /** Installs the snapshot that had to wait for entries being applied, if there is one. */
  resume(): void {
    const { waiting } = this
    this.waiting = undefined
    if (waiting !== undefined) this.install(waiting)
  }

  /** Forgets a waiting snapshot. */
  cancel(): void {
    this.waiting = undefined
  }

  private checkpoint({ base }: ReceivedSnapshot): void {
    const { deps } = this
    // Entries that the core still holds go to the log first: one of them may be the last one that
    // the snapshot covers.
    deps.drainCore()
    if (deps.stopped()) return
    this.filled = { base, isKnown: deps.raft.has(base) }
    deps.checkpoint()
  }

  /** The checkpoint is durable. */
  inForce(): void {
    const { deps, filled } = this
    if (filled?.begin === undefined || deps.stopped()) return
    const { base, isKnown, begin } = filled
    deps.raft.restore(base)
    deps.machine.idle.forget(begin.base.index)
    if (!isKnown) deps.log.replace(begin)
    deps.release()
    this.filled = undefined
    this.running = false
    deps.installed()
  }
}

/**
 * Loads the snapshot's rows and metadata. The old state is gone from memory at once, unless the
 * engine loads the new one beside it. Errors: CORRUPT, those of the storage.
 */
function fill(machine: ApplyMachine, engine: GroupEngine, { metadata, next }: ReceivedSnapshot, done: Done): void {
  machine.reset()
  repeat(again =>
    next(read => {
      if (!read.ok) done(read.error)
      else if (read.value === undefined) machine.install(metadata, done)
      else engine.load(read.value, error => (error === undefined ? again() : done(error)))
    }),
  )
}
