/**
 * An argument of `db.draft` may wait in an outbox for ever. If a test here fails, the build is
 * wrong.
 */

import { describe, expect, test } from 'vitest'
import { decodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { passedArgument } from '../../../src/kv/database/draft-format/decode.ts'
import { releases as allReleases, lastRelease } from '../../released/fixture.ts'
import { type Build, releasedBuild, thisBuild } from '../../simulation/releases/mixed-builds.ts'
import { type Golden, goldenArguments, goldenDrafts, partsOf, withNumberedIds } from './arguments.ts'
import { cases, casesOf } from './cases.ts'
import { byFunction, outcomeOf, preload, textOf, upgrades, writtenBy } from './play.ts'

const released = await releasedBuild(lastRelease, preload)
await preload(thisBuild)

const golden = goldenDrafts()
const draftsOf = (release: string, title: string) =>
  golden.filter(one => one.release === release && one.title === title)

const written = casesOf(lastRelease).filter(([title]) => title !== 'undeclared field')

test('this build makes no draft with an undeclared field', async () => {
  await expect(writtenBy(thisBuild, cases['undeclared field']!)).rejects.toThrow('typo')
})

test.each(written)('this build writes the bytes of the last release: %s', async (title, one) => {
  expect(withNumberedIds(await writtenBy(thisBuild, one))).toEqual(withNumberedIds(draftsOf(lastRelease, title)))
})

const releases = allReleases.filter(release => casesOf(release).length > 0)

/** The cases whose bytes no earlier release has written. The others would only repeat a run. */
function newTitlesOf(release: string): string[] {
  const bytesOf = (by: string, title: string): string => JSON.stringify(withNumberedIds(draftsOf(by, title)))
  return [...new Set(golden.filter(one => one.release === release).map(one => one.title))].filter(
    title => releases.find(by => bytesOf(by, title) === bytesOf(release, title)) === release,
  )
}

/** 0.3 records no names, so the run cannot tell a typing error from a field of a newer schema. */
const isRefused = (release: string, title: string): boolean =>
  title === 'value that the stored variant refuses' || (release === '0.3' && title === 'undeclared field')

function passesFunction({ release, title, mutator }: Golden): boolean {
  // The mutator is not kept. These releases do not note that the put builds on it, so the put runs
  // and finds no document.
  if (title === 'edits of a computed id') return mutator.endsWith('put') && ['0.3', '0.4'].includes(release)
  return /insert|delete/.test(mutator) || title === 'upsert of a new document'
}

const argsOf = (mutator: string, bytes: Uint8Array): unknown =>
  mutator.startsWith('draft.') ? passedArgument(decodeArgument(bytes)) : decodeArgument(bytes)

describe.each(releases)('the arguments of %s', release => {
  test('are recorded for each case', () => {
    for (const [title, { writes }] of casesOf(release))
      expect(draftsOf(release, title), title).toHaveLength(writes.length)
  })

  test.each(Object.entries(upgrades))(
    'show and store what they do in the last release, with %s',
    async (_, upgrade) => {
      for (const title of newTitlesOf(release)) {
        const drafts = draftsOf(release, title)
        const outcomeIn = (build: Build) => outcomeOf(build, cases[title] ?? { writes: [] }, drafts, upgrade)
        const outcome = await outcomeIn(thisBuild)
        expect(outcome, title).toEqual(await outcomeIn(released))
        expect(outcome.args, title).toHaveLength(drafts.length)
        if (upgrade === undefined)
          expect(
            outcome.ends.some(end => end !== 'committed'),
            title,
          ).toBe(isRefused(release, title))
      }
    },
  )

  test('pass convertDocument unless they change a stored document, and keep their arguments', async () => {
    for (const title of newTitlesOf(release)) {
      const [one, drafts] = [cases[title] ?? { writes: [] }, draftsOf(release, title)]
      const { args, ends, documents } = await outcomeOf(thisBuild, one, drafts, byFunction)
      const passing = drafts.filter(passesFunction)
      expect(
        drafts.filter((_, at) => ends[at] === 'committed'),
        title,
      ).toEqual(passing)
      expect(args, title).toEqual(drafts.map(({ mutator, bytes }) => textOf(argsOf(mutator, bytes))))
      const byStep = await outcomeOf(thisBuild, one, passing, upgrades['a rename by a step'])
      expect(documents, title).toBe(byStep.documents)
    }
  })
})

test('the cases have each field and note, from the release that first wrote it', () => {
  const all = goldenArguments()
  const met = new Set<string>()
  const news = [...new Set(all.map(one => one.release))].map(release => {
    const parts = all.filter(one => one.release === release).flatMap(partsOf)
    return [
      release,
      parts
        .filter(part => !met.has(part) && met.add(part))
        .sort()
        .join(' '),
    ]
  })
  expect(Object.fromEntries(news)).toMatchObject({
    '0.3': 'change document id version',
    '0.4': 'base made names names.isBlind',
    '0.5': 'creators input operators schemaVersion',
    '0.6':
      'claim claim.at claim.checksum claim.count claim.creator claim.previewed names.defaulted names.filled names.left names.previewed names.refused names.variants refused undecided',
    '0.7': 'claim.marks orInsert parsing parsing.entered parsing.ignored parsing.outputs',
  })
})
