/**
 * The drafts of a guest in a page. `openDatabase` loads this module only for guests with mutators.
 */

import type { EncryptionKey } from '../../../src/api/types.ts'
import { newRoomChecks } from '../../../src/app/drafts/record/room-checks.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf, formerDraftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { prefixOf } from '../tabs/names.ts'
import { openNote } from './device-note.ts'
import { loadOutbox, openPageDrafts, type PageDraftsDeps } from './drafts.ts'
import { forOutbox } from './waits.ts'

/**
 * Each user of this browser profile has an outbox of their own for each room. All tabs share it.
 * Pages without TLS have no locks for that, so their drafts are in memory, like those of peers
 * there.
 * @throws The errors of the outbox.
 */
export async function openGuestDrafts(
  db: object,
  core: GuestCore,
  name: string,
  given: Pick<PageDraftsDeps, 'mutators' | 'offline' | 'onEvent' | 'opening'>,
  key: EncryptionKey | undefined,
): Promise<void> {
  const { locks } = navigator as { readonly locks?: unknown }
  if (locks === undefined)
    return openPageDrafts(db, { ...given, core, newRoomChecks, elsewhere: draftsOf(core) }, undefined, key)
  given.opening?.step(forOutbox)
  const user = core.own()
  const pathOf = (room: string): string => `${prefixOf(name)}guest/${room}/${user}`
  const outbox = pathOf(core.room)
  const elsewhere = draftsOf(core, await openNote(name, `${outbox}/sent`))
  const openOutbox = async (room: string) => (await loadOutbox(pathOf(room), key, false))()
  const former = await formerDraftsOf(
    core,
    await openNote(name, `${pathOf(core.address)}/rooms`),
    openOutbox,
    given.onEvent,
  )
  await openPageDrafts(db, { ...given, core, newRoomChecks, elsewhere, former }, outbox, key).catch(async error => {
    await former.close()
    throw error
  })
}
