/** The examples in the manual of each release, from 0.7 on, work with the build in dist/. */
import { describe } from 'vitest'
import { readFixture, releasesWith } from '../released/fixture.ts'
import { testManual } from './manual-suite.ts'

describe.each(releasesWith('manual'))('the manual of release %s', release => {
  testManual(readFixture(release, 'manual'))
})
