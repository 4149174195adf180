/** Runs in the page: a shared tab with this build, or with the release that the site serves. */
import * as current from '../../../platform/browser/page/entry.ts'
import { openSharedOutbox } from '../../../platform/browser/page/shared-outbox.ts'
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
  pendingCount,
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

const errorCodes: string[] = []

/** As `start`, for `reported`. */
export function startReporting(build: Build, options: TabOptions): Promise<void> {
  const onEvent = (event: current.DatabaseEvent) => event.type === 'error' && errorCodes.push(event.error.code)
  return start(build, { ...options, ...{ onEvent } })
}

export const reported = () => errorCodes

export const startShop = (options: Required<TabOptions>) => openShop(current, options)

export async function hasOlderUser(name: string): Promise<boolean> {
  const outbox = await openSharedOutbox(`harmonydb/${name}/outbox/other`)
  return outbox.hasOlderUser!().finally(() => outbox.close())
}
