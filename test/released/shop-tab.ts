/** Runs in a page: one user of the application of `shop.ts`, with any build. */
import type * as browser from '../../platform/browser/page/entry.ts'
import type { TabOptions } from './board-tab.ts'
import { committedRows, goShopping, openScreen, type Rows, refusals, type Shop, shop } from './shop.ts'

let user: { readonly db: Shop; readonly name: string; readonly screen: () => Rows }

export async function openShop({ openDatabase }: Pick<typeof browser, 'openDatabase'>, options: Required<TabOptions>) {
  const { name, storage, host } = options
  const db = await openDatabase({ name, storage, ...shop, cluster: { host, room: 'home', token: () => name } })
  user = { db, name, screen: await openScreen(db, name) }
}

export const leaveShopping = () => goShopping(user.db, user.name, user.screen)

export const sentShopping = async () => ({
  refused: await refusals(user.db),
  rows: await committedRows(user.db, user.name),
})
