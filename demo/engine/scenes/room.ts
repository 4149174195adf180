/** The peers of a scene about consensus: their roles, logs and messages. */
import type { PeerOptions, SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import { clusterOf, entriesOf, idOf, isLogWritten, lastIndexes, listen, type RaftMessage, raftOf } from '../inside.ts'
import { answerOf, type Stage } from '../stage.ts'
import type { LogTable, PeerView, View } from '../view.ts'

const columns = 8

export class Room {
  readonly peers: SimulatedPeer[] = []
  cutOff: SimulatedPeer | undefined
  /** The last value of x whose write was confirmed. */
  confirmed = 0
  private written = 0
  private readonly stage: Stage

  private constructor(stage: Stage) {
    this.stage = stage
  }

  static async ofThree(stage: Stage, options: PeerOptions = {}): Promise<Room> {
    const room = new Room(stage)
    for (const name of ['A', 'B', 'C']) {
      const peer = await stage.open(name, options)
      room.peers.push(peer)
      await stage.finish(peer.enter())
    }
    await room.settle()
    // A peer's first write opens its session, which it could not do once it is cut off.
    for (const peer of room.peers) await stage.finish(room.write(peer))
    await room.settle()
    return room
  }

  get connected(): SimulatedPeer[] {
    return this.peers.filter(peer => peer !== this.cutOff)
  }

  /** The connected leader, or a connected peer if there is none. */
  get leader(): SimulatedPeer {
    return this.connected.find(peer => this.roleOf(peer) === 'leader') ?? this.connected[0]!
  }

  get follower(): SimulatedPeer {
    return this.connected.findLast(peer => peer !== this.leader)!
  }

  cut(peer: SimulatedPeer): void {
    this.cutOff = peer
    this.stage.cluster.isolate(peer.name)
  }

  async heal(): Promise<void> {
    this.cutOff = undefined
    this.stage.cluster.heal()
    this.stage.say('The network is whole again. Messages that were held up may still arrive.')
    await this.settle()
  }

  /** Waits until the connected peers have one committed log. If all are connected, all vote. */
  settle(): Promise<void> {
    return this.stage.until(() => {
      const lead = raftOf(this.leader)
      if (lead?.role !== 'leader' || lead.changePending) return false
      if (this.cutOff === undefined && lead.configuration.voters.length < this.peers.length) return false
      return this.connected
        .map(peer => raftOf(peer))
        .every(raft => raft?.term === lead.term && raft.leader === lead.id && raft.applied === lead.lastIndex)
    })
  }

  /** Writes the next value of x, and says how that ended. */
  async write(peer: SimulatedPeer): Promise<string> {
    const value = ++this.written
    this.stage.say(`A client asks ${peer.name} to write x=${value}.`)
    const answer = await answerOf(peer.db.put('x', value, peer === this.cutOff ? { timeoutMs: 3000 } : {}))
    if (!answer.ok) return `${peer.name} could not confirm x=${value} (${answer.code}).`
    this.confirmed = value
    return `${peer.name} confirmed x=${value}.`
  }

  readonly isSteady = (): boolean => this.peers.every(peer => isLogWritten(peer))

  readonly view = (): View => {
    this.listen()
    const peers = this.peers.map(peer => ({
      name: peer.name,
      role: this.roleOf(peer),
      term: raftOf(peer)?.term ?? 0,
      isCutOff: peer === this.cutOff,
    }))
    const { voters = [], outgoing = [] } = raftOf(this.leader)?.configuration ?? {}
    const majority = (ids: readonly string[]): string =>
      `${(ids.length >> 1) + 1} of ${ids
        .map(id => this.nameOf(id))
        .sort()
        .join(' ')}`
    const quorum = [outgoing, voters]
      .filter(ids => ids.length > 0)
      .map(majority)
      .join(', and ')
    const logs = [logTable(this.peers.filter(peer => this.roleOf(peer) !== 'joining'))]
    return { peers, logs, facts: { 'Each commit needs': quorum, 'Last confirmed': `x=${this.confirmed}` } }
  }

  /** Call it for each view, because peers and their groups come and go. */
  listen(): void {
    for (const peer of this.peers)
      listen(
        peer,
        sent => this.note(sent, 'sent'),
        got => this.note(got, 'received'),
      )
  }

  private note(message: RaftMessage, when: 'sent' | 'received'): void {
    const [from, to] = [this.nameOf(message.from), this.nameOf(message.to)]
    const label = labelOf(message)
    const isBlocked = when === 'sent' && (from === this.cutOff?.name || to === this.cutOff?.name)
    // Among five voters, a commit needs two answers. Folding the first would show too few.
    const isRoutine = label === 'stored' ? this.peers.length < 5 : routine.has(label)
    if (when === 'received' || isBlocked) this.stage.note({ from, to, label, isBlocked }, isRoutine)
  }

  private nameOf(id: string): string {
    return this.peers.find(peer => idOf(peer) === id)!.name
  }

  private roleOf(peer: SimulatedPeer): PeerView['role'] {
    const raft = raftOf(peer)
    if (raft === undefined || clusterOf(peer) !== clusterOf(this.peers[0]!)) return 'joining'
    const { voters, outgoing, learners } = raft.configuration
    if (learners.includes(raft.id)) return 'learner'
    if (![...voters, ...outgoing].includes(raft.id)) return 'joining'
    return raft.role === 'preCandidate' ? 'pre-candidate' : raft.role
  }
}

/** The newest entries, and the end of each log that lags behind them. */
export function logTable(peers: readonly SimulatedPeer[], space?: string): LogTable {
  const ends = peers.map(peer => raftOf(peer, space)!.lastIndex)
  const wanted = new Set([
    ...ends.flatMap(end => lastIndexes(end, 2)),
    ...lastIndexes(Math.max(...ends), columns).reverse(),
  ])
  const indexes = [...wanted].slice(0, columns).sort((a, b) => a - b)
  const rows = peers.map(peer => {
    const { firstIndex: first, lastIndex: last, commit } = raftOf(peer, space)!
    return { name: space ?? peer.name, first, last, commit, entries: entriesOf(peer, indexes, space) }
  })
  return { indexes, rows }
}

const routine = new Set(['heartbeat', 'alive', 'wake up', 'commit index'])

function labelOf(message: RaftMessage): string {
  switch (message.type) {
    case 'preVote':
      return 'pre-vote?'
    case 'vote':
      return 'vote?'
    case 'preVoteReply':
    case 'voteReply':
      return message.granted ? 'yes' : 'no'
    case 'append':
      return message.entries.length > 0 ? 'append' : 'commit index'
    case 'appendReply':
      return message.ok ? 'stored' : 'rejected'
    case 'readIndex':
      return 'read index?'
    case 'readIndexReply':
      return message.index === 0 ? 'ask again' : `read at ${message.index}`
    case 'timeoutNow':
      return 'take over'
    case 'snapshot':
      return 'get a snapshot'
    case 'heartbeatReply':
      return 'alive'
    case 'wake':
      return 'wake up'
    default:
      return 'heartbeat'
  }
}
