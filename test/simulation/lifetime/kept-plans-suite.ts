/** Runs kept plans of the lifetime simulation. Each is a case that a seed has found. */
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { runLifetime } from '../../../tools/runs/lifetime/run.ts'
import type { keptPlans } from './lifetime-seeds.ts'

/** What the stories of these plans must tell, or they have missed their cases. */
const told: Readonly<Record<string, string>> = {
  'bills-over-a-merge.json': 'cy enters the room with a merge',
  'bills-over-a-merge-into-a-host.json': 'cy enters the room with a merge',
  'bills-over-an-import.json': 'restores a large file',
  'bills-over-an-import-of-a-host.json': 'the export replaces the data',
  'edits-during-a-merge.json': 'by the newcomer',
  'edits-during-discard.json': 'by the newcomer',
  'export-during-a-merge.json': 'joins (merge)',
  'export-during-first-download.json': 'joins (empty)',
  'forked-peer-decides.json': 'will end a conflict',
  'forgotten-vote.json': 'recovers, because',
  'full-room-merge-before-a-late-deletion.json': 'is a conflict of a merge: the witness has no space',
  'full-room-merge-before-a-refused-deletion.json': 'is a conflict of a merge, with QUOTA',
  'lock-request-in-a-frozen-tab.json': 'bob is frozen',
  'merge-cancelled-twice.json': 'the merge of cy is cancelled',
  'merge-from-a-room-of-its-own.json': 'deletes b in its own room',
  'new-link-with-data-back.json': 'the switch of bob is cancelled',
  'newcomer-misses-an-election.json': 'eve is killed during the join',
  'offline-over-conversion-and-steps.json': 'is refused with VALIDATION',
  'outdated-page-updates-after-an-earlier-put.json': 'is refused with VALIDATION',
  'put-with-implied-base.json': 'is refused with VALIDATION',
  'reads-amid-a-replace.json': 'restores a large file',
  'recovery-amid-a-join.json': 'bob recovers',
  'recovery-while-a-copy-merges.json': 'ada recovers',
  'second-merge-of-a-migrated-copy.json': 'the merge of bob fails with TIMEOUT',
  'switch-before-the-mover-is-back.json': 'the switch of bob is cancelled',
  'switch-cut-short.json': 'the switch of bob will meet',
  'ticket-during-first-join.json': 'joins (empty)',
  'witness-full-amid-an-import.json': 'If a witness is full, raise its limit',
  'witness-put-back-before-a-move.json': 'ada recovers',
}

/** The gate has time for one plan of each kind. */
export const gatedPlans: readonly string[] = [
  'bills-over-a-merge.json',
  'edits-during-a-merge.json',
  'forgotten-vote.json',
  'newcomer-misses-an-election.json',
  'offline-over-conversion-and-steps.json',
  'reads-amid-a-replace.json',
  'switch-cut-short.json',
]

export function testKept(plans: typeof keptPlans): void {
  it.each(plans)('an app keeps its promises in $name, $plan.setup', async ({ name, plan, flags }) => {
    // A run never returns to the event loop, which has to report the last one.
    await setImmediate()
    const { violations, judged, story } = await runLifetime(plan)
    expect(violations, `harmonydb simulate --workload lifetime ${flags} --shrink`).toEqual([])
    expect(judged.screens).toBeGreaterThan(0)
    if (name in told) expect(story.join('\n')).toContain(told[name])
  })
}
