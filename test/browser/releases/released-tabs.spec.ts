/** The shared tabs that each release has stored, and tabs of the last one beside this build. */
import { releasesWith } from '../../released/fixture.ts'
import { testMixedTabs, testStoredTabs } from './tabs-suite.ts'

const releases = releasesWith('opfs-tabs')

for (const release of releases) testStoredTabs(release)
testMixedTabs(releases.at(-1)!)
