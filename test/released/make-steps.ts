/**
 * Lets a released build leave waiting drafts of `market.ts`, among them upserts. Each device has
 * made some with version 1 of the app, and more after it has got version 2 offline:
 *
 *   witness, phone             a room, and its device
 *   host, ada, encrypted-bob   a host with strict rules, and two members
 *   guest, later-guest         a guest cannot open offline, so each has the drafts of one version
 *
 * The host has run with version 2. The documents of all others have version 1.
 */
import type { Operators } from './album.ts'
import type { AlbumSite } from './album-site.ts'
import { untilWitnessIs } from './board-site.ts'
import { users } from './make-board.ts'
import { type Market, marketOf, marketRules } from './market.ts'

export interface StoredSteps {
  readonly link: string
}

const firstItems = [
  { id: 'chair', title: 'Chair', price: 20 },
  { id: 'lamp', title: 'Lamp', price: 12.5, remark: 'dusty' },
]

export async function makeSteps(site: AlbumSite): Promise<StoredSteps> {
  const [first, second] = [marketOf(site.build, 1), marketOf(site.build, 2)]
  const toWitness = await site.startWitness()
  const phone = await site.openPeer<Market<1>>('phone', first)
  await phone.collections.items.insertMany(firstItems)
  const link = await phone.cluster.share({ via: `ws://${toWitness.address}/signal`, witness: true })
  await untilWitnessIs(phone, 'ok')
  await phone.close()
  toWitness.hold()
  await editWithFirst(await site.openPeer<Market<1>>('phone', first), site.build)
  await editWithSecond(await site.openPeer<Market<2>>('phone', second), site.build)
  await site.close()

  const toHost = await site.startHost(marketRules(site.build, 1))
  const devices = await Promise.all(users.map(name => site.openUser<Market<1>>(name, first)))
  await devices[0]!.collections.items.insertMany(firstItems)
  for (const db of devices) await db.collections.items.get('lamp', { consistency: 'linearizable' })
  toHost.hold()
  for (const db of devices) await editWithFirst(db, site.build)
  for (const name of users.filter(name => name !== 'guest'))
    await editWithSecond(await site.openUser<Market<2>>(name, second), site.build)
  await site.close()

  const toNewerHost = await site.startHost(marketRules(site.build, 2))
  const guest = await site.openUser<Market<2>>('later-guest', second)
  await guest.collections.items.find({ index: 'price' })
  toNewerHost.hold()
  await editWithSecond(guest, site.build)
  return { link }
}

async function editWithFirst(db: Market<1>, { increment }: Operators): Promise<void> {
  db.draft.items.update('lamp', { title: ' Desk lamp ', price: 14, remark: 'clean' })
  db.draft.items.upsert('rug', { title: 'Rug', price: 7.5, views: increment(1) })
  db.draft.items.upsert('vase', { title: 'Vase', views: increment(2) })
  db.mutate.sell('chair')
  await db.mutate.setPrice(['chair', 25]).kept
  await db.close()
}

async function editWithSecond(db: Market<2>, { increment }: Operators): Promise<void> {
  db.draft.items.upsert('lamp', { name: 'Desk lamp', place: ' Graz, Austria', price: increment(50) })
  db.draft.items.insert({ id: 'table', name: 'Table', remark: 'heavy' })
  db.draft.items.upsert('closed', { name: 'Closed' })
  await db.mutate.setPrice(['table', 9900]).kept
  await db.close()
}
