/** Runs in the page: a shared tab with this build, or with the release that the site serves. */
import * as current from '../../../platform/browser/page/entry.ts'
import { openBoard, type TabOptions } from '../../released/board-tab.ts'
import { openShop } from '../../released/shop-tab.ts'

export {
  burst,
  card,
  cardCount,
  close,
  draftStates,
  exported,
  health,
  insert,
  join,
  joined,
  kept,
  logOf,
  run,
  self,
  share,
} from '../../released/board-tab.ts'
export { putBackProfile } from '../../released/browser-stores.ts'
export { sentShopping } from '../../released/shop-tab.ts'

export type Build = 'released' | 'current'

export async function start(build: Build, options: TabOptions): Promise<void> {
  await openBoard(build === 'current' ? current : await import(`${location.origin}/released/index.js`), options)
}

export const startShop = (options: Required<TabOptions>) => openShop(current, options)
