/**
 * Breaks each rule of the witness (`docs/internals/witness.md`), and each of these hard cases:
 *
 *   case 1   the answer to a pull is late
 *   case 2   an old copy of the witness repeats an election
 *   case 3   two devices recover, or the staler one does
 *   case 4   two servers, also with a copied directory
 *   case 5   a device sleeps through a removal, expiry or deletion
 *   case 6   a full witness must elect, read and shrink
 *   case 7   a device in no configuration leads; a device pulls a higher level
 *   case 8   two devices reach only the witness; the leader falls silent
 *   case 9   a phone is on for 20 seconds at a time, and a snapshot takes 80
 */
import type { Mutation } from '../../support/mutated-bundle.ts'
import type { NamedTests } from '../../support/mutated-tests.ts'

export interface WitnessMutation extends Mutation {
  readonly name: string
  readonly foundBy: NamedTests
}

export const witnessMutations: readonly WitnessMutation[] = [
  {
    name: 'WIT1 the witness answers before its write is durable',
    foundBy: ['simulation/witnesses/witness-cases', 'WIT1'],
    file: 'src/hosting/witness/room.ts',
    edits: [
      [
        'await this.store.save(before.head, head, rows)',
        "const saved = this.store.save(before.head, head, rows); if (rows[0]?.key[0] !== 'entry') await saved",
      ],
    ],
  },
  {
    name: 'WIT1 the witness forgets its vote',
    foundBy: ['golden/witness/witness', 'votes'],
    file: 'src/hosting/witness/log.ts',
    edits: [['term: now, vote, lastIndex, termRuns }', 'lastIndex, termRuns }']],
  },
  {
    name: 'WIT2 all pulled entries count as committed',
    foundBy: ['simulation/witnesses/witness-cases', 'WIT2'],
    file: 'src/engine/raft/witnessed.ts',
    edits: [['commitThrough(state, commit)', 'commitThrough(state, prev.index + entries.length)']],
  },
  {
    name: 'WIT3 a commit does not wait for the disk of the leader',
    foundBy: ['golden/witness/witness', 'commits'],
    file: 'src/engine/raft/leader.ts',
    edits: [['Math.min(own, state.peers.matchReached())', 'state.peers.matchReached()']],
  },
  {
    name: 'WIT3 the leader confirms its own reads',
    foundBy: ['simulation/witnesses/witness-cases', 'WIT3'],
    file: 'src/engine/raft/raft.ts',
    edits: [
      [
        'knowsCommit(state) && isSoleVoter(state)',
        'knowsCommit(state) && (isSoleVoter(state) || state.configurations.mayWitnessVote)',
      ],
    ],
  },
  {
    name: 'WIT4 the first chunk replaces the entries',
    foundBy: ['simulation/witnesses/witness-cases', 'WIT4'],
    file: 'src/hosting/witness/room.ts',
    edits: [['if (data.length === chunkBytes)', 'if (false)']],
  },
  {
    name: 'WIT5 the witness gets plain text',
    foundBy: ['simulation/witnesses/witness-forgeries', 'no key, value'],
    file: 'src/engine/cluster/witness/keys.ts',
    edits: [
      ['xchacha20poly1305(this.key, nonce, encodeText(place)).encrypt(content)', 'content, new Uint8Array(16)'],
      ['return xchacha20poly1305(', 'return bytes.slice(nonceBytes, -16) ?? xchacha20poly1305('],
    ],
  },
  {
    name: 'WIT5 an entry is not bound to its place',
    foundBy: ['simulation/witnesses/witness-forgeries', '%s'],
    file: 'src/engine/cluster/witness/keys.ts',
    edits: [[` \${prev.index + 1} \${term} \${prev.term}`, '']],
  },
  {
    name: 'WIT5 the witness checks no signature',
    foundBy: ['simulation/witnesses/witness-forgeries', 'without the secret'],
    file: 'src/engine/witness/access.ts',
    edits: [['isSignature(signature,', 'true || isSignature(signature,']],
  },
  {
    name: 'WIT10 the witness elects a device with a shorter log',
    foundBy: ['simulation/witnesses/restored-witness', 'the longest log'],
    file: 'src/hosting/witness/room.ts',
    edits: [['if (isShort || ', 'if (']],
  },
  {
    name: 'WIT11 the witness takes writes beside a lost device',
    foundBy: ['simulation/witnesses/restored-witness', 'takes no writes'],
    file: 'src/hosting/witness/claims.ts',
    edits: [['this.isLost(claim) && !mayFulfil(claim)', 'false']],
  },
  {
    name: 'WIT6 a device ignores that its commits are missing',
    foundBy: ['simulation/witnesses/witness', 'is lost until'],
    file: 'src/engine/cluster/witness/session.ts',
    edits: [['if (isBinding) return', 'if (false) return']],
  },
  {
    name: 'WIT7 the witness votes before it has a snapshot',
    foundBy: ['simulation/witnesses/witness-moves', 'the devices vote until'],
    file: 'src/engine/cluster/voters/witness-moves.ts',
    edits: [['!isVoter && isReady', '!isVoter']],
  },
  {
    name: 'WIT7 a copy from before the move goes on',
    foundBy: ['simulation/witnesses/witness-moves', 'before the move follows'],
    file: 'src/engine/cluster/witness/session.ts',
    edits: [['term < this.log.last.term && this.hasMissedMove', 'false']],
  },
  {
    name: 'WIT7 a newcomer takes itself for a copy from before the move',
    foundBy: ['simulation/witnesses/witness-races', 'misses an election'],
    file: 'src/engine/cluster/witness/session.ts',
    edits: [['votesAlone(configuration, self)', 'configuration.voters.every(id => id === self)']],
  },
  {
    name: 'WIT8 an address creates any number of rooms',
    foundBy: ['simulation/witnesses/witness-limits', 'so many new rooms'],
    file: 'src/hosting/witness/service.ts',
    edits: [['if (budget.take(nowMs))', 'if (true)']],
  },
  {
    name: 'case 1: a device with a leader takes an answer',
    foundBy: ['golden/witness/witness', 'late-answers'],
    file: 'src/engine/raft/witnessed.ts',
    edits: [['if (state.leader !== undefined) return false', '']],
  },
  {
    name: 'case 1: an answer replaces a newer log',
    foundBy: ['golden/witness/witness', 'late-answers'],
    file: 'src/engine/raft/witnessed.ts',
    edits: [['!isAhead || ', '']],
  },
  {
    name: 'case 1: a device replaces an entry within the term',
    foundBy: ['golden/witness/witness', 'late-answers'],
    file: 'src/engine/raft/witnessed.ts',
    edits: [['mayHaveLaterLeader &&', 'false &&']],
  },
  {
    name: 'case 2: all candidates draw the same term',
    foundBy: ['simulation/witnesses/witness-cases', 'case 2'],
    file: 'src/engine/raft/random-terms.ts',
    edits: [['(random % (epochs - 1))', '0']],
  },
  {
    name: 'case 2: a device installs a snapshot of any history',
    foundBy: ['simulation/witnesses/witness-cases', 'case 2'],
    file: 'src/engine/cluster/witness/session.ts',
    edits: [['shareHistory(own, position)', 'true']],
  },
  {
    name: 'case 3: a recovery replaces any log',
    foundBy: ['simulation/witnesses/witness-cases', 'two recoveries'],
    file: 'src/hosting/witness/uploads.ts',
    edits: [['next.replaces !== log?.id', 'false']],
  },
  {
    name: 'case 3: a device follows a staler recovery',
    foundBy: ['simulation/witnesses/witness', 'a staler one'],
    file: 'src/engine/cluster/witness/finding.ts',
    edits: [['hasAllCommands(position, own)', 'true']],
  },
  {
    name: 'case 4: a device uses any server that answers',
    foundBy: ['simulation/witnesses/witness-moves', 'a second server'],
    file: 'src/engine/cluster/witness/finding.ts',
    edits: [['if (named !== undefined)', 'if (named?.report !== undefined)']],
  },
  {
    name: 'case 5: a removal leaves no tombstone of its own',
    foundBy: ['simulation/witnesses/witness-moves', 'a sleeper learns'],
    file: 'src/hosting/witness/room.ts',
    edits: [["this.erase('removed')", "this.erase('deleted')"]],
  },
  {
    name: 'case 5: the log is erased before its removal is committed',
    foundBy: ['simulation/witnesses/witness-moves', 'a sleeper learns'],
    file: 'src/engine/cluster/witness/session.ts',
    edits: [['if (changePending || ', 'if (']],
  },
  {
    name: 'case 6: the leader appends what does not fit',
    foundBy: ['simulation/witnesses/witness-limits', 'each write of a burst'],
    file: 'src/engine/cluster/group.ts',
    edits: [['side?.witness?.refusalOf(', 'undefined?.(']],
  },
  {
    name: 'case 6: the witness has no reserve',
    foundBy: ['simulation/witnesses/witness-limits', 'both delete and add'],
    file: 'src/engine/witness/wire.ts',
    edits: [['export const reserveOf =', 'export const reserveOf = () => 0, unused =']],
  },
  {
    name: 'case 7: a leader does not admit itself',
    foundBy: ['simulation/witnesses/witness-cases', 'admits itself'],
    file: 'src/engine/cluster/voters/membership-controller.ts',
    edits: [['if (isWitnessed(configuration)) ids.add(self)', '']],
  },
  {
    name: 'case 7: the witness inherits the leadership',
    foundBy: ['golden/witness/witness', 'votes'],
    file: 'src/engine/raft/leader.ts',
    edits: [['id !== current.witness?.id && ', '']],
  },
  {
    name: 'case 7: a higher level is not reported',
    foundBy: ['simulation/witnesses/witness-cases', 'higher level'],
    file: 'src/engine/cluster/witness/session.ts',
    edits: [['decoded?.ok !== false', 'true']],
  },
  {
    name: 'case 8: a device takes over at once',
    foundBy: ['simulation/witnesses/witness-cases', 'few elections'],
    file: 'src/engine/cluster/witness/session.ts',
    edits: [['const patienceMs = 8000', 'const patienceMs = 0']],
  },
  {
    name: 'case 8: the promise outlasts the silence of the leader',
    foundBy: ['simulation/witnesses/witness-cases', 'silent leader'],
    file: 'src/hosting/witness/leadership.ts',
    edits: [['holder.arrivals > arrivals', 'true']],
  },
  {
    name: 'case 9: an upload begins anew',
    foundBy: ['simulation/witnesses/witness-cases', 'the upload of'],
    file: 'src/kv/peer/witness/transfer.ts',
    edits: [['if (!this.isSpooled(witness)) await', 'await']],
  },
  {
    name: 'case 9: a download begins anew',
    foundBy: ['simulation/witnesses/witness-cases', 'the download of'],
    file: 'src/kv/peer/witness/transfer.ts',
    edits: [['if (spool.manifest?.snapshot !== snapshot) await', 'await']],
  },
  {
    name: 'case 9: no snapshot is retained',
    foundBy: ['simulation/witnesses/witness-cases', 'retains a snapshot'],
    file: 'src/hosting/witness/uploads.ts',
    edits: [['isWithin(dayMs, download)', 'false']],
  },
  {
    name: 'FAR1 a slow link counts as a far leader',
    foundBy: ['simulation/witnesses/far-leader', 'only the path'],
    file: 'src/engine/cluster/witness/far-leader.ts',
    edits: [['Math.min(...throughMs) - median(linkMs)', 'median(linkMs)']],
  },
  {
    name: 'FAR1 any nearer device takes over',
    foundBy: ['simulation/witnesses/far-leader', 'on the other'],
    file: 'src/engine/cluster/witness/far-leader.ts',
    edits: [['2 * own + marginMs', 'own']],
  },
  {
    name: 'FAR1 the disk does not count',
    foundBy: ['simulation/witnesses/far-leader', 'the disk of the near device'],
    file: 'src/engine/cluster/witness/far-leader.ts',
    edits: [['flushLog(onStep)', 'onStep()']],
  },
  {
    name: 'FAR3 a spectator takes over',
    foundBy: ['simulation/witnesses/far-leader', 'FAR3'],
    file: 'src/engine/cluster/clients/write-sessions.ts',
    edits: [['Number(isOwn) - this.share', '1 - this.share']],
  },
  {
    name: 'FAR2 an upload counts as a slow line',
    foundBy: ['simulation/witnesses/far-leader', 'fills the queue'],
    file: 'src/engine/cluster/witness/far-leader.ts',
    edits: [['const bulkBytesPerMsMax = 8', 'const bulkBytesPerMsMax = Infinity']],
  },
  {
    name: 'FAR2 a bad moment is enough',
    foundBy: ['simulation/witnesses/far-leader', 'a bad moment'],
    file: 'src/engine/cluster/witness/far-leader.ts',
    edits: [['turnedSlow: 20_000', 'turnedSlow: 0']],
  },
]
