/**
 * Mutations of a store that several groups share: deliberate bugs that the simulation of
 * `groups-run.ts` has to find. (What a replay makes of entries that were appended again is tested
 * in `test/unit/storage/recovery/group-replay.test.ts`.) As in `mutations.ts`, each edit replaces
 * a text that occurs exactly once in its file.
 */
import type { NamedMutation } from '../raft/mutations.ts'

export const groupsMutations: readonly NamedMutation[] = [
  {
    name: 'an entry of one group is replayed into another',
    file: 'src/engine/recovery/store-replay.ts',
    edits: [
      [
        'const replay = this.others.get(group)\n',
        "const replay = record.type === 'entry' ? this.own : this.others.get(group)\n",
      ],
    ],
  },
  {
    name: 'the front of the log is dropped as far as any group allows',
    file: 'src/engine/raft-group/checkpoints.ts',
    edits: [['Math.min(...needed', 'Math.max(...needed']],
  },
  {
    name: 'a checkpoint starts while another group is in the middle of an entry',
    seed: 7,
    file: 'src/engine/raft-group/checkpoints.ts',
    edits: [['!(member.isWhole || held.has(member))', 'member.group === 0 && !member.isWhole']],
  },
  {
    name: 'the old rows are still read after a snapshot has been installed',
    file: 'src/engine/storage/parts.ts',
    edits: [
      [
        'this.tree.readRows(view => operation(this.rows.in(view)), done)',
        'const first = ((this as { first?: Rows }).first ??= this.rows)\n    this.tree.readRows(view => operation(first.in(view)), done)',
      ],
    ],
  },
  {
    name: 'the superblock admits other groups after their first record',
    seed: 36,
    file: 'src/engine/recovery/groups.ts',
    edits: [
      [
        'superblock.admitGroups(refused => {',
        ';((first: (refused: HarmonyError | undefined) => void) => {\n      first(undefined)\n      wal.flush(() => superblock.admitGroups(() => {}))\n    })(refused => {',
      ],
    ],
  },
]
