/** Fixed plans of the lifetime simulation. Each kept one is a case that a seed has found. */
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { drawLifetimePlan, isLifetimePlan } from '../../../tools/runs/lifetime/plan.ts'
import { runLifetime } from '../../../tools/runs/lifetime/run.ts'
import { keptPlan, keptPlans } from './lifetime-seeds.ts'

/** What the stories of these plans must tell, or they have missed their cases. */
const told: Readonly<Record<string, string>> = {
  'edits-during-a-merge.json': 'by the newcomer',
  'edits-during-discard.json': 'by the newcomer',
  'export-during-a-merge.json': 'joins (merge)',
  'export-during-first-download.json': 'joins (empty)',
  'forked-peer-decides.json': 'will end a conflict',
  'forgotten-vote.json': 'recovers, because',
  'merge-cancelled-twice.json': 'the merge of cy is cancelled',
  'merge-from-a-room-of-its-own.json': 'deletes b in its own room',
  'new-link-with-data-back.json': 'the switch of bob is cancelled',
  'newcomer-misses-an-election.json': 'eve is killed during the join',
  'offline-over-migrate-and-steps.json': 'is refused with VALIDATION',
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

it.each(keptPlans)('an app keeps its promises in $name, $plan.setup', async ({ name, plan, flags }) => {
  // A run never returns to the event loop, which has to report the last one.
  await setImmediate()
  const { violations, judged, story } = await runLifetime(plan)
  expect(violations, `harmonydb simulate --workload lifetime ${flags} --shrink`).toEqual([])
  expect(judged.screens).toBeGreaterThan(0)
  if (name in told) expect(story.join('\n')).toContain(told[name])
})

it('drafts in a gap below the watermark commit, also if their page has reloaded', async () => {
  const plan = keptPlan('below-the-watermark.json')
  const restore = plan.schedule.find(({ kind }) => kind === 'device-restored')!
  const reload = { ...restore, kind: 'reload', atMs: restore.atMs + restore.forMs + 400, forMs: 0 } as const
  const { violations, story } = await runLifetime({ ...plan, schedule: [...plan.schedule, reload] })
  expect(story.join()).not.toContain('refused with COMMIT_UNKNOWN')
  expect(violations).toEqual([])
})

it.each(['host', 'cell', 'link', 'witness'] as const)('a photo gets through in short spells: %s', async setup => {
  const event = { atMs: 3000, kind: 'short-spells', target: 1, forMs: 0, seed: 1 } as const
  const { violations, story } = await runLifetime({ seed: 1, setup, changes: [], schedule: [event] })
  expect(story.join()).toMatch(/spell [2-5] ends, and bob has no drafts/)
  expect(violations).toEqual([])
})

it('a saved plan repeats its run', async () => {
  const plan = drawLifetimePlan(5, { durationMs: 5000 })
  const saved = JSON.parse(JSON.stringify(plan))
  expect([saved, null, { ...saved, schedule: [null] }].map(isLifetimePlan)).toEqual([true, false, false])
  expect(await runLifetime(saved)).toEqual(await runLifetime(plan))
})
