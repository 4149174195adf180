/**
 * Lets two shared tabs of a released build fill a browser profile with the application of
 * `board.ts`:
 *
 *   own   a database that was shared by a link
 *   ada   a member's copy, with waiting drafts
 *
 * From 0.4 on, the member `cyd` and `guest` also have waiting drafts of `shop.ts`. From 0.10 on,
 * a second profile has a room of `openRoom`.
 */
import type { Page } from 'playwright-core'
import { fillBoard } from './board-content.ts'
import { Site, storedPorts, type WitnessBuild } from './board-site.ts'
import type { TabOptions } from './board-tab.ts'
import type { StoredProfile } from './browser-stores.ts'
import type { HostBuild } from './builds.ts'
import { type Files, filesIn } from './fixture.ts'
import { type Rows, shopRules } from './shop.ts'

export interface StoredTabs {
  readonly profile: StoredProfile
  /** Of the hosts. */
  readonly files: Files
  /** The link and the peer id of `own`. */
  readonly link: string
  readonly self: string
  /** What the users of the shop have seen last. */
  readonly screens?: Readonly<Record<string, Rows>>
}

const call = <T>(page: Page, module: string, name: string, ...args: unknown[]): Promise<T> =>
  page.evaluate(`import('/${module}.js').then(found => found.${name}(...${JSON.stringify(args)}))`)

const open = <T>(page: Page, options: object, module = 'board-tab', name = 'openBoard'): Promise<T> =>
  page.evaluate(
    `import('/${module}.js').then(async tab => tab.${name}(await import('/index.js'), ${JSON.stringify(options)}))`,
  )

export async function makeTabs(
  build: HostBuild,
  folder: string,
  tabs: readonly [Page, Page],
  storage: TabOptions['storage'],
): Promise<StoredTabs> {
  const [holder, client] = tabs
  const site = new Site(folder)
  const via = site.signal(await site.listen(storedPorts.browser))
  for (const page of tabs) await open(page, { name: 'own', storage })
  await call(client, 'board-tab', 'run', 'fillBoard')
  const link = await call<string>(holder, 'board-tab', 'share', via)
  const self = await call<string>(holder, 'board-tab', 'self')
  for (const page of [client, holder]) await call(page, 'board-tab', 'close')
  await site.close()

  const listener = await site.listen(storedPorts.browser)
  const host = await site.host(build, 'host', {}, listener)
  await host.rooms.create('home')
  await host.use('home', fillBoard)
  for (const page of tabs) await open(page, { name: 'ada', storage, host: listener.url })
  await call(holder, 'board-tab', 'run', 'decideEdits', 'ada')
  await host.close()
  await call(client, 'board-tab', 'run', 'leaveEdits', 'ada')
  // Users close no database: they leave the page.
  await client.close()
  await holder.reload()

  const screens: Record<string, Rows> = {}
  for (const name of ['cyd', 'guest']) {
    const ofShop = await site.host(build, 'shop', { rules: shopRules }, listener)
    if (name === 'cyd') await ofShop.rooms.create('home')
    await open(holder, { name, storage, host: listener.url }, 'shop-tab', 'openShop')
    await ofShop.close()
    screens[name] = await call(holder, 'shop-tab', 'leaveShopping')
    await holder.reload()
  }
  await site.close()
  return { profile: await call(holder, 'browser-stores', 'copyProfile'), files: filesIn(folder), link, self, screens }
}

export interface StoredRoomTabs {
  readonly profile: StoredProfile
  /** Of the witness. */
  readonly files: Files
  readonly link: string
  /** Of the database. It is that of the first room, so only the page's note leads to it. */
  readonly name: string
}

/** A tab creates a room with `openRoom` and a witness, moves it, and leaves waiting drafts. */
export async function makeRoomTab(
  build: WitnessBuild,
  folder: string,
  page: Page,
  storage: TabOptions['storage'],
): Promise<StoredRoomTabs> {
  const site = new Site(folder)
  const server = await site.witness(build, 'witness', storedPorts.browser)
  const name = await open<string>(page, { storage, via: server.url, witness: true }, 'room-tab', 'openBoardRoom')
  await call(page, 'room-tab', 'run', 'fillBoard')
  const link = await call<string>(page, 'room-tab', 'move')
  await call(page, 'room-tab', 'untilWitnessIsOk')
  await call(page, 'room-tab', 'run', 'decideEdits', 'tab')
  await site.close()
  await call(page, 'room-tab', 'run', 'leaveEdits', 'tab')
  await page.reload()
  return { profile: await call(page, 'browser-stores', 'copyProfile'), files: filesIn(folder), link, name }
}
