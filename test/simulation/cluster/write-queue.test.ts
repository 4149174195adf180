/** A peer's waiting writes gather, are bounded, and leave nothing behind. */
import { testScenes } from '../scenes.ts'
import { scenes } from './write-queue-scenes.ts'

const writes = 'src/engine/cluster/clients/writes.ts'

testScenes('test/simulation/cluster/write-queue-scenes.ts', scenes, [
  { name: 'writes never gather', file: writes, edits: [['this.isGathering ? 0 : ', '']], scene: 'slow log' },
  {
    name: 'an idle session keeps its outcomes',
    file: writes,
    edits: [['    this.releaseOutcomes()\n', '']],
    scene: 'an idle session',
  },
  {
    name: 'a closing tab keeps its outcomes',
    file: 'src/kv/rpc/reconnect.ts',
    edits: [['      this.releaseOutcomes()\n      if (this.state', '      if (this.state']],
    scene: 'a tab releases',
  },
  {
    name: 'a forgotten session makes every outcome unknown',
    file: writes,
    edits: [['write.mayBeMissed || write.phase !== undefined', 'true']],
    scene: 'has forgotten',
  },
  {
    name: 'a write on its way overtakes those that were handed back',
    file: 'src/engine/cluster/clients/write-queue.ts',
    edits: [['name.floor <= this.handedBackAt', 'false']],
    scene: 'QUEUE4',
  },
  {
    name: 'an upload outlives the failure of its write',
    file: writes,
    edits: [['for (const write of writes) this.queue.withdraw(write)', '']],
    scene: 'during its upload',
  },
  {
    name: 'a write waits for its space in any room',
    file: 'src/kv/peer/writes/write-guard.ts',
    edits: [['this.room !== undefined && ', 'false && ']],
    scene: 'a new space',
  },
  {
    name: 'every burst is refused',
    file: 'src/kv/database/waiting-calls.ts',
    edits: [['= isLate || ', '= true || ']],
    scene: 'healthy room',
  },
])
