/**
 * The scenes in which a room could get a second history, and the mishaps that come between. A scene
 * begins with all devices in one room, and `reunite` brings them back there.
 */
import type { SeededRandom } from '../../../../src/base/random.ts'
import type { Context } from '../context.ts'
import { anyMomentMs, cancelledAt } from '../impatience.ts'
import type { SeatMishap, SeatScene } from '../plan.ts'
import { noticeMs, type Office } from './office.ts'
import type { Seller } from './seller.ts'

export interface Scene {
  readonly context: Context
  readonly office: Office
  /** As `LifeEvent.target`. */
  readonly target: number
  readonly forMs: number
  readonly random: SeededRandom
}

/** Long enough for the devices to notice each other, and for customers to come afterwards. */
const encounterMs = noticeMs + 4000

/** Resolves with the function that brings the device back. An offline device goes on selling. */
async function sendAway({ context, random }: Scene, seller: Seller): Promise<() => void> {
  const way = random.pick(['offline', 'killed', 'closed'] as const)
  if (way === 'offline') return seller.goOffline()
  context.tell(`${seller.name} is ${way}`)
  await (way === 'killed' ? seller.kill() : seller.close())
  return () => void seller.start()
}

async function sendAllAway(scene: Scene, sellers: readonly Seller[]): Promise<(() => void)[]> {
  const returns = []
  for (const seller of scene.random.shuffle([...sellers])) returns.push(await sendAway(scene, seller))
  return returns
}

/** A customer comes at once, and others follow. */
async function inSituation<T>(scene: Scene, seller: Seller, situation: string, work: Promise<T>): Promise<T> {
  seller.situation = situation
  scene.office.tempt(seller, scene.random)
  const result = await work
  seller.situation = undefined
  return result
}

/** Resolves with whether the device has recovered. It does not if its room can commit. */
async function recover({ context, office }: Scene, seller: Seller): Promise<boolean> {
  const mayRecover = () => seller.status?.health === 'no-quorum' && seller.status.merge === undefined
  const giveUpMs = context.nowMs + 10_000
  while (await context.until(mayRecover, giveUpMs - context.nowMs)) {
    seller.isBusy = true
    seller.endStay()
    const [parent, inherited] = [seller.side, (await seller.look()) ? seller.shown : undefined]
    context.tell(`${seller.name} recovers`)
    const former = seller.status?.clusterId
    const call = seller.db!.cluster.recover({ confirmDataLoss: true })
    const result = await context.within(30_000, call).catch(error => seller.fail('the recovery', error))
    if (result !== undefined) {
      // A tab gets the status after the answer.
      await context.until(() => seller.status?.clusterId !== former, 1000)
      office.noteSide(seller, parent, inherited)
      seller.hasConflict = false
    }
    seller.isBusy = false
    if (result !== undefined) return true
    if (context.nowMs > giveUpMs) break
    await context.sleep(2000)
  }
  return false
}

/** The devices that cannot commit without the others. */
const followersOf = ({ office, random }: Scene): Seller[] =>
  random.shuffle(office.sellers.filter(({ status }) => status?.role !== 'leader'))

async function returnInTurn({ context, random }: Scene, returns: readonly (() => void)[]): Promise<void> {
  for (const comeBack of returns) {
    comeBack()
    await context.sleep(random.pick([0, 1000, encounterMs]))
  }
  await context.sleep(encounterMs)
}

async function recoverSideBySide(scene: Scene): Promise<void> {
  const { context, office, random, forMs } = scene
  if (office.sellers.length < 3) void office.add().start()
  await context.until(() => office.isUnited, 20_000)
  const survivors = followersOf(scene).slice(0, 2)
  const returns = office.sellers.map(one => one.goOffline())
  await Promise.all(survivors.map(one => recover(scene, one)))
  await context.sleep(forMs / 2)
  await returnInTurn(scene, random.shuffle(returns))
}

export const scenes: Record<SeatScene, (scene: Scene) => Promise<void>> = {
  async 'late-device'(scene) {
    const { context, office, random, forMs } = scene
    const returns = await sendAllAway(scene, office.sellers)
    const late = office.add()
    late.isByName = true
    // A witness would admit the device.
    if (office.witness !== undefined || random.chance(0.2)) returns.push(late.goOffline())
    // With `merge` at each start, members would go over to a second room one by one.
    const variant = late.options.onConflict === undefined ? scene.target % 4 : 0
    const asked = ([{}, {}, { onConflict: 'merge' }, { bootstrap: true }] as const)[variant]!
    late.options = { ...late.options, ...asked }
    const creates = 'bootstrap' in asked
    late.isBusy = creates
    const wait = async (): Promise<void> => {
      // A database that is opened with `cluster` waits for its room, even with `merge`.
      void late.start('onConflict' in asked && !context.traits.includes('offline sales') ? 'call' : undefined)
      if (creates && (await context.until(() => late.isWell, 15_000))) office.noteSide(late)
      await context.sleep(4000 + forMs)
    }
    const isPlain = Object.keys(late.options).length === 0
    await (isPlain ? inSituation(scene, late, 'on a late device, while all members are away', wait()) : wait())
    if (creates) office.noteSide(late)
    late.options = { onConflict: late.options.onConflict }
    late.isBusy = false
    for (const comeBack of random.shuffle(returns)) comeBack()
    await context.sleep(3000)
  },

  async 'failed-join'(scene) {
    const { context, office, random, forMs } = scene
    const seller = office.add()
    seller.options = {}
    seller.isBusy = true
    await seller.start('none')
    if (scene.target % 3 === 1) {
      context.tell(`${seller.name} has data of its own`)
      await seller.db!.put('show', 'Carmen')
      await seller.close()
      seller.isBusy = false
      void seller.start('option')
      return inSituation(scene, seller, 'on a device with older data of its own', context.sleep(4000 + forMs))
    }
    const cause = random.pick(['members away', 'offline', 'impatience'] as const)
    const members = office.sellers.filter(one => one !== seller)
    const returns =
      cause === 'members away' ? await sendAllAway(scene, members) : cause === 'offline' ? [seller.goOffline()] : []
    const waitMs = cause === 'impatience' ? random.between(1, 60) : anyMomentMs(random)
    const limits = random.chance(0.5) ? { timeoutMs: waitMs } : cancelledAt(context.sleep(waitMs))
    if (!(await inSituation(scene, seller, 'during a first join', seller.join(limits)))) {
      await inSituation(scene, seller, 'after a failed join', context.sleep(2000))
      if (seller.browser !== undefined) {
        context.tell(`the worker of ${seller.name} crashes`)
        seller.browser.crashWorker()
        await inSituation(scene, seller, 'after a failed join, with a new holder', context.sleep(3000))
      }
    }
    seller.isBusy = false
    await inSituation(scene, seller, 'after a failed join', context.sleep(forMs / 2))
    for (const comeBack of returns) comeBack()
  },

  async recovery(scene) {
    const { context, office, random, forMs } = scene
    const survivor = followersOf(scene)[0]!
    const others = office.sellers.filter(one => one !== survivor)
    // If the survivor is the one that is cut off, the others go on selling.
    const returns = random.chance(0.5) ? [survivor.goOffline()] : []
    if (returns.length === 0 || random.chance(0.3)) returns.push(...(await sendAllAway(scene, others)))
    await recover(scene, survivor)
    await context.sleep(forMs)
    await returnInTurn(scene, random.shuffle(returns))
  },

  async 'two-recoveries'(scene) {
    const { context, office, forMs } = scene
    if (scene.target % 2 === 1) return recoverSideBySide(scene)
    const first = followersOf(scene)[0]!
    const returns = office.sellers.filter(one => one !== first).map(one => one.goOffline())
    await recover(scene, first)
    await context.sleep(forMs / 2)
    const second = office.add()
    void second.start()
    await context.until(() => second.isWell && second.side === first.side, 20_000)
    const firstReturns = first.goOffline()
    await recover(scene, second)
    await context.sleep(forMs / 2)
    // The oldest side meets the newest one, without the one that relates them.
    for (const comeBack of returns) comeBack()
    await context.sleep(encounterMs)
    await returnInTurn(scene, [firstReturns])
  },

  async 'witness-restored'(scene) {
    const { context, office, random, forMs } = scene
    const { witness, sellers, history } = office
    if (witness === undefined) return
    context.tell('the directory of the witness is copied')
    const [fromMs, { disk }] = [context.nowMs, witness.machine.process]
    const copy = context.cluster.world.process(`witness backup ${fromMs}`).disk
    copy.copyFrom(disk)
    // This member misses the sales, like a newcomer.
    const stale = random.chance(0.3) ? await sendAllAway(scene, sellers.slice(0, 1)) : []
    // Some lost seats have to remain free until the devices have noticed the restore.
    office.rush(sellers.at(-1)!)
    await context.until(
      () => history.purchases.some(({ madeMs, confirmedMs }) => madeMs >= fromMs && confirmedMs),
      10_000,
    )
    await context.sleep(1000 + forMs / 4)
    const absent = scene.target % 2 === 1 ? await sendAllAway(scene, sellers.slice(stale.length)) : []
    await witness.restart('is put back', 'kept', async () => {
      for (const seller of sellers) seller.endStay()
      history.restores.push({ fromMs, atMs: context.nowMs })
      disk.wipe()
      disk.copyFrom(copy)
      await context.sleep(random.below(3000))
    })
    await context.sleep(random.pick([0, noticeMs + 2000, noticeMs + 2000]))
    for (const comeBack of stale) comeBack()
    void office.add().start()
    await context.sleep(absent.length > 0 ? 3000 : 0)
    await returnInTurn(scene, absent)
    const lost = sellers.find(({ status }) => status?.witness === 'lost')
    if (lost !== undefined && random.chance(0.3)) await recover(scene, lost)
  },
}

export const mishaps: Record<SeatMishap, (scene: Scene, seller: Seller) => unknown> = {
  restart({ context }, seller) {
    if (!seller.isOn || seller.isBusy) return
    context.tell(`${seller.name} restarts`)
    seller.kill()
    void seller.start()
  },
  async outage({ context, forMs }, seller) {
    const comeBack = seller.goOffline()
    await context.sleep(forMs)
    comeBack()
  },
  'new-holder'({ context }, seller) {
    if (seller.browser === undefined || seller.isBusy) return
    context.tell(`the worker of ${seller.name} crashes`)
    seller.endStay()
    seller.browser.crashWorker()
  },
}

/**
 * The users of the devices that are outside the room join it, as the manual says. Resolves with
 * whether all are in one room again.
 */
export async function reunite({ context, office, random }: Scene): Promise<boolean> {
  const { sellers } = office
  const decision = random.pick(['merge', 'discard-local'] as const)
  const isOutside = (seller: Seller): boolean => {
    // Of two rooms that both work, the one of the first devices stays.
    const room = sellers.find(({ isWell }) => isWell)
    return !seller.isWell || seller.status!.clusterId !== room!.status!.clusterId
  }
  const bringBack = async (seller: Seller): Promise<void> => {
    // After a failed join, it is enough to join again.
    if (seller.hasConflict || seller.isWell || seller.status?.witness === 'lost')
      seller.options = { onConflict: decision }
    seller.endStay()
    if (!seller.isOn) return seller.start()
    await Promise.race([seller.join({ timeoutMs: 15_000 }), context.sleep(16_000)])
  }
  for (let round = 0; round < 8 && !(await context.until(() => office.isUnited, 2000)); round++)
    await Promise.all(sellers.filter(isOutside).map(bringBack))
  if (!(await context.until(() => office.isUnited, 30_000))) return false
  for (const seller of sellers) {
    seller.options = seller.usualOptions
    seller.hasConflict = false
  }
  return true
}
