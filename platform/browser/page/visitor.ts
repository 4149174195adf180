/**
 * The seed of the visitor's identity. A copy and the drafts that were sent belong to one visitor,
 * so each database keeps the seed in its notes, and never changes it.
 *
 * A database without a seed takes that of the origin: from local storage, or else from another
 * database.
 */
import { base64UrlDecode, base64UrlEncode } from '../../../src/base/base64.ts'
import { randomBytes } from '../../../src/base/random.ts'
import { addNote, namesWithNotes, readNote } from './device-note.ts'
import { pageRandom } from './random.ts'
import type { ReplicaStoreOptions } from './replica-store.ts'
import { ofCore } from './waits.ts'
import { readLocal, writeLocal } from './web-storage.ts'

const key = 'harmonydb/visitor'
const seedBytes = 32

/** @throws HarmonyError STORAGE_LOST, VERSION_MISMATCH; with drafts also QUOTA. */
export async function visitorSeed(options: ReplicaStoreOptions, hasDrafts: boolean): Promise<Uint8Array> {
  const canStore = options.storageFailure === undefined && navigator.locks && globalThis.indexedDB
  return base64UrlDecode(canStore ? await storedSeed(options, hasDrafts) : ofOrigin())!
}

async function storedSeed({ request: { name, storage }, opening }: ReplicaStoreOptions, hasDrafts: boolean) {
  opening.step(ofCore.indexeddb)
  const own = await seedOf(name)
  if (own !== undefined) {
    ofOrigin(own)
    return own
  }
  const inherited = valid(readLocal(key)) ?? (await ofOtherDatabase().catch(ofOtherDatabase))
  const offered = ofOrigin(inherited)
  if (storage === 'memory' && !hasDrafts) return offered
  // A deletion may have ended the opening meanwhile.
  opening.step(ofCore.indexeddb)
  const stored = await addNote(name, key, offered).catch(error => {
    // A full disk must not prevent opening, unless drafts would lose their visitor.
    if (hasDrafts && readLocal(key) !== offered) throw error
    return offered
  })
  // Another tab may have generated a seed at the same time, and stored it first.
  if (inherited === undefined) writeLocal(key, stored)
  return valid(stored) ?? offered
}

/** Keeps a seed that local storage has: a database of 0.3 may depend on it. */
function ofOrigin(otherwise = base64UrlEncode(randomBytes(pageRandom, seedBytes))): string {
  const known = valid(readLocal(key))
  if (known === undefined) writeLocal(key, otherwise)
  return known ?? otherwise
}

async function ofOtherDatabase(): Promise<string | undefined> {
  for (const name of await namesWithNotes()) {
    const seed = await seedOf(name)
    if (seed !== undefined) return seed
  }
  return undefined
}

const seedOf = async (name: string) => valid(await readNote(name, key).catch(() => readNote(name, key)))

const valid = (text = ''): string | undefined => (base64UrlDecode(text)?.length === seedBytes ? text : undefined)
