/** Mutations of shared tabs: deliberate bugs that the workload `tabs` has to find. */
import type { NamedMutation } from '../raft/mutations.ts'

export const tabMutations: readonly NamedMutation[] = [
  {
    name: 'a repeated write gets a new serial',
    file: 'src/kv/rpc/tab-space.ts',
    edits: [['    const isNext =', '    this.ended(write)\n    const isNext =']],
  },
  {
    name: 'the floor passes writes without an answer',
    file: 'src/kv/rpc/tab-space.ts',
    edits: [['session.unanswered.firstSerial ?? serial', 'serial']],
  },
  {
    name: "the holder uses its own floor in a tab's session",
    file: 'src/engine/cluster/clients/writes.ts',
    edits: [['this.clientFloor ?? this.pending.firstSerial', 'this.pending.firstSerial']],
  },
  {
    name: 'a call that may commit is repeated without a key or an id',
    file: 'src/kv/rpc/reconnect.ts',
    edits: [
      ["=== 'repeat' || hasKey(call)", "!== 'drop'"],
      ['if (!call.maybeCommitted ||', 'if (!hasKey(call) || !call.maybeCommitted ||'],
    ],
  },
  {
    name: 'a watch goes on from now',
    file: 'src/kv/rpc/watch-position.ts',
    edits: [['(isSameCluster ? this.versions[source] : undefined)', 'undefined']],
  },
  {
    name: 'a watch goes on from its start',
    file: 'src/kv/rpc/watch-position.ts',
    edits: [['      this.versions[source] = text\n', '']],
  },
  {
    name: 'a write overtakes a watch that is starting',
    file: 'src/kv/rpc/reconnect.ts',
    edits: [
      ['if (startsNow) this.starting.add(call)', ''],
      ['startsNow && this.lastAnswered > call.order', 'false'],
    ],
  },
  {
    name: 'the room is not repeated',
    file: 'src/kv/rpc/service.ts',
    edits: [['room?.repeat(known)', 'void 0']],
  },
  {
    name: 'a holder closes before it ends its clients',
    file: 'src/kv/rpc/service.ts',
    edits: [['[...servedOf(core).services]) service.dismiss()', '[]) void service']],
  },
]
