/** The machine that changes rooms, in every order of calls, cancellations, failures and crashes. */
import { afterAll, expect, it } from 'vitest'
import { bundle, removeBundles } from '../../support/mutated-bundle.ts'
import type * as Scenes from './scenes.ts'
import { explore, scenes } from './scenes.ts'

it.each(Object.entries(scenes))('%s keeps the rules', (_name, scene) => {
  const { states, broken } = explore(scene)
  expect(broken).toBeUndefined()
  expect(states).toBeGreaterThan(1000)
})

const faults: readonly (readonly [rule: string, how: string, scene: keyof typeof scenes, from: string, to: string])[] =
  [
    [
      'SWITCH1',
      'the copy is deleted before the room has arrived',
      'a leave amid a switch',
      "if (!view.isMember) return 'wait'",
      "if (!view.isMember) return view.session ? 'wait' : 'delete'",
    ],
    [
      'SWITCH2',
      'a failed switch forgets the seal',
      'a switch with a witness',
      "abandon(before?.move?.stage === 'moved')",
      'abandon(false)',
    ],
    [
      'SWITCH2',
      'a restart takes a return for a leave',
      'a switch from a room that goes on',
      "=== 'left' && !isReturning(links)) return forget",
      "=== 'left') return forget",
    ],
    [
      'SWITCH3',
      'a switch turns back after the store was dropped',
      'a switch with a witness',
      "kind === 'switch' ? isDropped(machine) :",
      "kind === 'switch' ? false :",
    ],
    [
      'SEAL7',
      'an implied merge counts as a request',
      'a switch without one',
      "remembered!.onConflict === 'merge' ? 'add' : 'prove'",
      "'add'",
    ],
    [
      'SEAL6',
      'a room is sealed before that is stored',
      'a move beside a switch',
      "store({ ...links, remembered: { ...old, move: { stage: 'sealing', to: link, force } } }),",
      '',
    ],
  ]

afterAll(removeBundles)

it.each(faults)('%s is broken if %s', async (rule, _how, scene, from, to) => {
  const mutation = { file: 'src/kv/peer/room/machine.ts', edits: [[from, to]] } as const
  const mutated = (await import(await bundle('test/unit/rooms/scenes.ts', mutation))) as typeof Scenes
  expect(mutated.explore(mutated.scenes[scene]).broken).toContain(`${rule}: `)
})
