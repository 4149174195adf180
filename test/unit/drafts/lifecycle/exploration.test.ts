/** The life of drafts in two tabs, in every order of events. `DEEP=1` adds larger scenes. */
import { expect, it } from 'vitest'
import type { Status } from '../../../../src/app/drafts/lifecycle/machine.ts'
import type { Hold, Phase } from '../../../../src/app/drafts/lifecycle/state.ts'
import { reached } from './memory.ts'
import { deepScenes, explore, knownGaps, scenes } from './scenes.ts'

it.each(Object.entries({ ...scenes, ...(process.env.DEEP === '1' && deepScenes) }))('%s', (_name, scene) => {
  const { states, broken } = explore(scene)
  expect(broken).toBeUndefined()
  expect(states).toBeGreaterThan(100)
})

it('the scenes reach every phase, status and hold', () => {
  const all: Record<Phase['type'] | Exclude<Status['type'], 'held'> | Hold, 1> = {
    ...{ storing: 1, queued: 1, sent: 1, answered: 1, unheard: 1, missing: 1, committed: 1, refused: 1 },
    ...{ ready: 1, recording: 1, doomed: 1, closed: 1, away: 1, unknown: 1, unconfirmed: 1, offline: 1 },
    ...{ paused: 1, behind: 1, query: 1, author: 1, creator: 1, 'generated id': 1 },
  }
  expect([...reached].sort()).toEqual(Object.keys(all).sort())
})

it.each(knownGaps)('known gap: %s does not hold if %s', (rule, _when, scene) => {
  expect(explore(scene).broken).toMatch(new RegExp(`^${rule}: `))
})
