/** The examples in the manual of each release, from 0.7 on, work with the build in dist/. */
import { describe } from 'vitest'
import { type Manual, readManual } from '../manual/markdown.ts'
import { readFixture, releasesWith } from '../released/fixture.ts'
import { testManual } from './manual-suite.ts'

const releases = releasesWith('manual')
const manuals = [...releases.map(release => readFixture<Manual>(release, 'manual')), readManual()]

describe.each(releases)('the manual of release %s', release => {
  const [manual, ...later] = manuals.slice(releases.indexOf(release))
  testManual(manual!, later)
})
