/** Time is charged to the write that has used it. */
import { expect, it } from 'vitest'
import { nextTurn } from '../../../platform/node/host.ts'
import { OwnTurns } from '../../../src/hosting/sync/server/own-turns.ts'

it('charges each turn with its own microtasks, and lets others in after a long one', async () => {
  let nowMs = 0
  const turns = new OwnTurns({ wall: () => nowMs }, nextTurn, 5)
  const events: string[] = []
  const work = async (name: string, steps: number): Promise<void> => {
    await turns.take([], ms => events.push(`${name} took ${ms}`))
    nextTurn(() => {
      nowMs += 1_000
      if (name === 'slow') events.push('others')
    })
    for (let step = 0; step < steps; step++) await Promise.resolve(nowMs++)
    await turns.together()
    events.push(`${name} commits`)
  }
  await Promise.all([work('quick', 1), work('slow', 40), work('last', 2)])
  expect(events.filter(event => event !== 'others')).toEqual([
    'quick took 1',
    'slow took 40',
    'quick commits',
    'slow commits',
    'last took 2',
    'last commits',
  ])
  expect(events.indexOf('others')).toBeLessThan(events.indexOf('last took 2'))
})
