/** The machine of `useField`, in every order of events. */
import { afterAll, expect, it } from 'vitest'
import { bundle, removeBundles } from '../../support/mutated-bundle.ts'
import type * as FieldWorld from './field-world.ts'
import { explore, type Scene } from './field-world.ts'

const trim = (text: string): string => text.trim()
const keys = ['ab', 'ab ']
const events = ['edit', 'compose', 'reset', 'unmount', 'withdraw'] as const

const scenes = {
  drafts: { keys, saves: ['draft'], parse: trim, events },
  promises: { keys: ['ab', 'a'], saves: ['promise'], parse: trim, events },
  'a schema that rewrites the text': { keys, saves: ['draft'], parse: text => `<${text}>`, events: ['edit', 'reset'] },
  'promises of drafts': { keys: ['ab', 'abc'], saves: ['late draft'], parse: trim, events: ['unmount', 'reset'] },
  'drafts and promises': { keys: ['ab', 'abc'], saves: ['draft', 'promise'], parse: trim, events: ['unmount'] },
  'three promises': { keys: ['ab', 'abc', 'ab'], saves: ['promise'], parse: trim, events: ['unmount'] },
} satisfies Record<string, Scene>

it.each(Object.entries(scenes))('FLD1 to FLD5 hold over %s', (_name, scene) => {
  const { states, broken } = explore(scene)
  expect(broken).toBeUndefined()
  expect(states).toBeGreaterThan(1000)
})

it.each(['draft', 'promise'] as const)('they hold for three keys over a %s', save => {
  const scene = { keys: [...keys, 'ab c'], saves: [save], parse: trim, events: ['edit', 'unmount'] } as const
  expect(explore(scene).broken).toBeUndefined()
})

const faults: readonly (readonly [rule: string, how: string, scene: keyof typeof scenes, from: string, to: string])[] =
  [
    ['FLD1', 'an echo counts before the draft is kept', 'drafts', "newest.progress === 'kept' && isEchoed", 'isEchoed'],
    ['FLD2', 'a composition is ignored', 'drafts', "focus === 'composing' ? state.text", 'false ? state.text'],
    ['FLD3', 'an older failure is shown', 'drafts', 'input.number !== newest?.number ||', 'newest === undefined ||'],
    ['FLD3', 'a blur ends no rest', 'drafts', "(focus === 'blurred' || (focus", '((focus'],
    [
      'FLD4',
      'overtaken text is not saved again',
      'promises',
      'return saving(state, newest.text, effects)',
      'return state',
    ],
    ['FLD4', 'a failure after unmounting is silent', 'promises', ' || before.phase !== phase', ''],
    ['FLD5', "another user's text continues the run", 'drafts', 'isOverOtherText ? withNewRun', 'false ? withNewRun'],
  ]

afterAll(removeBundles)

it.each(faults)('%s is broken if %s', async (rule, _how, scene, from, to) => {
  const mutation = { file: 'integrations/bindings/field-machine.ts', edits: [[from, to]] } as const
  const mutated = (await import(await bundle('test/unit/integrations/field-world.ts', mutation))) as typeof FieldWorld
  expect(mutated.explore(scenes[scene]).broken).toMatch(rule)
})
