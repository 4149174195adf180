/** A user moves the room to a new link, and brings that link to the other devices. */
import { decodeLink } from '../../../../src/kv/encoding/link.ts'
import { during } from '../course.ts'
import { type Events, occupy, type Scene } from './scene.ts'

/** Undefined: the user has to try again. A move that a crash has interrupted ends by itself. */
async function tryMove({ context, device, random }: Scene, old: string): Promise<string | undefined> {
  const cluster = device.db?.cluster
  const room = cluster?.status().room
  if (cluster === undefined || room === undefined) return undefined
  const moving = (room === decodeLink(old).room ? cluster.move() : cluster.share()).catch(
    context.failure('call', 'the move'),
  )
  if (random.chance(0.6)) return context.within(60_000, moving).catch(context.failure('call', 'the move'))
  await context.sleep(random.unit() * random.pick([20, 100, 800]))
  context.tell(`  ${device.name} is killed during the move`)
  device.kill()
  return undefined
}

async function follow(scene: Scene, link: string): Promise<void> {
  const { context, device, random, forMs } = scene
  await context.sleep(random.below(forMs))
  await occupy(scene, 'opens the new link', async () => {
    if (device.isApart) return
    device.moveTo({ type: 'link', link })
    const { db } = device
    if (db === undefined || random.chance(0.5)) return device.kill()
    await during(device, 'rejoins', () =>
      context.within(random.pick([50, 500, 40_000]), db.cluster.join(link)).catch(error => {
        context.failure('call', `the join of ${device.name}`)(error)
        device.kill()
      }),
    )
  })
}

export const linkEvents = {
  async 'new-link'(scene) {
    const { context, device, devices, witness } = scene
    const old = context.link!
    if (device.isApart || context.isMoving) return
    context.isMoving = true
    if (witness !== undefined) witness.votesSinceMs = Number.POSITIVE_INFINITY
    while (context.link === old) {
      await occupy(scene, 'moves the room', async () => {
        context.link = (await tryMove(scene, old)) ?? old
        // Some apps go on passing the old link.
        if (scene.random.chance(0.7)) device.moveTo({ type: 'link', link: context.link })
      })
      if (context.link === old) await context.sleep(2000)
    }
    await Promise.all(devices.map(other => follow({ ...scene, device: other }, context.link!)))
    context.isMoving = false
  },
} satisfies Events
