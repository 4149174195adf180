/** Tabs of the releases before the last one, beside this build. The gate has no time for them. */
import { releasesWith } from '../../released/fixture.ts'
import { testMixedTabs } from './tabs-suite.ts'

for (const release of releasesWith('opfs-tabs').slice(0, -1)) testMixedTabs(release)
