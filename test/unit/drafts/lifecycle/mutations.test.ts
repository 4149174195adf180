/** The exploration finds each fault that is planted in the machine, by a rule of its own. */
import { afterAll, expect, it } from 'vitest'
import { bundle, removeBundles } from '../../../support/mutated-bundle.ts'
import type * as Scenes from './scenes.ts'

type Fault = readonly [
  rule: string,
  how: string,
  scene: keyof (typeof Scenes.scenes & typeof Scenes.deepScenes),
  from: string,
  to: string,
]

const faults: readonly Fault[] = [
  ['D2', 'a woken tab trusts its old copy', 'a committed creator', "found.where === 'here' &&", 'false &&'],
  ['D18', 'a commit passes no base on', 'a late update', 'this.passBasesOn(drafts)', ''],
  ['D18', 'a draft is kept before its base', 'a late edit of a refused document', "draft.base === 'recorded' &&", ''],
  ['D23', 'a draft leaves with the one whose id it names', 'a lost id', 'return isSafe ?', 'return true ?'],
  [
    'D24',
    'a tab sends before it has heard of the creator',
    'a late edit of a refused document',
    'if (isBehind(state, draft))',
    'if (false)',
  ],
  [
    'D24',
    'the outbox is not asked for a creator',
    'an insert and its edit while online',
    '!state.past.has(id)',
    'false',
  ],
  ['D23', 'the lock ends before the veto is stored', 'a lost id that one tab knows', ' || state.suspects.size > 0', ''],
  [
    'D30',
    'a prediction is not compared',
    'a displaced document',
    'isDisplaced(prediction!, outcome.inserted)',
    'false',
  ],
  ['D31', 'the time of an author runs offline', 'mutators of two authors', ' || isCutOff(state)', ''],
  ['Indexes', 'a decided draft stays in an index', 'a lost id', 'ofApp.delete(draft)', ''],
  ['Rest', 'the lock is never released', 'a late edit behind a write by query', "effects.push({ type: 'unlock' })", ''],
  [
    'Rest',
    'a tab waits for a lost message',
    'two updates',
    "{ type: 'read again' }, { type: 'await news', drafts }",
    '',
  ],
]

afterAll(removeBundles)

it.each(faults)('%s: %s', async (rule, _how, scene, from, to) => {
  const script = await bundle('test/unit/drafts/lifecycle/scenes.ts', {
    file: 'src/app/drafts/lifecycle/machine.ts',
    edits: [[from, to]],
  })
  const { explore, scenes, deepScenes } = (await import(script)) as typeof Scenes
  expect(explore({ ...scenes, ...deepScenes }[scene]).broken).toMatch(new RegExp(`^${rule}: `))
})
