/**
 * Runs in the tabs of one browser profile. A released build fills the profile with these databases,
 * and the current one continues them:
 *
 *   apart           three slots outside of a room, each with data of its own
 *   tabs            three slots in one room, with waiting drafts
 *   safe            an encrypted database
 *   early           encrypted drafts for a room that did not exist yet
 *   guest, secret   waiting drafts of a guest, plain and encrypted
 *
 * Functions that compare return what is wrong.
 */
import { type App, app, type Build, encryptionKey, room } from './app.ts'
import {
  appDifferences,
  changeDocuments,
  decideDrafts,
  draftDifferences,
  fillApp,
  leaveDrafts,
  pastDifferences,
  untilElected,
} from './app-content.ts'
import { Findings } from './findings.ts'

type Storage = 'opfs' | 'indexeddb'

/** What this tab has open, by name. */
const opened = new Map<string, App>()

async function openApp(
  { openDatabase }: Build,
  name: string,
  options: Partial<Parameters<typeof openDatabase>[0] & object>,
) {
  const key = ['safe', 'early', 'secret'].includes(name) ? { encryptionKey: await encryptionKey() } : {}
  const db = await openDatabase({ ...options, name, tabs: 'separate', ...app, ...key })
  opened.set(name, db)
  return db
}

export async function closeAll(): Promise<void> {
  for (const db of opened.values()) await db.close()
  opened.clear()
}

const guests = ['guest', 'secret']

/** The profiles of both kinds of storage are guests of one host. */
const listOf = (storage: Storage, name: string): string => `${name} in ${storage}`
let guestStorage: Storage

export async function visitHost(build: Build, storage: Storage, guest: string): Promise<void> {
  guestStorage = storage
  for (const [at, name] of guests.entries()) {
    const db = await openApp(build, name, { cluster: { guest } })
    await decideDrafts(db, listOf(storage, name), (storage === 'opfs' ? 10 : 20) + at)
  }
}

/** Call it when the host has stopped. */
export async function leaveGuestDrafts(): Promise<void> {
  for (const name of guests) await leaveDrafts(opened.get(name)!, listOf(guestStorage, name))
  await closeAll()
}

export async function guestDifferences(build: Build, storage: Storage, guest: string): Promise<string[]> {
  const found = new Findings()
  for (const [at, name] of guests.entries()) {
    const db = await openApp(build, name, { cluster: { guest } })
    found.lines.push(...(await draftDifferences(db, listOf(storage, name))))
    const holder = await db.get(['booked', (storage === 'opfs' ? 10 : 20) + at])
    found.compare('the visitor', db.cluster.status().guest?.id, holder)
  }
  return found.lines
}

export async function fillOwnSlot(build: Build, storage: Storage, tab: number): Promise<void> {
  await (await openApp(build, 'apart', { storage })).put(['written by', tab], tab)
}

export async function readOwnSlot(build: Build, storage: Storage): Promise<unknown[]> {
  const entries = await (await openApp(build, 'apart', { storage })).scan({ prefix: 'written by' }).toArray()
  return entries.map(({ value }) => value)
}

export async function joinTabs(build: Build, storage: Storage, bootstrap: boolean): Promise<void> {
  await openApp(build, 'tabs', { storage, adopt: false, cluster: { ...room, bootstrap } })
}

export async function fillRoom(): Promise<void> {
  const db = opened.get('tabs')!
  while (db.cluster.members().filter(({ role }) => role === 'voter').length < 3)
    await new Promise(resolve => setTimeout(resolve, 20))
  await fillApp(db)
  await decideDrafts(db, 'tabs', 1)
}

export const catchUp = (): Promise<unknown> => opened.get('tabs')!.get('stock')

export async function leaveRoomDrafts(build: Build, storage: Storage): Promise<void> {
  await leaveDrafts(await openApp(build, 'tabs', { storage, adopt: false, cluster: room }), 'tabs')
  await closeAll()
}

export async function returnToRoom(build: Build, storage: Storage): Promise<void> {
  await openApp(build, 'tabs', { storage, cluster: room })
}

export async function roomDifferences(): Promise<string[]> {
  const db = opened.get('tabs')!
  const found = new Findings()
  await untilElected(db)
  found.lines.push(...(await draftDifferences(db, 'tabs')), ...(await appDifferences(db)))
  found.compare('the members', db.cluster.members().length, 3)
  return [...found.lines, ...(await changeDocuments(db))]
}

export async function fillEncrypted(build: Build, storage: Storage): Promise<void> {
  await fillApp(await openApp(build, 'safe', { storage, history: {} }))
  await leaveDrafts(
    await openApp(build, 'early', { storage, cluster: { ...room, room: 'early', bootstrap: false } }),
    'early',
  )
  await closeAll()
}

export async function encryptedDifferences(build: Build, storage: Storage): Promise<string[]> {
  const found = new Findings()
  await found.fails(
    'opening without the key',
    build.openDatabase({ name: 'safe', storage, tabs: 'separate' }),
    'UNAUTHORIZED',
  )
  const safe = await openApp(build, 'safe', { storage, history: {} })
  for (const compare of [appDifferences, pastDifferences, changeDocuments]) found.lines.push(...(await compare(safe)))
  const early = await openApp(build, 'early', { storage, cluster: { ...room, room: 'early', bootstrap: true } })
  await early.mutate.note({ list: 'early', text: 'new' }).committed
  found.compare('the notes', await early.get(['notes', 'early']), ['first', 'second', 'new'])
  return found.lines
}
