/**
 * Runs in a page: one tab of a room of `openRoom`, with the application of `board.ts` and any
 * build.
 */
import type * as browser from '../../platform/browser/page/entry.ts'
import { type Board, board, timerCode } from './board.ts'
import * as content from './board-content.ts'
import type { Step } from './board-tab.ts'

let db: Board

/** Returns the name of the database. */
export async function openBoardRoom(
  { openRoom }: Pick<typeof browser, 'openRoom'>,
  options: Pick<browser.RoomOptions, 'storage' | 'link' | 'via' | 'witness'>,
): Promise<string> {
  const opened = await openRoom({ ...options, ...board, ...timerCode })
  db = opened as unknown as Board
  return opened.name
}

export const run = (step: Step, list: string) => ({ ...content })[step](db, list)
export const move = () => db.cluster.move()
export const untilWitnessIsOk = () => content.until('the witness is ok', () => db.cluster.status().witness === 'ok')
