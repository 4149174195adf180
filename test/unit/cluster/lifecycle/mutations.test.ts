/** Each rule of the lifecycle machine, broken on purpose, is found by the exploration and named. */
import { afterAll, expect, it } from 'vitest'
import { bundle, type Mutation, removeBundles } from '../../../support/mutated-bundle.ts'
import type * as Scenes from './scenes.ts'

interface Broken extends Mutation {
  readonly rule: string
  readonly how: string
  /** An index of `usualScenes`, or of `crowds`. */
  readonly where: number | { readonly crowd: number }
}

const broken = (
  rule: string,
  how: string,
  where: Broken['where'],
  from: string,
  to: string,
  file = 'machine',
): Broken => ({
  ...{ rule, how, where, file: `src/engine/cluster/lifecycle/${file}.ts` },
  edits: [[from, to]],
})

const mutations: readonly Broken[] = [
  broken(
    'LIFE1',
    'a call starts its work itself',
    0,
    'return call(machine, event)',
    'call(machine, event); return advance(machine)',
  ),
  broken(
    'LIFE2',
    'closing does not wait for a job',
    0,
    '  if (isJob(phase)) return\n',
    "  if (isJob(phase)) return desired.type === 'closed' && phase.type === 'recording' ? close(machine) : undefined\n",
  ),
  broken(
    'LIFE2',
    'a pause has no end',
    0,
    "if (phase.type === 'paused') go(machine, { type: 'probing', full: phase.full })",
    '',
  ),
  broken(
    'LIFE3',
    'a caller is not forgotten',
    0,
    'caller => !answered.includes(caller)',
    "caller => caller.type === 'close' || !answered.includes(caller)",
  ),
  broken(
    'LIFE3',
    'a stopped peer does not answer a leave',
    0,
    "answer(machine, 'leave', why)",
    "if (phase.type === 'blocked' || desired.type === 'closed') answer(machine, 'leave', why)",
  ),
  broken(
    'LIFE4',
    'a peer asks before it has recorded that',
    1,
    "if (!isRecorded && machine.role === 'own')",
    'if (false)',
  ),
  broken(
    'LIFE5',
    'a join is answered before it is recorded',
    1,
    "return record(machine, 'member', { type: 'member',",
    "return answer(machine, 'join', undefined), record(machine, 'member', { type: 'member',",
  ),
  broken(
    'LIFE5',
    'a leave on a full disk is not recorded',
    0,
    'if (recordLeave(machine, caller.room, phase)) return',
    '',
  ),
  broken(
    'LIFE6',
    'shared data are dropped under the same id',
    1,
    "visit.origin === 'alone' ? switchCluster(",
    'true ? switchCluster(',
  ),
  broken(
    'LIFE7',
    'the health ignores a full disk',
    0,
    "if (fullDiskIn(phase) !== undefined) return 'no-quorum'",
    '',
    'health',
  ),
  broken(
    'LIFE8',
    'a join overtakes a leave',
    0,
    "if (isWaiting(machine, 'leave')) return go(",
    "if (desired.type === 'left') return go(",
  ),
  broken(
    'LIFE8',
    'a second join takes the place of the first',
    0,
    "if (desired.type === 'room' && (!isForked || isWaiting(machine, 'join')))",
    "if (isWaiting(machine, 'join'))",
  ),
  broken('LIFE9', 'a member of another room does not look', 2, "? 'moved' : 'member'", "? 'member' : 'member'"),
  broken(
    'LIFE9',
    'a lone founder does not look again',
    0,
    "if (origin === 'member') return go(",
    "if (origin === 'member' || isAtHome(view.home, room)) return go(",
  ),
  broken(
    'LIFE10',
    'an admitted peer does not record its leave',
    3,
    "home.status !== 'member' && !hasOtherMembers",
    "home.status !== 'member'",
  ),
  broken(
    'ROOM2',
    'a newcomer with data follows another cluster',
    { crowd: 0 },
    '(!hasData || mayDiscard)) return row(7',
    'true) return row(7',
    'choose',
  ),
]

afterAll(removeBundles)

it.each(mutations)('$rule: $how', async mutation => {
  const scenes = (await import(await bundle('test/unit/cluster/lifecycle/scenes.ts', mutation))) as typeof Scenes
  const { where, rule } = mutation
  const found =
    typeof where === 'number'
      ? scenes.exploreOne(scenes.usualScenes[where]![1])
      : scenes.exploreSeveral(scenes.crowds[where.crowd]![1])
  expect(found.broken).toMatch(new RegExp(`^(bug: )?${rule}: `))
})
