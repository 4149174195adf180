/**
 * Lets a released build write what the application of `shop.ts` stores in Node:
 *
 *   laptop, phone                a room by link. The phone has waiting drafts
 *   host                         a host that was closed
 *   ada, encrypted-bob, guest    its users, with waiting drafts
 *   forked                       a copy of that host from before the last commits that its members
 *                                have, which has since used their versions in another epoch
 */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type { Build } from './app.ts'
import { Site, storedPorts } from './board-site.ts'
import type { HostBuild } from './builds.ts'
import { type Files, filesIn } from './fixture.ts'
import { users } from './make-board.ts'
import { goShopping, openScreen, type Rows, type Shop, shop, shopRules } from './shop.ts'

export interface StoredShop {
  readonly files: Files
  /** What each device with waiting drafts has shown last. */
  readonly screens: Readonly<Record<string, Rows>>
  readonly endedMs: number
}

export async function makeShop(build: Build & HostBuild, folder: string): Promise<StoredShop> {
  const site = new Site(folder)
  const phone = await makeLinked(build, site).finally(() => site.close())
  const screens = await makeHosted(build, site).finally(() => site.close())
  return { files: filesIn(folder), screens: { phone, ...screens }, endedMs: Date.now() }
}

async function makeLinked(build: Build, site: Site): Promise<Rows> {
  const via = site.signal(await site.listen(storedPorts.node))
  const laptop = await site.peer<Shop>(build, 'laptop', shop)
  const phone = await site.peer<Shop>(build, 'phone', shop)
  await phone.cluster.join(await laptop.cluster.share({ via }), { role: 'learner' })
  const screen = await openScreen(phone, 'phone')
  await laptop.close()
  return goShopping(phone, 'phone', screen)
}

async function makeHosted(build: Build & HostBuild, site: Site): Promise<Record<string, Rows>> {
  const listener = await site.listen(storedPorts.node)
  const options = { rules: shopRules }
  const first = await site.host(build, 'host', options)
  await first.rooms.create('home')
  await first.close()
  cpSync(join(site.folder, 'host'), join(site.folder, 'forked'), { recursive: true })
  const forked = await site.host(build, 'forked', options)
  for (let count = 0; count < 30; count++) await forked.use('home', db => db.put('history', 'forked'))
  await forked.close()

  const host = await site.host(build, 'host', options, listener)
  await host.use('home', db => db.put('history', 'first'))
  const devices = []
  for (const name of users) {
    const db = await site.user<Shop>(build, name, listener, shop)
    devices.push({ name, db, screen: await openScreen(db, name) })
  }
  await host.close()
  const screens: Record<string, Rows> = {}
  for (const { name, db, screen } of devices) screens[name] = await goShopping(db, name, screen)
  return screens
}
