/** Events of a device: its pages end or freeze, and its storage fails or is replaced. */
import { dayMs } from '../../hosts/bucket.ts'
import { placeOrder } from '../app.ts'
import { Device } from '../device.ts'
import { deviceNames } from '../plan.ts'
import { type } from './app.ts'
import { disturb, lose } from './grants.ts'
import { type Events, ifFree, occupy, type Scene, seconds } from './scene.ts'

const stop = (scene: Scene, text: string, how: () => unknown) =>
  ifFree(scene, `${text}, and is off for ${seconds(scene.forMs)}`, async () => {
    await how()
    await scene.context.sleep(scene.forMs)
  })

/**
 * A room of peers bears the loss of one store. More would need a majority that it may not have.
 * While a witness votes, it bears any number.
 */
export const mayLoseStore = ({ context, device, witness }: Scene, fromMs = context.nowMs): boolean =>
  (witness === undefined || witness.votesSinceMs <= fromMs) &&
  device.state === 'free' &&
  !device.isApart &&
  device.onConflict === undefined &&
  (context.plan.setup !== 'link' || context.history.losses.length === 0)

/** The user of a device that is apart types for a while, and then brings its data into the room. */
export async function typeAndMerge(scene: Scene): Promise<void> {
  const { context, device, placeOf, forMs } = scene
  await context.sleep(500)
  await type(scene)
  await context.sleep(forMs)
  await occupy(scene, 'enters the room with a merge', async () => {
    // As the manual asks: an orderly close commits the drafts of a database that is alone.
    device.release = context.newest
    device.kill()
    const page = device.open()
    await context.until(() => page.db !== undefined, 10_000)
    await device.close()
    device.moveTo(placeOf(device.name))
    device.onConflict = 'merge'
  })
}

export const deviceEvents = {
  reload: scene => ifFree(scene, 'reloads', () => scene.device.kill()),
  close: scene => stop(scene, 'closes the app', () => scene.device.close()),
  kill: scene => stop(scene, 'is killed', () => scene.device.kill()),
  'power-failure': scene =>
    stop(scene, 'loses power', () => {
      const { context, device } = scene
      device.kill(device.pages, 'lost')
      if (device.place.type === 'link') context.history.powerFailures.push({ device: device.name, atMs: context.nowMs })
    }),
  freeze(scene) {
    const isWarned = scene.random.chance(0.6)
    const text = `is frozen for ${seconds(scene.forMs)}${isWarned ? '' : ' without a warning'}`
    return ifFree(scene, text, () => disturb(scene, 'frozen page', () => scene.device.freeze(scene.forMs, isWarned)))
  },
  async 'second-tab'(scene) {
    const { context, device, random, forMs } = scene
    if (!device.hasTabs || device.pages.length > 2 || device.state !== 'free') return
    context.tell(`${device.name} opens another tab`)
    device.release = context.published
    device.open()
    await context.sleep(forMs)
    await ifFree(scene, 'closes a tab', () => device.kill([random.pick(device.pages)]))
  },
  eviction(scene) {
    const { context, device, devices } = scene
    if (!mayLoseStore(scene)) return
    // One copy of the room has to remain.
    const losesWitness = context.plan.schedule.some(({ kind }) => ['witness-wiped', 'witness-put-back'].includes(kind))
    if (losesWitness && device === devices[0]) return
    // Without its vote, the room could never write again.
    const isSpare = devices.length === 2 && device.db?.cluster.status().role === 'learner'
    if (context.plan.setup === 'link' && !(isSpare && devices.some(one => one.db?.cluster.status().role === 'leader')))
      return
    const id = device.db?.cluster.status().self
    const hasLetGo = ({ db }: Device): boolean =>
      db?.cluster.status().role === 'leader' &&
      db.cluster.members().every(one => one.id !== id || (one.role === 'learner' && one.state !== 'connected'))
    return stop(scene, 'is evicted', async () => {
      device.kill()
      if (context.plan.setup === 'link') {
        // Until the link ends, a leader that closes hands its vote to this device.
        const staysSpare = await context.until(() => devices.some(hasLetGo), 10_000)
        if (!staysSpare || context.history.losses.length > 0) return context.tell('  its storage stays')
      }
      device.wipe()
      lose(scene, context.nowMs, device.name)
    })
  },
  async 'device-restored'(scene) {
    const { context, device, forMs } = scene
    if (!mayLoseStore(scene)) return
    context.tell(`${device.name} is backed up`)
    const [fromMs, putBack] = [context.nowMs, device.backUp()]
    await context.sleep(forMs)
    if (!mayLoseStore(scene, fromMs)) return
    await occupy(scene, `is restored from its backup of ${seconds(fromMs)}`, () => {
      device.kill()
      putBack()
      lose(scene, fromMs, device.name)
      // A peer may have been the only one with a commit.
      if (device.place.type !== 'host' && scene.witness === undefined) lose(scene, fromMs)
    })
  },
  'full-quota': scene =>
    ifFree(scene, `has no space for ${seconds(scene.forMs)}`, () =>
      disturb(scene, 'failing storage', async () => {
        for (const disk of scene.device.disks) disk.full = true
        await scene.context.sleep(scene.forMs)
        for (const disk of scene.device.disks) disk.full = false
        // A full peer looks for space at growing intervals.
        await scene.context.sleep(scene.forMs + 1000)
        if (scene.device.pages.some(({ state }) => state.type === 'failed')) scene.device.kill()
      }),
    ),
  'storage-error'(scene) {
    const { context, device, random, forMs } = scene
    const [disk, call] = [random.pick(device.disks), random.pick(['Read', 'Sync'] as const)]
    return ifFree(scene, `has a ${call.toLowerCase()} fail on the disk "${disk.name}", and reloads later`, () =>
      disturb(scene, 'failing storage', async () => {
        if (random.chance(0.6)) {
          device.kill()
          device.open()
          await context.sleep(random.unit() * random.pick([0, 3, 20]))
        }
        disk[`failNext${call}`]()
        context.history.storageErrors.push({ device: device.name, atMs: context.nowMs })
        await context.sleep(forMs / 4)
        disk.disarm()
        device.kill()
      }),
    )
  },
  async 'wrong-clock'({ context, device, devices, random, forMs }) {
    const aheadMs = random.pick([-40 * dayMs, -90_000, 90_000, 40 * dayMs])
    context.tell(`the clock of ${device.name} is off by ${seconds(aheadMs)}, for ${seconds(forMs)}`)
    device.setClock(aheadMs)
    // A slow clock endangers the device's own timer, and a fast one that of any other device.
    const buyer = aheadMs < 0 ? device : devices.find(other => other !== device)
    const page = buyer?.state === 'frozen' ? undefined : buyer?.pages.find(({ isApart }) => !isApart)
    if (context.traits.includes('timed orders')) page?.type(placeOrder)
    await context.sleep(forMs)
    device.setClock(0)
  },
  'new-device'(scene) {
    const name = deviceNames[scene.devices.length]
    if (name === undefined) return
    const device = new Device(scene.context, name, { type: 'apart' })
    scene.devices.push(device)
    device.open()
    return typeAndMerge({ ...scene, device })
  },
  recover(scene) {
    const { context, device, devices } = scene
    const { db } = device
    // During a move, its user knows what the device waits for.
    if (context.isMoving) return
    if (db?.cluster.status().health !== 'no-quorum' || devices.length > 2 || !mayLoseStore(scene)) return
    return occupy(scene, 'gives up waiting, and recovers', async () => {
      lose(scene, 0)
      await db.cluster.recover({ confirmDataLoss: true }).catch(context.failure('call', 'recover'))
    })
  },
} satisfies Events
