/** The functions of `harmonydb` and `harmonydb/host`, of this build or of a release from 0.3 on. */
import { open, startSignalingServer } from '../../platform/node/entry.ts'
import { createHost } from '../../platform/node/hosting/entry.ts'
import { buildOf, hostBuildOf } from '../released/builds.ts'

export const thisBuild = 'this build'

export const current = { open, createHost, startSignalingServer }

export const load = async (name: string): Promise<typeof current> =>
  name === thisBuild ? current : ({ ...(await buildOf(name)), ...(await hostBuildOf(name)) } as typeof current)
