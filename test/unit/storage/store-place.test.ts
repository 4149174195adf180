/** Finding, moving and deleting a browser's stores, while each call of the port fails in turn. */
import { describe, expect, it } from 'vitest'
import { eraseDatabase, inventoryOf } from '../../../platform/browser/worker/storage/inventory.ts'
import { youngName } from '../../../platform/browser/worker/storage/site.ts'
import { asked, closing } from '../../../platform/browser/worker/storage/store-copy.ts'
import {
  openPlace,
  type PlaceChoice,
  removePlace,
  type StoreFormat,
} from '../../../platform/browser/worker/storage/store-place.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { storeFileKind } from '../../../src/engine/recovery/files.ts'
import type { Directory, LogFile, PageFile } from '../../../src/platform.ts'
import { type Fault, MemorySite } from './memory-site.ts'

const name = 'notes'
const logOf = (files: Directory) => asked<LogFile>(done => files.openLog('log', done))

/** A store is a text in its log, whose first letter is its peer. Returns the text before `more`. */
async function append(files: Directory, more: string): Promise<string> {
  const log = await logOf(files)
  const bytes = await asked<Uint8Array>(done => log.read(log.start, log.end - log.start, done))
  log.append(Buffer.from(more))
  const pages = await asked<PageFile>(done => files.openPages('pages', done))
  if (bytes.length === 0) pages.write(0, new Uint8Array(pages.sectorBytes).fill(1))
  expect(pages.bytes, 'the store is whole').toBeGreaterThan(0)
  return Buffer.from(bytes).toString()
}

const format: StoreFormat = { kindOf: storeFileKind, peerOf: async files => (await append(files, ''))[0] }

async function visit(site: MemorySite, choice: PlaceChoice, more = '', slot = 0): Promise<string> {
  const { directory } = await openPlace({ site, name, slot }, choice, format)
  site.fault = undefined
  return closing(directory, files => append(files, more))
}

interface Profile {
  readonly opfs?: string
  readonly indexedDb?: string
  readonly isUnmarked?: boolean
  /** Without one, 0.3 has written the profile. */
  readonly hasPointer?: boolean
}

async function siteWith({ opfs, indexedDb, isUnmarked, hasPointer }: Profile): Promise<MemorySite> {
  const site = new MemorySite()
  await site.createEmptyDatabase('harmonydb/notes/list')
  if (hasPointer) await site.createEmptyDatabase('harmonydb/notes/opfs-0')
  else if (opfs ?? indexedDb) site.entries = [0]
  if (indexedDb) await closing(await site.openDatabase('harmonydb/notes/0'), files => append(files, indexedDb))
  if (opfs === undefined) return site
  const folder = await (await site.opfs())!.create(['harmonydb', name, '0'])
  await closing(folder.open(), files => append(files, opfs))
  if (!isUnmarked) await folder.writeText('complete', 'HarmonyDB storage 1\n')
  return site
}

/** Once all names are old. */
async function contents(site: MemorySite): Promise<Record<number, string>> {
  await visit(site, 'auto')
  for (const { texts } of site.folders.values()) texts.delete(youngName)
  const found: Record<number, string> = { 0: await visit(site, 'auto') }
  for (const slot of (await inventoryOf(site, name)).slots) found[slot] = await visit(site, 'unmoved', '', slot)
  return found
}

async function eachFault(profile: Profile, run: (site: MemorySite, where: string) => Promise<void>): Promise<void> {
  for (const kind of ['once', 'late', 'onward', 'kill'] as const) {
    for (let n = 0; ; n++) {
      const site = await siteWith(profile)
      const fault: Fault = { left: n, kind }
      site.fault = fault
      await run(site, `call ${n} fails: ${kind}`)
      if (fault.api === undefined) break
    }
  }
}

/** Undefined if the call fails as it may. It ends the fault. */
async function attempt<T>(site: MemorySite, call: Promise<T>): Promise<{ value: T } | undefined> {
  try {
    return { value: await call }
  } catch (error) {
    if (!(error instanceof HarmonyError) || (site.fault?.api === undefined && !site.refusesOpfs)) throw error
    return undefined
  } finally {
    site.fault = undefined
  }
}

const hasPointer = true
const profiles: readonly (readonly [string, Profile, Record<number, string>])[] = [
  ['nothing', {}, { 0: '' }],
  ['a store in OPFS', { opfs: 'A1', hasPointer }, { 0: 'A1' }],
  ['a store of 0.3 in OPFS', { opfs: 'A1' }, { 0: 'A1' }],
  ['a store in IndexedDB', { indexedDb: 'A1' }, { 0: 'A1' }],
  ['PLACE3 an unfinished copy in OPFS', { opfs: 'A', isUnmarked: true, indexedDb: 'A1' }, { 0: 'A1' }],
  ['PLACE4 an old copy in IndexedDB', { opfs: 'A12', indexedDb: 'A1', hasPointer }, { 0: 'A12' }],
  ['PLACE4 stores of two peers', { opfs: 'A1', indexedDb: 'B12', hasPointer }, { 0: 'A1', 1: 'B12' }],
  ['PLACE5 two stores of one peer', { opfs: 'A12', indexedDb: 'A3', hasPointer }, { 0: 'A12', 256: 'A3' }],
]

describe.each(profiles)('%s', (_, profile, expected) => {
  it.each(['auto', 'unmoved', 'opfs', 'indexeddb'] as const)('opens with its data or not at all: %s', choice =>
    eachFault(profile, async (site, where) => {
      let text = expected[0]!
      // PLACE1, PLACE2: the second opening meets what the fault has left, and cannot see OPFS.
      for (site.refusesOpfs of [false, true]) {
        const opened = await attempt(site, visit(site, site.refusesOpfs ? 'auto' : choice, '+'))
        if (opened === undefined) continue
        expect(opened.value, where).toBe(text)
        text += '+'
      }
      site.refusesOpfs = false
      expect(await contents(site), where).toEqual({ ...expected, 0: text })
      expect(site.databases.has('harmonydb/notes/0'), where).toBe(false)
    }),
  )

  it('is deleted whole or not at all', () =>
    eachFault(profile, async (site, where) => {
      const erase = () =>
        attempt(
          site,
          eraseDatabase(site, name, () => {}),
        )
      let done = await erase()
      for (site.refusesOpfs of [true, false]) if (site.databases.has('harmonydb/notes/deleted')) done = await erase()
      const isGone = done !== undefined || site.databases.size === 0
      expect(await contents(site), where).toEqual(isGone ? { 0: '' } : expected)
    }))
})

it('PLACE2 a browser that always refuses OPFS stores, finds and deletes in IndexedDB', async () => {
  const site = await siteWith({})
  site.refusesOpfs = true
  await visit(site, 'auto', 'A1')
  site.entries = [0]
  expect(await contents(site)).toEqual({ 0: 'A1' })
  await eraseDatabase(site, name, () => {})
  expect(site.databases.size).toBe(0)
})

it('PLACE4 the source of a move is deleted, also after the store has dropped that part of its log', async () => {
  const site = await siteWith({ indexedDb: 'A1' })
  await visit(site, 'auto', '23')
  const folder = await (await site.opfs())!.create(['harmonydb', name, '0'])
  await closing(folder.open(), async files => (await logOf(files)).dropFront(3))
  expect(await contents(site)).toEqual({ 0: '3' })
})

it.each([{ indexedDb: 'A1' }, { opfs: 'B1', indexedDb: 'A1' }])(
  'PLACE6 a source outlasts young names',
  async profile => {
    const site = await siteWith(profile)
    for (const choice of ['auto', 'auto', 'unmoved'] as const) await visit(site, choice)
    site.folders.clear()
    expect(await contents(site)).toEqual({ 0: 'A1' })
  },
)

it('PLACE4 a second store takes no slot that is used or held, and is not removed with the first', async () => {
  const site = await siteWith({ opfs: 'A1', indexedDb: 'B1' })
  await expect(removePlace({ site, name, slot: 0 })).rejects.toMatchObject({ code: 'LOCKED' })
  await visit(site, 'indexeddb', 'C1', 1)
  site.held.add('harmonydb/notes/2')
  expect(await contents(site)).toEqual({ 0: 'A1', 1: 'C1', 3: 'B1' })
})

it('PLACE4 a database opens although the quota leaves no space to copy its second store', async () => {
  const site = await siteWith({ opfs: 'A1', indexedDb: 'B1' })
  const { createEmptyDatabase } = site
  site.createEmptyDatabase = () => Promise.reject(new HarmonyError('QUOTA', 'full'))
  expect(await visit(site, 'auto')).toBe('A1')
  site.createEmptyDatabase = createEmptyDatabase
  expect(await contents(site)).toEqual({ 0: 'A1', 1: 'B1' })
})

it('PLACE5 a store that went on in IndexedDB after a failed move stays the database', () =>
  eachFault({ opfs: 'A1', indexedDb: 'A12' }, async (site, where) => {
    await attempt(site, visit(site, 'auto'))
    expect(await contents(site), where).toMatchObject({ 0: 'A12', 256: 'A1' })
  }))
