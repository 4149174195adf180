/** A call without a time limit waits through outages, commits once, and wastes no round trip. */
import { type SceneMutation, testScenes } from '../scenes.ts'
import { scenes } from './waiting-scenes.ts'

const patience = 'src/kv/database/patience.ts'
const policy = 'src/kv/database/transaction/policy.ts'
const presumption = 'src/kv/database/transaction/presumption.ts'
const clients = 'src/engine/cluster/clients'

const mutation = (name: string, file: string, from: string, to: string, scene: string): SceneMutation => ({
  name,
  file,
  edits: [[from, to]],
  scene,
})

testScenes('test/simulation/transactions/waiting-scenes.ts', scenes, [
  mutation(
    'a conflict is no round',
    `${clients}/clients.ts`,
    'this.reads.confirmedSince(sinceMs)',
    'void sinceMs',
    'late buyer',
  ),
  mutation('a read fails in an outage', patience, 'waiting = this.wait(error)', 'throw error', 'sees no outage'),
  mutation(
    'a write leaves without a quorum',
    patience,
    'return lacksQuorum(this.deps.core) ?',
    'return false ?',
    'a signal ends',
  ),
  mutation(
    'an ordinary write waits behind it',
    'src/kv/database/writes/outgoing.ts',
    'if (!patience && this.waitsForQuorum())',
    'if (false)',
    'an ordinary write',
  ),
  mutation(
    'a sent write fails without a quorum',
    `${clients}/clients.ts`,
    'why, Number.MAX_VALUE',
    'why',
    'answer is lost',
  ),
  mutation(
    'a decision has a time limit',
    'src/engine/cluster/spaces/coordinator-driver.ts',
    'awaitsDecision ? Infinity : leftMs()',
    'leftMs()',
    'across spaces',
  ),
  mutation(
    'an upload fails in an outage',
    'src/engine/cluster/traffic/uploads.ts',
    'if (isOutage && ',
    'if (false && ',
    'full backlog',
  ),
  mutation(
    'a new space fails in an outage',
    'src/engine/cluster/spaces/space-clients.ts',
    "found.code === 'NO_QUORUM'",
    'false',
    'full backlog',
  ),
  mutation(
    'a write meets a known lock',
    `${clients}/write-queue.ts`,
    '? this.deps.owners.holderOf(write)',
    '? undefined',
    'in silence',
  ),
  mutation(
    'a refused write comes back last',
    `${clients}/write-queue.ts`,
    'order < write.order',
    'true',
    'their place',
  ),
  mutation('retries are limited', policy, 'options!.retries ?? Infinity', 'policy.retries', 'retried without a limit'),
  mutation(
    'a write leaves for any room',
    patience,
    'if (this.hasLeftRoom) throw leftWhileWaiting()\n    this.isSent',
    'this.isSent',
    'outlasts its room',
  ),
  mutation(
    'a call goes on after its device has left',
    patience,
    'this.room !== undefined && this.room !== this.presentRoom',
    'false',
    'outlasts its room',
  ),
  mutation('an unknown outcome keeps its code', patience, '? asUnknown(error) :', '? error :', 'disk fills'),
  mutation(
    'a call with a time limit presumes anywhere',
    policy,
    "mayPresume ? 'atLeader'",
    "mayPresume ? (stepMs || retries < retriesDefault ? 'atLeader' : 'anywhere')",
    'saves the read round',
  ),
  mutation(
    'a call with few retries presumes anywhere',
    policy,
    ' && retries >= retriesDefault ',
    ' ',
    'saves the read round',
  ),
  mutation(
    'any round confirms the reads',
    presumption,
    '(await attempt.reads.holdIn(newest))',
    'true',
    'a stale state',
  ),
  mutation('no round confirms the reads', presumption, '(await attempt.reads.holdIn(newest))', 'false', 'other keys'),
  mutation(
    'a peer presumes without its leader',
    'src/engine/raft/raft.ts',
    '!quiesced && isLed && ',
    '',
    'cut off for a moment',
  ),
  mutation(
    'a transaction with locks presumes anywhere',
    presumption,
    'this.isAnywhere && !hasLocks',
    'this.isAnywhere',
    'last holder',
  ),
  mutation(
    'a call presumes again after a stale state',
    'src/kv/database/transaction/next-step.ts',
    ' && !wasStale',
    '',
    'waits before it reads',
  ),
])
