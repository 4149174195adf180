/**
 * The examples in the manual of the last release work with the build in dist/, except those that
 * use what the changelog declares as broken (`scripts/release/breaks.ts`).
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe } from 'vitest'
import { declaredBreaks } from '../../scripts/release/breaks.ts'
import { type Manual, readManual, root } from '../manual/markdown.ts'
import { lastRelease, readFixture } from '../released/fixture.ts'
import { testManual } from './manual-suite.ts'

const breaks = declaredBreaks(readFileSync(join(root, 'CHANGELOG.md'), 'utf8'))

describe(`the manual of release ${lastRelease}`, () => {
  testManual(readFixture<Manual>(lastRelease, 'manual'), { later: readManual(), isExcused: breaks.areIn })
})
