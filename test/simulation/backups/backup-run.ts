/**
 * One host saves rooms to a bucket that fails, and is killed. Then each room is restored to some
 * moments, once with a spoilt object. In the end all disks are lost, and a whole restore is killed.
 */
import { SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import { isHarmonyError, messageOf } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { HostMachine } from '../../../tools/runs/hosts/machine.ts'
import { latest, Steps } from './backup-world.ts'

const names = ['ash', 'birch', 'cedar']
const spoilings = ['remove', 'swap', 'cut', 'foreign'] as const

/** Returns the violations. */
export async function runBackup(seed: number): Promise<string[]> {
  const cluster = new SimulatedCluster(seed)
  const random = seededRandom(`backup ${seed}`)
  const bucket = new SimulatedBucket(cluster, seed)
  const violations: string[] = []
  const options = { sleepAfterMs: random.between(200, 3000), limits: { awakeMax: random.between(2, 4) } }
  let machine = new HostMachine(cluster, 'first', options)
  const start = (atMs?: number) => {
    const restore = atMs === undefined ? undefined : { atMs, isPartial: false }
    return machine.start({ backup: bucket.settingsFor(machine.process, { restore }) })
  }
  const wall = (): number => machine.process.time.wall()
  await cluster.run(start())
  const rooms = names.map((name, i) => ({ name, steps: new Steps(wall, i === 0 ? 20_000 : 20) }))
  const ids: string[] = []
  for (const { name } of rooms) ids.push((await cluster.run(machine.host.rooms.create(name))).id)
  const firstMs = Math.ceil(wall())

  for (let round = 0; round < 40; round++) {
    if (random.chance(0.2)) bucket.state = (['up', 'down', 'shaky', 'shaky', 'hanging'] as const)[random.below(5)]!
    const writing = rooms
      .filter(() => random.chance(0.7))
      .map(({ name, steps }) => machine.host.use(name, db => steps.take(db)))
      .map(step =>
        step.catch(error => {
          if (!messageOf(error).includes('rooms are in use')) violations.push(`a write has failed: ${error}`)
        }),
      )
    if (random.chance(0.1)) {
      await cluster.advance(random.below(20))
      machine.crash()
      await cluster.run(start())
    } else await cluster.run(Promise.all(writing), 2500)
    await cluster.advance(random.chance(0.15) ? 4000 : random.below(900))
    if (!random.chance(0.05)) continue
    await cluster.run(machine.close(), 8000)
    await cluster.run(start())
  }
  const lastMs = Math.floor(wall())

  bucket.state = 'up'
  await cluster.advance(80_000)
  const { lagSeconds, unsentRooms } = machine.host.backups!.stats()
  if (lagSeconds > 0 || unsentRooms > 0) violations.push(`${unsentRooms} rooms are unsent in the end`)
  if (bucket.changed.length > 0) violations.push(`an object has changed: ${bucket.changed[0]}`)

  let copies = 0
  const check = async ({ name, steps }: (typeof rooms)[number], atMs: number): Promise<void> => {
    const as = `copy-${copies++}`
    await cluster.run(machine.host.rooms.restore(name, { as, at: atMs === latest ? undefined : atMs }))
    const fault = await cluster.run(machine.host.use(as, db => steps.faultOf(db, atMs)))
    if (fault !== undefined) violations.push(`${name} at ${atMs} has ${fault}`)
  }
  for (const room of rooms) for (const atMs of [latest, random.between(firstMs, lastMs)]) await check(room, atMs)

  // The second room has no base, so a restore needs all of its changes.
  const objects = bucket.namesOf(ids[1]!, '.changes')
  const [spoilt, other] = [objects[objects.length >> 1]!, objects.at(-1)!]
  const sound = bucket.objects.get(spoilt)!
  const how = spoilings[seed % spoilings.length]!
  const instead = { swap: other, foreign: bucket.namesOf(ids[2]!, '.changes')[0]! }
  if (how === 'remove' && spoilt !== other) bucket.objects.delete(spoilt)
  else bucket.objects.set(spoilt, how in instead ? bucket.objects.get(instead[how as 'swap'])! : sound.slice(0, -1))
  await check(rooms[1]!, latest).catch(async error => {
    const moment = /last moment that can be restored is ([^,]+Z)/.exec(messageOf(error))?.[1]
    if (!isHarmonyError(error, 'CORRUPT')) throw error
    if (moment !== undefined) await check(rooms[1]!, new Date(moment).getTime())
    else if (spoilt !== objects[0]) violations.push(`a gap without a moment: ${error}`)
  })
  bucket.objects.set(spoilt, sound)

  machine.crash()
  machine = new HostMachine(cluster, 'second', options)
  const atMs = random.between(firstMs, lastMs)
  let isDone = false
  for (let attempt = 0; attempt < 3 && !isDone; attempt++) {
    start(atMs).then(
      () => {
        isDone = true
      },
      error => violations.push(`the restore has failed: ${error}`),
    )
    await cluster.advance(random.below(700))
    machine.crash()
  }
  await cluster.run(start(atMs))
  // All rooms wake for their first base, and may take all places.
  await cluster.advance(500)
  const found = await cluster.run(machine.host.rooms.list())
  if (found.map(({ id }) => id).join() !== ids.join()) violations.push(`restored: ${found.map(({ name }) => name)}`)
  for (const { name, steps } of rooms) {
    const fault = await cluster.run(machine.host.use(name, db => steps.faultOf(db, atMs)))
    if (fault !== undefined) violations.push(`after the whole restore, ${name} has ${fault}`)
  }
  await cluster.run(machine.close())
  return violations
}
