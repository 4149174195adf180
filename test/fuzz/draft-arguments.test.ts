/** The decoder of drafts, on the arguments of the releases and on damaged copies of them. */

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { draftedEdit } from '../../src/app/collections/drafted/edit.ts'
import { isRecord, type Path, withValueAt } from '../../src/app/collections/format/values.ts'
import { definitionsOf } from '../../src/app/collections/layer.ts'
import { editText, patch } from '../../src/app/collections/operators.ts'
import { decodeArgument, encodeArgument } from '../../src/app/drafts/format/arguments.ts'
import { parseBuiltIn } from '../../src/app/drafts/format/built-in.ts'
import { isHarmonyError } from '../../src/base/errors.ts'
import { decodeDraft, passedArgument } from '../../src/kv/database/draft-format/decode.ts'
import { encodeDraft, withDependencies, withTexts } from '../../src/kv/database/draft-format/encode.ts'
import { formatTags, noNotes, textsOf } from '../../src/kv/database/draft-format/types.ts'
import { goldenArguments } from '../golden/drafts/arguments.ts'
import { cases, storedOf } from '../golden/drafts/cases.ts'
import { collectionsOf, upgrades } from '../golden/drafts/play.ts'
import { releases } from '../released/fixture.ts'

const samples = goldenArguments().map(one => ({ ...one, write: parseBuiltIn(one.mutator)!.write }))

test.each(releases.slice(releases.indexOf('0.7')))('a stored argument of %s is decoded without a loss', by => {
  const stored = samples.filter(({ release, title }) => release === by && title in cases)
  expect(stored.length).toBeGreaterThan(20)
  for (const { title, write, bytes } of stored) {
    const draft = decodeDraft(write, decodeArgument(bytes))
    if (draft.kind === 'malformed') throw new Error(`${title} is malformed`)
    const again = draft.creators?.length ? withDependencies(encodeDraft(draft), draft) : encodeDraft(draft)
    const continued = textsOf(draft).filter(({ after }) => after !== undefined)
    expect(encodeArgument(withTexts(again, continued)), title).toEqual(bytes)
  }
})

function pathsIn(value: unknown): Path[] {
  const parts = Array.isArray(value) ? [...value.entries()] : isRecord(value) ? Object.entries(value) : []
  return [[], ...parts.flatMap(([name, part]) => pathsIn(part).map(path => [name, ...path]))]
}

const texts = fc.constantFrom(
  '',
  '[',
  '[]',
  '[1]',
  '__proto__',
  'id',
  'kind',
  'title',
  'place',
  'patch',
  'increment',
  'editText',
)
const junk = fc.anything({
  key: texts,
  values: [texts, fc.constantFrom(undefined, null, true, 0, 1, 2, -1, 0.5, 1n, ...Object.values(formatTags))],
  maxDepth: 3,
  maxKeys: 4,
  withSparseArray: true,
  withMap: true,
})

const everyField = samples.flatMap(({ bytes }) => pathsIn(decodeArgument(bytes)).filter(({ length }) => length <= 2))

const textDraft = (change: Record<string, unknown>) => ({ version: 1, id: 'a', change, notes: noNotes })
const edits = textDraft({ title: editText('A tent', 'A red tent'), place: patch({ city: editText('Rom', 'Rome') }) })
const textSamples = [
  encodeDraft({ ...edits, kind: 'update' }),
  encodeDraft({ ...edits, kind: 'upsert', orInsert: {} }),
].map(argument => ({ title: 'editText', write: 'update' as const, bytes: encodeArgument(argument) }))

test('a splice gives its `from` back, also with halves of surrogate pairs', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'b', '\ud83d', '\ude42', '\ude43') })
  const property = fc.property(text, text, (from, to) => {
    const bytes = encodeArgument(encodeDraft({ ...textDraft({ title: editText(from, to) }), kind: 'update' }))
    expect(textsOf(decodeDraft('update', decodeArgument(bytes)))).toEqual([{ place: ['title'], from, to }])
  })
  await fc.assert(property, { numRuns: 1000 })
})

const sample = fc.oneof(
  { arbitrary: fc.constantFrom(...samples), weight: 3 },
  { arbitrary: fc.constantFrom(...textSamples), weight: 1 },
)

const damaged = sample.chain(({ title, write, bytes }) => {
  const path = fc.oneof(fc.constantFrom(...pathsIn(decodeArgument(bytes))), fc.constantFrom(...everyField))
  return fc.array(fc.tuple(path, junk), { minLength: 1, maxLength: 3 }).map(damages => ({
    write,
    form: cases[title]?.form,
    argument: damages.reduce((one, [at, value]) => withValueAt(one, at, value), decodeArgument(bytes)),
  }))
})

test.each(Object.entries(upgrades))('a damaged argument runs or is refused, with %s', async (_, upgrade) => {
  const definitions = new Map(
    [undefined, 'union' as const].map(form => [form, definitionsOf(collectionsOf(form, upgrade) as never)[0]!]),
  )
  const outcomes = new Set<string>()
  const property = fc.property(damaged, async ({ write, form, argument }) => {
    passedArgument(argument)
    const draft = decodeDraft(write, argument)
    const { title, ...others } = storedOf(form)
    const current = write === 'insert' ? undefined : { ...others, [upgrade ? 'name' : 'title']: title }
    try {
      await (await draftedEdit(definitions.get(form)!, draft)).decide(current)
      outcomes.add('runs')
    } catch (error) {
      // The steps wrap whatever they catch.
      if (!isHarmonyError(error) || error.cause instanceof TypeError) throw error
      outcomes.add(error.code)
    }
  })
  await fc.assert(property, { numRuns: 1000 })
  expect([...outcomes]).toEqual(expect.arrayContaining(['runs', 'VALIDATION']))
})
