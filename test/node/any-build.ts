/** The functions of `harmonydb` and `harmonydb/host`, of this build or of a release. */
import * as node from '../../platform/node/entry.ts'
import * as hosting from '../../platform/node/hosting/entry.ts'
import { buildOf, hostBuildOf } from '../released/builds.ts'

export const thisBuild = 'this build'

export const current = { ...node, ...hosting }

export const load = async (name: string): Promise<typeof current> =>
  name === thisBuild ? current : ({ ...(await buildOf(name)), ...(await hostBuildOf(name)) } as typeof current)
