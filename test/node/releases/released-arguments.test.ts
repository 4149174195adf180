/** For generated calls of `db.draft`, this build stores and shows the same arguments as 0.7. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { isHarmonyError } from '../../../src/index.ts'
import { isBuiltIn, partsOf, withNumberedIds } from '../../golden/drafts/arguments.ts'
import { draftsIn, textOf } from '../../golden/drafts/play.ts'
import { appOf } from '../../simulation/laws/draw/apps.ts'
import { callFor } from '../../simulation/laws/draw/calls.ts'
import { type Case, cases, casesOverValues } from '../../simulation/laws/draw/cases.ts'
import { Dice } from '../../simulation/laws/draw/dice.ts'
import { inputFor } from '../../simulation/laws/draw/values.ts'
import { type Call, idAt } from '../../simulation/laws/model/collection.ts'
import type { Field } from '../../simulation/laws/model/schema.ts'
import { type Fields, generated } from '../../simulation/laws/model/values.ts'
import { write } from '../../simulation/laws/paths.ts'
import { preload, Site } from '../../simulation/laws/site.ts'
import { type Build, releasedBuild, thisBuild } from '../../simulation/releases/mixed-builds.ts'
import { casesOf, firstSeed } from '../../support/seeds.ts'

const callsPerCase = 40
/** Previews take most of the time, so several calls share one. */
const callsPerPreview = 10
const methods = ['insert', 'put', 'upsert', 'delete', 'update'] as const
const weighted = [...methods, 'upsert', ...Array<'update'>(6).fill('update')] as const

/** The drawn schemas have no transform that would change its own output again. */
const shifting: Field = { name: 'shifted', shape: { type: 'number', shifts: true }, presence: 'optional' }

async function play(site: Site, drawn: Case, dice: Dice) {
  const fields = [...drawn.shape.fields, ...(dice.chance('shifts', 20) ? [shifting] : [])]
  const app = appOf({ ...drawn, indexes: [], shape: { ...drawn.shape, fields } })
  await site.start(app)
  const { things } = site.other.collections
  for (const [at, seed] of drawn.documents.entries())
    await things.put({ ...(inputFor(app.shape, new Dice(seed)) as Fields), id: idAt(at) })
  const stored = await things.find()
  const page = await site.open(app, 'held')
  const live = drawn.isWatched ? page.db.collections.things.live() : undefined
  live?.subscribe(() => {})
  await site.settle()
  const shown: { method: string; call: string; args?: string; error?: string }[] = []
  let call: Call | undefined
  for (let at = 0; at < callsPerCase; at++) {
    const own = dice.at(at)
    const isPreviewed = at % callsPerPreview === 0
    const path = isPreviewed && dice.chance('mutators', 40) ? 'mutator' : 'draft'
    const method = own.pick<Call['method']>('method', path === 'draft' ? weighted : ['insertNext', 'update'])
    const documents = new Map((live?.current ?? stored).map(one => [one.id as string, one]))
    call = callFor({ method, path, seed: own.below('seed', 2 ** 31) }, { app, documents }, call)
    try {
      const draft = path === 'draft' ? write(page.db.draft.things, call as never) : page.db.mutate.run(call)
      shown.push({ method, call: textOf(call), args: textOf(draft.args) })
    } catch (error) {
      if (!isHarmonyError(error, 'VALIDATION')) throw error
      shown.push({ method, call: textOf(call), error: error.message })
    }
    if (isPreviewed) await site.settle()
    site.generator.tick()
  }
  await site.settle()
  return { shown, drafts: await draftsIn(page) }
}

/**
 * Numbers the generated texts by their first use. Reading a schema of zod draws defaults that are
 * thrown away, and the builds do not read it equally often.
 */
function comparable({ shown, drafts }: Awaited<ReturnType<typeof play>>): unknown {
  const numbers = new Map<string, number>()
  const numbered = (text: string): string => {
    if (!numbers.has(text)) numbers.set(text, numbers.size)
    return `(generated ${numbers.get(text)})`
  }
  const inText = new RegExp(`${generated.prefix}\\d{7}`, 'g')
  const inHex = new RegExp(`${Buffer.from(generated.prefix).toString('hex')}(?:3\\d){7}`, 'g')
  const text = JSON.stringify({ shown, drafts: withNumberedIds(drafts) })
  return JSON.parse(text.replace(inText, numbered).replace(inHex, hex => numbered(`${Buffer.from(hex, 'hex')}`)))
}

test('2,000 generated writes have the bytes and the args of 0.7', async () => {
  const released = await releasedBuild('0.7', preload)
  await preload(thisBuild)
  const arbitrary = fc.oneof({ arbitrary: cases, weight: 7 }, casesOverValues)
  const met = new Set<string>()
  for (let seed = firstSeed, count = 0; count < casesOf(2000, 20_000); seed++) {
    const drawn = fc.sample(arbitrary, { seed, numRuns: 1 })[0]!
    const playOn = (build: Build) => {
      const site = new Site('alone', build)
      return site.run(play(site, drawn, new Dice(seed)))
    }
    const [theirs, ours] = [await playOn(released), await playOn(thisBuild)]
    expect(comparable(ours), `FIRST_SEED=${seed}`).toEqual(comparable(theirs))
    const written = ours.drafts.filter(isBuiltIn)
    const accepted = ours.shown.flatMap(({ method, args }) => (args === undefined ? [] : method))
    expect(ours.drafts).toHaveLength(accepted.length)
    for (const one of [drawn.library, ...accepted, ...written.flatMap(partsOf)]) met.add(one)
    count += written.length
  }
  const wanted = [
    ...[...methods, 'zod', 'valibot', 'arktype', 'operators', 'orInsert', 'input', 'creators', 'claim'],
    ...['isBlind', 'variants', 'previewed', 'left', 'defaulted', 'filled', 'refused'].map(note => `names.${note}`),
    ...['outputs', 'ignored', 'entered'].map(note => `parsing.${note}`),
  ]
  expect(wanted.filter(one => !met.has(one))).toEqual([])
})
