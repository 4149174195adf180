/**
 * A replica's part in sending and receiving snapshots. It exists once another peer needs one of
 * this replica, or this replica needs one.
 */
import type { ClusterId, GroupId } from '../../../base/ids.ts'
import type { Raft } from '../../raft/raft.ts'
import { heldLogBytesMax } from '../checkpoints.ts'
import type { GroupLog } from '../group-log.ts'
import type { ReplicaHost } from '../replica-host.ts'
import type { ApplyMachine } from '../state-machine/apply.ts'
import { SnapshotInstaller } from './install.ts'
import { SnapshotSink } from './sink.ts'
import { SnapshotSource } from './source.ts'

export interface SnapshotExchangeHost {
  readonly group: GroupId
  readonly cluster: ClusterId
  readonly raft: Raft
  readonly log: GroupLog
  readonly machine: ApplyMachine
  readonly host: ReplicaHost
  /** As `SnapshotSourceHost`. */
  readonly pieceBytesMax: number
  readonly random: () => number
  /** As `SnapshotInstallerHost`. */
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

  constructor(replica: SnapshotExchangeHost) {
    const { group, cluster, raft, log, machine, host, random, pieceBytesMax, failed } = replica
    const { clock, directory, engine, checkpoints } = host
    this.source = new SnapshotSource({
      engine,
      clock,
      pieceBytesMax,
      random,
      describe: () => {
        const { applied, settled } = machine
        if (replica.stopped() || this.installer.active || !settled || applied === 0) return undefined
        return { base: raft.baseAt(applied), note: machine.note(cluster) }
      },
      writing: () => raft.commit < raft.status().lastIndex,
      shortestMs: peer => host.shortestMs?.(peer) ?? 0,
      reaches: base => base.index + 1 >= raft.status().firstIndex,
      // While nothing can be committed, perhaps because the receivers have the majority, a newer
      // snapshot would be the same.
      overdue: (base, times) =>
        base.index < machine.applied &&
        log.bytesBehind(base.index) > times * heldLogBytesMax(checkpoints.bytesBetween, engine.status().bytes),
      send: (to, piece) => host.sendPiece(to, piece),
      onFatal: failed,
    })
    this.sink = new SnapshotSink({
      clock,
      directory,
      leader: () => (raft.status().role === 'follower' ? raft.leader : undefined),
      group,
      cluster,
      wants: base => base.index > raft.status().commit,
      send: (to, ask) => host.sendAsk(to, ask),
      bulkBytesFrom: peer => host.bulkBytesFrom(peer),
      marginMs: peer => host.marginMs(peer),
      received: snapshot => this.installer.install(snapshot),
      refused: problem => host.onRefused(problem),
      onFatal: failed,
    })
    this.installer = new SnapshotInstaller({
      ...{ cluster, raft, log, machine, engine, failed },
      stopped: () => replica.stopped(),
      applying: () => replica.applying(),
      begins: () => this.source.stop(),
      drainCore: () => replica.drainCore(),
      areShared: () => checkpoints.areShared,
      whenIdle: run => checkpoints.whenIdle(run),
      checkpoint: () => checkpoints.make(() => {}),
      release: () => this.sink.end(),
      replaced: () => host.onReplaced(),
      installed: () => replica.installed(),
    })
  }
}
