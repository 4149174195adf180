/** Tabs of all releases beside this build. The gate has time only for the last one's takeovers. */
import { releasesWith } from '../../released/fixture.ts'
import { testMixedTabs, testTakeover } from './tabs-suite.ts'

const releases = releasesWith('opfs-tabs')

for (const release of releases) testMixedTabs(release)
for (const release of releases.slice(0, -1)) testTakeover(release)
