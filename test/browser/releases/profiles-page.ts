/** Runs in the page: opens the store of an earlier release and continues it. */
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Build } from '../../released/app.ts'
import { differences, goOn, hasGoneOn } from '../../released/content.ts'
import * as profile from '../../released/profile.ts'

export { putBackDatabases, putBackFiles, putBackProfile } from '../../released/browser-stores.ts'

/** Returns everything that is wrong. */
export async function openReleased(storage: 'opfs' | 'indexeddb'): Promise<string[]> {
  const db = await openDatabase({ name: 'released', storage, tabs: 'separate' })
  const found = [...(await differences(db)), ...(await goOn(db))]
  await db.close()
  const again = await openDatabase({ name: 'released', storage, tabs: 'separate' })
  if (!(await hasGoneOn(again))) found.push('what was written is gone after reopening')
  if (again.status().storage.kind !== storage) found.push(`the store is in ${again.status().storage.kind}`)
  await again.close()
  return found
}

/** Calls a function of `profile.ts` with this build. */
export const inProfile = (name: keyof typeof profile, ...args: unknown[]): unknown =>
  (({ ...profile })[name] as (build: Build, ...args: unknown[]) => unknown)({ openDatabase }, ...args)
