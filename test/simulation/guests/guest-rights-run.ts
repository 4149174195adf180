/**
 * A member gives and takes a guest's right to a key, often in the commit that changes the key. The
 * value says whether the right exists in its version, so the guest must never see a closed one
 * (U13), however it reads, and although its rule is slow and its connections break.
 */
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Op } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from './guest-world.ts'

const note = ['board', 'note']

export async function runRights(seed: number): Promise<{ violations: string[]; seen: number }> {
  const cluster = simulate(`rights ${seed}`)
  const random = seededRandom(`rights ${seed}`)
  const { clock } = cluster.world.process('app').platform
  const pause = (msMax: number) => new Promise<void>(resolve => void clock.after(random.below(msMax), resolve))
  const [member, host] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
  const world = new GuestWorld(cluster, `${seed}`)
  const rules = defineRules({
    ...strict,
    version: 1,
    read: async (_who, read) => {
      const isOpen = await read.get('open')
      await pause(80)
      return isOpen === true ? [['board']] : []
    },
    guests: { limits: { requestsPerSecond: 1e6 } },
  })
  await cluster.run(world.serve(host, rules))
  const { db } = await cluster.run(world.guest())

  const violations: string[] = []
  const versions = ['0'.repeat(14)]
  let seen = 0
  let isOver = false
  const see = (how: string, value: unknown): void => {
    if (value === 'closed') violations.push(`${how} has shown a closed value`)
    if (value === 'open') seen++
  }
  const reads = {
    get: async () => see('get', await db.get(note, random.chance(0.5) ? {} : { consistency: 'local' })),
    async scan() {
      for await (const { value } of db.scan({ prefix: 'board' })) see('a scan', value)
    },
    async snapshot() {
      const snapshot = await db.snapshot()
      await pause(400)
      see('a snapshot', await snapshot.get(note).finally(() => snapshot.close()))
    },
    async watch() {
      for await (const { events } of db.watch({ prefix: 'board' }, { since: random.pick(versions) }))
        for (const event of events) see('a watch', event.type === 'put' && event.value)
    },
  }
  const readers = Object.values(reads).map(async read => {
    while (!isOver) {
      await read().catch(error => {
        if (!isHarmonyError(error)) throw error
      })
      await pause(60)
    }
  })
  db.live(['note'], state => state.get(note)).subscribe(value => see('a live result', value))

  let isOpen = false
  for (let step = 0; step < 40; step++) {
    const isChanged = random.chance(0.4)
    if (isChanged) isOpen = !isOpen
    const ops: Op[] = [{ type: 'put', key: note, value: isOpen ? 'open' : 'closed' }]
    if (isChanged) ops.push({ type: 'put', key: 'open', value: isOpen })
    versions.push((await cluster.run(member.db.batch(ops))).version)
    if (random.chance(0.05)) world.cut()
    await cluster.advance(random.chance(0.5) ? 0 : random.below(400))
  }
  isOver = true
  await cluster.run(db.close())
  await cluster.run(Promise.all(readers))
  return { violations, seen }
}
