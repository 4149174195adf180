/** The last release, for the apps of the laws. */
import { lastRelease } from '../../released/fixture.ts'
import { type Build, releasedBuild } from '../releases/mixed-builds.ts'
import { preload } from './site.ts'

export const loadReleased = (): Promise<Build> => releasedBuild(lastRelease, preload)
