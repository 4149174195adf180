/** Runs in the page: a tab of a stored room, with this build. */
import * as current from '../../../platform/browser/page/entry.ts'
import { openBoardRoom } from '../../released/room-tab.ts'

export { putBackProfile } from '../../released/browser-stores.ts'
export { run } from '../../released/room-tab.ts'

export const start = (options: Parameters<typeof openBoardRoom>[1]) => openBoardRoom(current, options)
