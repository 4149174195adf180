/**
 * The laws of pending writes over declared steps.
 *
 * The model applies each draft in its author's version, and migrates the document afterwards. So
 * each draft has exactly one right outcome. A case is one number, and is not shrunk.
 *
 * - Commutes: the screen of each release, and the stored documents, equal those of the model.
 * - Spares: another user's value in a new or derived field stays, unless the draft gives all inputs
 *   of that.
 * - Accepts: a draft is refused only by `steps/table.ts`, for an invalid result, or because its
 *   document is gone.
 * - Told: a refusal has the right code, names its step, and keeps the draft's arguments.
 * - Real: a step's function gets only arguments that it also gets in the model.
 * - Skips: a document that skips releases equals one that has gone through each.
 *
 * No case has generated defaults, fallbacks, an asynchronous schema, or a step on a tag. No
 * function reads a field whose default comes with a later release or with a new variant.
 */

import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { seedsOf } from '../../support/seeds.ts'
import { type Build, thisBuild } from '../releases/mixed-builds.ts'
import { loadReleased } from './released.ts'
import { isHosted, preload } from './site.ts'
import { type Builds, type Played, play, roleOf } from './steps/play.ts'

const casesPerSeed = 100
const played: Played[] = []
let builds: Builds

const casesOf = (seed: number): number[] => Array.from({ length: casesPerSeed }, (_, at) => seed * casesPerSeed + at)

beforeAll(async () => {
  builds = { present: thisBuild, released: await loadReleased() }
  await preload(thisBuild)
})

afterAll(() => {
  const drafts = played.flatMap(({ causes }) => causes)
  const refused = drafts.filter(cause => cause !== undefined)
  const percent = (count: number): string => `${((100 * count) / drafts.length).toFixed(2)} %`
  const lines = [
    `${played.length} cases, ${played.filter(({ role }) => isHosted(role)).length} through a host, ${played.filter(({ violation }) => violation).length} red`,
    `${percent(refused.length)} of ${drafts.length} drafts were refused:`,
    ...[...new Set(refused)].map(
      cause => `${percent(refused.filter(one => one === cause).length).padStart(9)}  ${cause}`,
    ),
  ]
  process.stdout.write(`${lines.join('\n')}\n`)
})

test.each(seedsOf(1, 5000))('the laws of steps hold for the cases of seed %i', async seed => {
  for (const one of casesOf(seed)) played.push(await play(one, builds))
  const own = played.slice(-casesPerSeed)
  expect(own.flatMap(({ violation }) => violation ?? []).join('\n\n')).toBe('')
  // A generator whose drafts are mostly refused would test little.
  const causes = own.flatMap(one => one.causes)
  expect(causes.filter(cause => cause !== undefined).length).toBeLessThan(causes.length / 4)
})

test.each([1661, 2560, 2668, 840010157])('the laws of steps hold for case %i, which has found a fault', async seed => {
  expect((await play(seed, builds, 0)).violation).toBeUndefined()
})

test.each([
  ['a put follows the delete of a stored document, after a refused put', 186923340627],
  ['an update with an input of a derivation is invalid in another field', 2871029838],
  ['an update removes an input that its variant lacks', 2871031439],
])('the laws of steps hold if %s', async (_, seed) => {
  expect((await play(seed, builds)).violation).toBeUndefined()
})

/** In the bundle, `flaw` names the one that is active. */
const has = (flaw: string): string => `(globalThis as { flaw?: string }).flaw === '${flaw}'`

const mutations: readonly Mutation[] = [
  {
    file: 'src/app/collections/drafted/carry.ts',
    edits: [
      ['names: placesAfter(', `names: ${has('names are not renamed')} ? names : placesAfter(`],
      ['|| change[name] !== undefined)', `|| change[name] !== undefined || ${has('removals pass addField')})`],
      ['if (changing !== undefined)', `if (changing !== undefined && !(${has('dropped inputs are read')}))`],
      ['if (isSame(expected, stored))', `if (isSame(expected, stored) || ${has('edited outputs are overwritten')})`],
    ],
  },
  {
    file: 'src/app/collections/drafted/schema-effects.ts',
    edits: [['else outputs.push(', `else if (!(${has('inputs count as outputs')})) outputs.push(`]],
  },
  {
    file: 'src/app/collections/drafted/carried-edit.ts',
    edits: [['=== changed.length)', `=== changed.length || ${has('values are transformed twice')})`]],
  },
  {
    file: 'src/app/collections/drafted/authors-change.ts',
    edits: [['(isSwitched && ', `(isSwitched && !(${has('a new variant removes no input')}) && `]],
  },
]

/** With the first case that finds it. If the draw changes, the search goes on from there. */
const flaws = [
  ['names are not renamed', 12],
  ['dropped inputs are read', 19],
  ['edited outputs are overwritten', 16],
  ['inputs count as outputs', 0],
  ['values are transformed twice', 0],
  ['a new variant removes no input', 26],
  ['removals pass addField', 0],
] as const

describe('the laws of steps find a planted flaw', () => {
  let present: Build
  beforeAll(async () => {
    present = await import(await bundle('test/simulation/releases/build-parts.ts', ...mutations))
    await preload(present)
  })
  afterAll(removeBundles)

  test.each(flaws)('%s', { timeout: 600_000 }, async (flaw, first) => {
    const violationOf = async (seed: number, active?: string): Promise<string | undefined> => {
      Object.assign(globalThis, { flaw: active })
      return (await play(seed, { ...builds, present })).violation
    }
    // A host runs this build, and not the bundle.
    const seeds = Array.from({ length: 2000 }, (_, at) => first + at).filter(seed => roleOf(seed) === 'alone')
    for (const seed of seeds) {
      const violation = await violationOf(seed, flaw)
      if (violation === undefined) continue
      expect(violation).toMatch(/^case \d+: (Commutes|Spares|Accepts|Real)/)
      return expect(await violationOf(seed)).toBeUndefined()
    }
    expect.unreachable('no case has found it')
  })
})
