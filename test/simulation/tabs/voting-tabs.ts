/** Separate tabs of any build in one room, each with a vote. */
import { simulate } from '../../../platform/simulation/cluster.ts'
import type { AdoptionMode } from '../../../src/engine/cluster/adoption/other-slots.ts'
import { room } from '../../released/app.ts'
import type { Build } from '../releases/mixed-builds.ts'

interface Options {
  readonly seed?: number
  readonly count?: number
  readonly isOneProfile?: boolean
  readonly adoption?: AdoptionMode
}

const outcome = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    ({ code }) => code,
  )

export async function votingTabs(build: Build, options: Options = {}) {
  const { seed = 1, count = 3, isOneProfile = true, adoption = 'voters' } = options
  const cluster = simulate(`voting tabs ${seed}`)
  async function open(name: string) {
    const process = cluster.world.process(name, { kind: 'tab', profile: isOneProfile ? 'browser' : name })
    await new Promise(resolve => process.claimDirectory(() => resolve(undefined)))
    const { platform, directory, slots, rendezvous } = process
    const core = await build.openLocalCore({
      ...{ platform, directory, slots: slots!, adoption, storageKind: 'simulation', cacheBytes: 1024 * 1024 },
      rendezvous: () => [rendezvous],
    })
    const db = build.createDatabase(core)
    await db.cluster.join(room)
    await db.put('k', 0)
    return { name, process, db }
  }
  const tabs: Awaited<ReturnType<typeof open>>[] = []
  for (let n = 0; n < count; n++) tabs.push(await cluster.run(open(`tab ${n}`)))
  while (tabs.some(({ db }) => db.cluster.members().some(({ role }) => role !== 'voter'))) await cluster.advance(1000)
  await cluster.advance(1000)
  return { cluster, tabs, outcome }
}
