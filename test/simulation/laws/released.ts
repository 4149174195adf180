/** The last release, for the apps of the laws. */
import { lastRelease } from '../../released/fixture.ts'
import { type Build, releasedBuild } from '../releases/mixed-builds.ts'
import { preload } from './site.ts'

interface Declared {
  readonly migrations?: Readonly<Record<2, readonly { readonly kind: string; readonly convert?: unknown }[]>>
}

/** That release lacks `convertDocument`, and takes the same function as an option. */
function withMigrate(build: Build): Build {
  const collectionLayer: Build['collectionLayer'] = (collections, ...rest) => {
    const { migrations, ...things } = collections['things'] as unknown as Declared
    const migrate = migrations?.[2].find(({ kind }) => kind === 'convertDocument')?.convert
    const declared = migrate ? { things: { ...things, version: 2, migrate } } : collections
    return build.collectionLayer(declared as typeof collections, ...rest)
  }
  return { ...build, collectionLayer }
}

export const loadReleased = async (): Promise<Build> =>
  withMigrate(await releasedBuild(lastRelease, build => preload(withMigrate(build))))
