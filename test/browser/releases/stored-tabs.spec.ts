/** The shared tabs that each release has stored, and tabs of the last one beside this build. */
import { releasesWith } from '../../released/fixture.ts'
import { testStoredTabs, testTakeover } from './tabs-suite.ts'

const releases = releasesWith('opfs-tabs')

for (const release of releases) testStoredTabs(release)
testTakeover(releases.at(-1)!)
