/** Machines of a release, for the law of the order of writes. */
import type { OtherBuild } from '../cluster/order-run.ts'
import { Device, releasedBuild } from './mixed-builds.ts'

export async function machinesOf(release: string): Promise<OtherBuild> {
  const build = await releasedBuild(release)
  return (cluster, name, join) => {
    const device = new Device(cluster, name, join)
    return {
      name,
      start: () => device.start(build),
      crash: () => device.crash(),
      get db() {
        return device.db
      },
    }
  }
}
