/** Tells which IndexedDB databases a site has. It creates none. */
import { waitingFor } from '../../progress.ts'
import { opfsError } from '../opfs/handles.ts'
import { connecting } from './connecting.ts'

/**
 * @param sought Firefox before 126 has no list, so there only these are looked for.
 * @throws HarmonyError STORAGE_LOST
 */
export async function databaseNames(sought: readonly string[] = []): Promise<string[]> {
  const listing = indexedDB.databases?.() ?? Promise.all(sought.map(name => connecting(() => lookFor(name))))
  try {
    return (await waitingFor('indexeddb', listing)).flatMap(({ name }) => name ?? [])
  } catch (cause) {
    throw opfsError(cause, 'listing the databases of IndexedDB')
  }
}

function lookFor(name: string): Promise<IDBDatabaseInfo> {
  return new Promise((resolve, reject) => {
    const opening = indexedDB.open(name)
    opening.onerror = () => reject(opening.error)
    opening.onupgradeneeded = () => {
      opening.onerror = event => {
        event.preventDefault()
        resolve({})
      }
      opening.transaction?.abort()
    }
    opening.onsuccess = () => {
      opening.result.close()
      resolve({ name })
    }
  })
}
