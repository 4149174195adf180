/**
 * Runs in the page: opens the database `shop` with this build, or with the release that the site
 * serves.
 */
import * as current from '../../../platform/browser/page/entry.ts'
import { readEntries } from '../../../platform/browser/tabs/list.ts'
import { slotsWithStore } from '../../../platform/browser/tabs/slots.ts'
import type { Database, DatabaseEvent } from '../../../src/api/types.ts'
import { secret } from '../../support/room-secret.ts'

export { putBackProfile } from '../../released/browser-stores.ts'

export type Build = 'released' | 'separate' | 'shared'

let db: Database
const events: DatabaseEvent[] = []

/** Returns the id of the peer. */
export async function start(build: Build, storage: 'opfs' | 'indexeddb' = 'opfs'): Promise<string> {
  const options = { name: 'shop', storage, onEvent: (event: DatabaseEvent) => void events.push(event) }
  if (build === 'released') {
    const released = (await import(`${location.origin}/released/index.js`)) as typeof current
    db = await released.openDatabase({ ...options, tabs: 'separate' })
  } else db = await current.openDatabase({ ...options, tabs: build })
  return db.cluster.status().self
}

export const join = () => db.cluster.join({ room: 'room', secret })
export const close = () => db.close()
export const put = async (key: string, value: unknown) => void (await db.put(key, value))
export const get = (key: string) => db.get(key).catch(error => error.code)
export const getLocally = (key: string) => db.get(key, { consistency: 'local' })
export const adopted = () => db.status().adopted
export const roles = () => db.cluster.members().map(({ role }) => role)
export const errorCodes = () => events.flatMap(event => (event.type === 'error' ? [event.error.code] : []))
export const otherData = () => events.flatMap(event => (event.type === 'otherData' ? [event.slot] : []))
export const stores = async () => ({
  slots: await slotsWithStore('shop'),
  entries: [...(await readEntries('shop')).keys()],
})
export const listedSlots = async () => (await current.listDatabases()).map(({ slot = 0 }) => slot)
