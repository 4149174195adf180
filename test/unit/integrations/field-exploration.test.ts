/** The machine of `useField`, in every order of events. */
import { afterAll, expect, it } from 'vitest'
import { bundle, removeBundles } from '../../support/mutated-bundle.ts'
import * as previews from './field-preview-world.ts'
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
    ['FLD1', 'an echo counts before the draft is kept', 'drafts', "progress === 'kept' && isEchoed", 'isEchoed'],
    ['FLD2', 'a composition is ignored', 'drafts', "if (state.focus === 'composing') return { ...state, phase }", ''],
    ['FLD3', 'an older failure is shown', 'drafts', 'input.number !== newest?.number ||', 'newest === undefined ||'],
    ['FLD3', 'a blur ends no rest', 'drafts', "if (focus === 'blurred') return following", ''],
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

const previewScenes = {
  'previews that fail': { keys: ['x', 'y'], events: ['take', 'connect'] },
  'a text without an echo': { keys: ['x,', 'y'], events: ['edit', 'connect'] },
  'a value without drafts': { keys: ['x', 'y'], events: ['connect'], lacksDrafts: true },
  'merged edits': { keys: ['x ', 'y'], merge: true, events: ['edit', 'connect', 'compose'] },
  'merged edits that fail': { keys: ['x', 'y'], merge: true, events: ['edit', 'take', 'connect'] },
} satisfies Record<string, previews.Scene>

it.each(Object.entries(previewScenes))('FLD6 to FLD9 hold over %s', (_name, scene) => {
  const { states, broken } = previews.explore(scene)
  expect(broken).toBeUndefined()
  expect(states).toBeGreaterThan(300)
})

it.each<[rule: string, how: string, scene: keyof typeof previewScenes, from: string, to: string]>([
  ['FLD6', 'a failure counts only offline', 'previews that fail', "preview.type === 'failing' || ", ''],
  ['FLD7', 'a preview confirms nothing', 'a text without an echo', "preview.type === 'good offline'", 'false'],
  ['FLD7', 'an old value is followed', 'a value without drafts', "newest.value === 'old'", 'false'],
  ['FLD8', 'a followed value is no origin', 'merged edits', 'value === parsed ?', 'true ?'],
  ['FLD8', "a partner's text continues the run", 'merged edits', 'state.origin !== newest.origin', 'false'],
  ['FLD9', 'an early edit passes for the echo', 'merged edits', 'origin.edit.parsed ?', 'newest.echo ?'],
  ['FLD9', 'blanks are dropped', 'merged edits', "phase.blanks === 'typed'", 'false'],
])('%s is broken if %s', async (rule, _how, scene, from, to) => {
  const mutation = { file: 'integrations/bindings/field-machine.ts', edits: [[from, to]] } as const
  const path = await bundle('test/unit/integrations/field-preview-world.ts', mutation)
  expect(((await import(path)) as typeof previews).explore(previewScenes[scene]).broken).toMatch(rule)
})
