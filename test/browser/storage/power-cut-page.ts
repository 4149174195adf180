/** Runs in the page: what an app does shortly before a power failure, with either build. */
import * as current from '../../../platform/browser/page/entry.ts'
import type { Database, OpenOptions } from '../../../src/api/types.ts'
import { secret } from '../../support/room-secret.ts'
import { sleep } from '../../support/waiting.ts'

export type Build = 'released' | 'current'

let db: Database
let build: typeof current

export async function open(which: Build, options: Pick<OpenOptions, 'storage'> = {}): Promise<void> {
  build = which === 'current' ? current : await import(`${location.origin}/released/index.js`)
  db = await build.openDatabase({ name: 'album', ...options })
}

export const close = () => db.close()

/** Rows of 64 KiB that cannot be compressed, and begin with their number. */
export async function add(kind: string, count: number, to = db): Promise<void> {
  const row = (n: number) => crypto.getRandomValues(new Uint32Array(16_384)).fill(n, 0, 1)
  for (let from = 0; from < count; from += 10)
    await Promise.all(
      Array.from({ length: 10 }, (_, n) => to.put([kind, from + n], new Uint8Array(row(from + n).buffer))),
    )
}

export async function importRows(kind: string, count: number): Promise<void> {
  const other = await build.openDatabase({ name: 'other', storage: 'memory' })
  await add(kind, count, other)
  await db.import(other.export(), { replace: true })
  await other.close()
}

export async function deleteAndCompact(kind: string, count: number): Promise<void> {
  await db.batch(Array.from({ length: count }, (_, n) => ({ type: 'delete', key: [kind, n] })))
  await db.compact()
}

/** It is in memory, so the device keeps the only lasting copy of its rows. */
async function foundRoom(room: string): Promise<Database> {
  const other = await build.openDatabase({ name: room, storage: 'memory' })
  await add(room, 10, other)
  await other.cluster.join({ room, secret })
  return other
}

/** The room ends before it has a row of the device. */
export async function beginMerge(): Promise<void> {
  const other = await foundRoom('family')
  const own = db.cluster.status().clusterId
  db.cluster.join({ room: 'family', secret, onConflict: 'merge' }).catch(() => {})
  while (db.cluster.status().clusterId === own) await sleep(0)
  void other.close()
}

/** A device that has shared its data gets a new store in the next room. */
export async function changeRooms(onConflict: 'merge' | 'discard-local'): Promise<void> {
  const friend = await build.openDatabase({ name: 'friend', storage: 'memory' })
  for (const one of [db, friend]) await one.cluster.join({ room: 'own', secret })
  await db.cluster.leave()
  await foundRoom('family')
  await db.cluster.join({ room: 'family', secret, onConflict })
}

/** The sizes of the files that a new store has replaced. */
export async function replacedSizes(): Promise<number[]> {
  let folder = await navigator.storage.getDirectory()
  for (const name of ['harmonydb', 'album', '0']) folder = await folder.getDirectoryHandle(name)
  const sizes: number[] = []
  for await (const name of folder.keys())
    if (name.startsWith('~')) sizes.push((await (await folder.getFileHandle(name)).getFile()).size)
  return sizes.sort()
}

/** The number of rows of each kind, or the code of the error. */
export async function found(which: Build): Promise<Record<string, number> | string> {
  try {
    await open(which)
  } catch (error) {
    return (error as current.HarmonyError).code
  }
  const counts: Record<string, number> = {}
  for await (const { key, value } of db.scan<Uint8Array>({}, { consistency: 'local' })) {
    if (value.length !== 65_536 || value[0]! + 256 * value[1]! !== key[1]) return `a wrong row ${key}`
    counts[String(key[0])] = (counts[String(key[0])] ?? 0) + 1
  }
  await db.close()
  return counts
}
