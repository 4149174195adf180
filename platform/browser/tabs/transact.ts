/** One transaction of IndexedDB on a connection of its own, so that none blocks a deletion. */
import { HarmonyError } from '../../../src/base/errors.ts'
import { opfsError } from '../worker/storage/opfs/handles.ts'

/** Resolves to the requests that `ask` has made, once their transaction is complete. */
export function transact<T>(
  what: string,
  opening: IDBOpenDBRequest,
  store: string,
  mode: IDBTransactionMode,
  ask: (store: IDBObjectStore) => T,
): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    opening.onerror = () => reject(opening.error)
    opening.onsuccess = () => {
      try {
        const transaction = opening.result.transaction(store, mode, { durability: 'strict' })
        const requests = ask(transaction.objectStore(store))
        transaction.oncomplete = () => resolve(requests)
        transaction.onabort = () => reject(transaction.error)
        // It now ends without its page, which may be frozen or cached next. If WebKit terminates a
        // worker after this call, the transaction may never end.
        if ('document' in globalThis) transaction.commit()
      } catch (error) {
        reject(error)
      }
      opening.result.close()
    }
  }).catch(cause => {
    if (cause?.name !== 'VersionError') throw opfsError(cause, `using ${what}`)
    const message = `${what} was written by a newer version of HarmonyDB; reload the page`
    throw new HarmonyError('VERSION_MISMATCH', message, { cause })
  })
}
