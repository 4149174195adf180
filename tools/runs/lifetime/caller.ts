/** Chooses the page that makes a call without a time limit: a payment or a lock request. */
import type { HarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import type { AppDatabase } from './app.ts'
import type { Context } from './context.ts'
import type { Device } from './device.ts'
import type { Viewer } from './oracle/history.ts'
import type { Page } from './page.ts'
import type { LifeEvent } from './plan.ts'

export interface Caller {
  readonly page: Page
  readonly db: AppDatabase
  /** True if the app has caused the error: it has closed the database, or left or moved a room. */
  isEndedByApp(error: HarmonyError): boolean
}

export const roleOf = ({ isGuest, user }: Viewer): string =>
  isGuest ? 'guest' : user === undefined ? 'peer' : 'member'

/** Calls shortly before the event, so that the event meets the call at any of its steps. */
export async function callBefore(
  context: Context,
  devices: readonly Device[],
  { atMs, kind, target }: LifeEvent,
  random: SeededRandom,
  call: (context: Context, caller: Caller) => void,
): Promise<void> {
  if (kind === 'type' && random.chance(0.6)) return
  await context.sleep(Math.max(0, atMs - random.below(random.pick([10, 50, 500]))))
  const device = random.chance(0.7) ? devices[target % devices.length]! : random.pick(devices)
  const caller = device.pages.length > 0 ? callerOf(context, device, random.pick(device.pages)) : undefined
  if (caller !== undefined) call(context, caller)
}

/** Only pages of the newest release make such calls. */
function callerOf(context: Context, device: Device, page: Page): Caller | undefined {
  const { db, viewer } = page
  if (db === undefined || device.state === 'frozen' || page.isApart) return undefined
  if (viewer.release.length < context.newest.length) return undefined
  // A peer commits to its own data until it has found its room.
  const { health, room } = db.cluster.status()
  if (context.hasPeers && health === 'solo') return undefined
  const isEndedByApp = (error: HarmonyError): boolean => {
    // A call is for one room, so the device that moves the room ends its own waiting calls.
    const hasMoved = error.code === 'NOT_MEMBER' && room !== undefined && db.cluster.status().room !== room
    return hasMoved || device.isEndedByLeave(error) || (error.code === 'CLOSED' && page.state.type === 'ended')
  }
  return { page, db, isEndedByApp }
}
