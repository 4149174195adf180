/** Guards of the backup that are taken out: `backup-run.ts` has to notice each. */
import type { Mutation } from '../../support/mutated-bundle.ts'

export const backupMutations: readonly (Mutation & { readonly name: string })[] = [
  {
    name: 'SAVE4: a gap is no error',
    file: 'src/hosting/host/backup/replay.ts',
    edits: [['if (version >= newest || momentMs >= atMs) return', 'return']],
  },
  {
    name: 'SAVE4: changes are applied across a gap',
    file: 'src/hosting/host/backup/replay.ts',
    edits: [[' || saved.after > version) continue', ') continue']],
  },
  {
    name: 'SAVE6: a restore takes whole objects',
    file: 'src/hosting/host/backup/replay.ts',
    edits: [['if (wallMs > atMs ||', 'if ((wallMs > atMs && at === commits[0]!.at) ||']],
  },
  {
    name: 'SLEEP4: a room with an unsent backup sleeps unmarked',
    file: 'src/hosting/host/local-list.ts',
    edits: [['const isUnsent = this.unsent.has(room.id)', 'const isUnsent = false']],
  },
]
