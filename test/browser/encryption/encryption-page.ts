/** Runs in the page: encrypted databases, and a search through all that the site has stored. */
import { isHarmonyError, openDatabase } from '../../../platform/browser/page/entry.ts'
import type { OpenOptions } from '../../../src/api/types.ts'
import { filesIn, valuesInDatabases } from '../stored-data.ts'

const keyFrom = (fill: number): Promise<CryptoKey> =>
  crypto.subtle.importKey('raw', new Uint8Array(32).fill(fill), 'HKDF', false, ['deriveBits'])

const openWith = async (fill: number, options: Pick<OpenOptions, 'storage' | 'worker'>) =>
  openDatabase({
    tabs: 'separate',
    name: 'safe',
    ...options,
    ...(fill > 0 && { encryptionKey: await keyFrom(fill) }),
    mutators: {
      async note(tx, text: string) {
        if (text.endsWith('!')) throw new Error(`not ${text}`)
        tx.put('note', text)
      },
    },
  })

/** @param fill Makes the key; 0: none. Returns what the database had under this word. */
export async function write(fill: number, word: string, storage: 'opfs' | 'indexeddb', onPage = false) {
  const db = await openWith(fill, { storage, worker: onPage ? false : 'auto' })
  const before = await db.get(word)
  await db.put(word, word)
  await db.mutate.note(word).committed
  // Stays in the outbox, with its reason.
  await db.mutate.note(`${word}!`).committed.catch(() => {})
  if (!db.drafts.current?.every(({ reason }) => reason === `not ${word}!`)) throw new Error('a draft cannot be read')
  await db.close()
  return before
}

export async function failure(fill: number, storage: 'opfs' | 'indexeddb'): Promise<string> {
  try {
    await (await openWith(fill, { storage })).close()
    return 'opened'
  } catch (error) {
    return isHarmonyError(error) ? error.code : String(error)
  }
}

/** Where the word stands in OPFS and in IndexedDB. */
export async function placesOf(word: string): Promise<{ searched: number; found: string[] }> {
  const stored = [...(await filesIn(await navigator.storage.getDirectory())), ...(await valuesInDatabases())]
  const bytes = new TextEncoder().encode(word)
  const found = stored.filter(({ content }) => includes(content, bytes)).map(({ name }) => name)
  return { searched: stored.length, found }
}

function includes(content: Uint8Array, word: Uint8Array): boolean {
  for (let at = content.indexOf(word[0]!); at >= 0; at = content.indexOf(word[0]!, at + 1))
    if (word.every((byte, i) => content[at + i] === byte)) return true
  return false
}
