/**
 * Starts this host's Raft peer for a room or the registry that three hosts replicate, and waits
 * until it has caught up or votes. It adds nothing to consensus.
 *
 * A store with data enters as a member. Any other is a newcomer with a new id, which founds no
 * cluster, and answers no call before a leader has admitted it. So a host that has lost its files
 * has also lost its vote, and its new peer replaces the old one (PILOT4).
 */
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { membershipOf } from '../../../engine/cluster/peer-types.ts'
import { pause } from '../../../kv/clocks/pause.ts'
import type { LocalCore } from '../../../kv/peer/local-core.ts'
import type { LocalCoreOptions } from '../../../kv/peer/options.ts'
import { isTransient } from '../../sync/protocol/errors.ts'
import { hostClosed } from '../hibernation.ts'
import type { HostPlatform } from '../ports.ts'
import type { Channels } from './channels.ts'

const silentMs = 3000

const peerOptions: Partial<LocalCoreOptions> = {
  // A multiplexed connection tells of a lost leader sooner than a timeout could. Groups quiesce
  // after 0.3 s, so that the multiplexed connection's heartbeat serves nearly all of them.
  limits: { hasFastElections: true, electionTicks: 12, heartbeatTicks: 3, idleTicks: 3 },
  // Calls outlast a change of the leader. Ticks of quiet rooms would be most of a host's work.
  timing: { noQuorumAfterMs: 4000, tickMs: 100, settleMs: 400 },
  // A member without a link counts as silent for longer than `aliveWithinMs`. So the new peer of a
  // host replaces its old one at once.
  policy: {
    keepsVoterCount: true,
    votersMax: 3,
    steadyAfterMs: 0,
    aliveWithinMs: silentMs,
    deadAfterMs: silentMs + 1,
    removeAfterMs: silentMs + 1,
  },
}

/** A wait for the other hosts ends when nothing has changed for this long. */
const patienceMs = 8000
const lookMs = 20
/** How often `caughtUp` calls its check while there is no leader. */
export const checkEveryMs = 200

export interface PeersDeps {
  readonly platform: HostPlatform
  readonly channels: Channels
  isOpen(): boolean
  countCorruption(): void
  report(error: unknown): void
}

export class HostedPeers {
  private readonly deps: PeersDeps

  constructor(deps: PeersDeps) {
    this.deps = deps
  }

  /** A store that is too damaged to name its cluster is set aside, and an empty one follows. */
  async open(store: string): Promise<LocalCore> {
    const { platform, report } = this.deps
    const open = async (): Promise<LocalCore> => platform.openCore(store, await platform.disk.open(store), peerOptions)
    try {
      const core = await open()
      if (core.wasDamaged) this.deps.countCorruption()
      return core
    } catch (cause) {
      if (!isHarmonyError(cause, 'CORRUPT')) throw cause
      this.deps.countCorruption()
      const path = await platform.disk.setAside(store)
      const message = `${cause.message} The damaged files are kept in ${path}, and the other hosts send the data again`
      report(new HarmonyError('CORRUPT', message, { cause }))
      return open()
    }
  }

  /** False for a store that was just made, or that no cluster has admitted yet. */
  async isMember(core: LocalCore): Promise<boolean> {
    const { inConfiguration, hasOtherMembers } = membershipIn(core)
    if (hasOtherMembers || !inConfiguration) return hasOtherMembers
    // A sole voter knows of its data once it has applied its log.
    await read(core, patienceMs)
    return core.peer.summary().hasData
  }

  /**
   * Resolves at once. The links of a room need no secret: its multiplexed connections have proved
   * the host key.
   */
  join(core: LocalCore, room: string, isMember: boolean): Promise<void> {
    return core.rooms.joinAsPeer({
      room,
      secret: '',
      rendezvous: [],
      mesh: this.deps.channels.meshOf(room),
      requestedRole: 'auto',
      server: true,
      onConflict: 'fail',
      background: true,
      bootstrap: isMember ? 'settled' : false,
    })
  }

  /**
   * Resolves once the peer has all that was committed before the call.
   * @param check Throws to end the wait if the peer can never catch up.
   * @throws NO_QUORUM
   */
  caughtUp(core: LocalCore, check?: () => Promise<void>): Promise<void> {
    const isDone = async (): Promise<boolean> => {
      await check?.()
      try {
        await read(core, membershipIn(core).hasLeader ? patienceMs : checkEveryMs)
        return true
      } catch (error) {
        // After damage, another peer follows in the same core.
        if (isTransient(error) || (isHarmonyError(error, 'CORRUPT') && !core.isStopped)) return false
        throw error
      }
    }
    return this.until(core, isDone)
  }

  /**
   * Resolves once the room has three voters for good, and this peer is one of them. All that was
   * committed is then on two disks.
   * @throws NO_QUORUM
   */
  votersCommitted(core: LocalCore): Promise<void> {
    return this.until(core, () => {
      const { id, configuration, changePending } = core.peer.progress().raft
      return !changePending && configuration.voters.length === 3 && configuration.voters.includes(id)
    })
  }

  /** @throws CLOSED */
  async pause(ms: number): Promise<void> {
    await pause(this.deps.platform.clock, ms)
    if (!this.deps.isOpen()) throw hostClosed()
  }

  private async until(core: LocalCore, isDone: () => boolean | Promise<boolean>): Promise<void> {
    const { clock } = this.deps.platform
    let last = { progress: '', atMs: 0 }
    while (!(await isDone())) {
      const { raft, receivedBytes } = core.peer.progress()
      // Only its receiver sees how a snapshot gets on.
      const isSending = raft.progress.some(({ id, active, match }) => id !== raft.id && active && match === 0)
      const progress = `${raft.applied} ${receivedBytes} ${raft.progress.map(({ match }) => match)}`
      if ((isSending && !core.peer.replica?.isStopped) || progress !== last.progress)
        last = { progress, atMs: clock.now() }
      else if (clock.now() - last.atMs > patienceMs) throw noMajority()
      await this.pause(lookMs)
    }
  }
}

const membershipIn = ({ peer }: LocalCore) => membershipOf(peer.id, peer.progress().raft)

const read = (core: LocalCore, timeoutMs: number): Promise<void> =>
  new Promise((resolve, reject) => core.peer.catchUp(timeoutMs, error => (error ? reject(error) : resolve())))

const noMajority = (): HarmonyError =>
  new HarmonyError('NO_QUORUM', 'a room needs two hosts of its cell that run, reach each other, and have its data')
