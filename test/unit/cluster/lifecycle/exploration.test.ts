/**
 * The lifecycle machine in every order of what can happen to it. `DEEP=1` starts from all scenes.
 */
import { expect, it } from 'vitest'
import { reached } from './one-peer.ts'
import { allScenes, crowds, exploreOne, exploreSeveral, usualScenes } from './scenes.ts'

it.each([...usualScenes, ...(process.env.DEEP === '1' ? allScenes : [])])('%s', (_name, scene) => {
  const { states, broken } = exploreOne(scene)
  expect(broken).toBeUndefined()
  expect(states).toBeGreaterThan(100)
})

it('the scenes reach every phase', () => {
  expect([...reached].sort().join(' ')).toBe(
    'asking blocked catchingUp closed closing departing looking member opening outside paused probing recording recovering renaming replacing saving stopped',
  )
})

it.each(crowds)('no acknowledged data are dropped without permission: %s', (_name, crowd) => {
  const { states, broken } = exploreSeveral(crowd)
  expect(broken).toBeUndefined()
  expect(states).toBeGreaterThan(1000)
})
