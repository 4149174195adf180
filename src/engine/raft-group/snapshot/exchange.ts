/**
 * Wires the three parts of a snapshot transfer to one replica: the source that sends (`source.ts`,
 * which explains the mechanism), the sink that receives, and the installer. A replica creates them
 * when it first has to send or receive a snapshot.
 */
import type { ClusterId, GroupId } from '../../../base/ids.ts'
import type { Raft } from '../../raft/raft.ts'
import { heldLogBytesMax } from '../checkpoints.ts'
import type { GroupLog } from '../group-log.ts'
import type { ReplicaDeps } from '../replica-deps.ts'
import type { ApplyMachine } from '../state-machine/apply.ts'
import { SnapshotInstaller } from './install.ts'
import { SnapshotSink } from './sink.ts'
import { SnapshotSource } from './source.ts'

export interface SnapshotExchangeDeps {
  readonly group: GroupId
  readonly cluster: ClusterId
  readonly raft: Raft
  readonly log: GroupLog
  readonly machine: ApplyMachine
  readonly deps: ReplicaDeps
  /** As `SnapshotSourceDeps`. */
  readonly pieceBytesMax: number
  readonly random: () => number
  /** As `SnapshotInstallerDeps`. */
  stopped(): boolean
  applying(): boolean
  drainCore(): void
  installed(): void
  failed(error: unknown): void
}

export class SnapshotExchange {
  readonly source: SnapshotSource
  readonly sink: SnapshotSink
  readonly installer: SnapshotInstaller

  constructor(replica: SnapshotExchangeDeps) {
    const { group, cluster, raft, log, machine, deps, random, pieceBytesMax, failed } = replica
    const { clock, directory, engine, checkpoints } = deps
    this.source = new SnapshotSource({
      engine,
      clock,
      pieceBytesMax,
      random,
      describe: () => {
        const { applied, settled } = machine
        if (replica.stopped() || this.installer.active || !settled || applied === 0) return undefined
        return { base: raft.baseAt(applied), metadata: machine.metadata(cluster) }
      },
      writing: () => raft.commit < raft.status().lastIndex,
      shortestMs: peer => deps.shortestMs?.(peer) ?? 0,
      reaches: base => base.index + 1 >= raft.status().firstIndex,
      // A snapshot of the newest state is never overdue, because a new one would be the same. That
      // happens if the leader needs the receivers for a majority.
      overdue: (base, times) =>
        base.index < machine.applied &&
        log.bytesBehind(base.index) > times * heldLogBytesMax(checkpoints.bytesBetween, engine.status().bytes),
      send: (to, piece) => deps.sendPiece(to, piece),
      onFatal: failed,
    })
    this.sink = new SnapshotSink({
      clock,
      directory,
      leader: () => (raft.status().role === 'follower' ? raft.leader : undefined),
      group,
      cluster,
      wants: base => base.index > raft.status().commit,
      send: (to, ask) => deps.sendAsk(to, ask),
      bulkBytesFrom: peer => deps.bulkBytesFrom(peer),
      marginMs: peer => deps.marginMs(peer),
      received: snapshot => this.installer.install(snapshot),
      refused: problem => deps.onRefused(problem),
      onFatal: failed,
    })
    this.installer = new SnapshotInstaller({
      cluster,
      raft,
      log,
      machine,
      engine,
      failed,
      stopped: () => replica.stopped(),
      applying: () => replica.applying(),
      begins: () => this.source.stop(),
      drainCore: () => replica.drainCore(),
      areShared: () => checkpoints.areShared,
      whenIdle: run => checkpoints.whenIdle(run),
      checkpoint: () => checkpoints.make(() => {}),
      release: () => this.sink.end(),
      replaced: () => deps.onReplaced(),
      installed: () => replica.installed(),
    })
  }
}
