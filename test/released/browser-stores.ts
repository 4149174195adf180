/**
 * Runs in a page: copies a browser's stores out of the origin private file system and IndexedDB,
 * and puts them back. Bytes cross to the test as base64.
 */

export type StoredFiles = Readonly<Record<string, string>>

export interface StoredRecord {
  readonly key: string | number | [string, number]
  /** Bytes as base64, a text, a number, or a plain object. */
  readonly value: string | number | object
  readonly isText?: true
}

export interface StoredDatabase {
  readonly name: string
  readonly version: number
  readonly stores: Readonly<Record<string, readonly StoredRecord[]>>
  /** The stores whose keys IndexedDB generates. */
  readonly counting?: readonly string[]
}

/** All that an origin has stored. */
export interface StoredProfile {
  readonly files: StoredFiles
  readonly databases: readonly StoredDatabase[]
  readonly local: Readonly<Record<string, string>>
}

export async function copyProfile(): Promise<StoredProfile> {
  return { files: await copyFiles(), databases: await copyDatabases(), local: { ...localStorage } }
}

export async function putBackProfile({ files, databases, local }: StoredProfile): Promise<void> {
  await putBackFiles(files)
  await putBackDatabases(databases)
  for (const [key, text] of Object.entries(local)) localStorage.setItem(key, text)
}

export async function copyFiles(): Promise<StoredFiles> {
  const files: Record<string, string> = {}
  const copy = async (folder: FileSystemDirectoryHandle, path: string): Promise<void> => {
    for await (const [name, handle] of folder.entries()) {
      if (handle.kind === 'directory') await copy(handle as FileSystemDirectoryHandle, `${path}${name}/`)
      else files[path + name] = base64Of(await (await (handle as FileSystemFileHandle).getFile()).arrayBuffer())
    }
  }
  await copy(await navigator.storage.getDirectory(), '')
  return files
}

export async function putBackFiles(files: StoredFiles): Promise<void> {
  for (const [path, bytes] of Object.entries(files)) {
    const folders = path.split('/')
    const name = folders.pop()!
    let folder = await navigator.storage.getDirectory()
    for (const part of folders) folder = await folder.getDirectoryHandle(part, { create: true })
    const writable = await (await folder.getFileHandle(name, { create: true })).createWritable()
    await writable.write(bytesOf(bytes))
    await writable.close()
  }
}

export async function copyDatabases(): Promise<StoredDatabase[]> {
  const copies: StoredDatabase[] = []
  for (const { name = '', version = 1 } of await indexedDB.databases()) {
    const database = await settled(indexedDB.open(name))
    const stores: Record<string, StoredRecord[]> = {}
    const counting: string[] = []
    for (const store of database.objectStoreNames) {
      const objects = database.transaction(store).objectStore(store)
      if (objects.autoIncrement) counting.push(store)
      const [keys, values] = await Promise.all([settled(objects.getAllKeys()), settled(objects.getAll())])
      stores[store] = keys.map((key, i) => ({
        key: key as StoredRecord['key'],
        value: values[i] instanceof Uint8Array ? base64Of(values[i]) : values[i],
        ...(typeof values[i] === 'string' && { isText: true }),
      }))
    }
    database.close()
    copies.push({ name, version, stores, counting })
  }
  return copies
}

export async function putBackDatabases(databases: readonly StoredDatabase[]): Promise<void> {
  for (const { name, version, stores, counting = [] } of databases) {
    const opening = indexedDB.open(name, version)
    opening.onupgradeneeded = () => {
      for (const store of Object.keys(stores))
        opening.result.createObjectStore(store, { autoIncrement: counting.includes(store) })
    }
    const database = await settled(opening)
    for (const [store, records] of Object.entries(stores)) {
      const transaction = database.transaction(store, 'readwrite')
      for (const { key, value, isText } of records)
        transaction.objectStore(store).put(typeof value === 'string' && !isText ? bytesOf(value) : value, key)
      await new Promise((resolve, reject) => {
        transaction.oncomplete = resolve
        transaction.onabort = reject
      })
    }
    database.close()
  }
}

function settled<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error)
  })
}

function base64Of(source: ArrayBuffer | Uint8Array): string {
  const bytes = new Uint8Array(source)
  let text = ''
  for (let at = 0; at < bytes.length; at += 4096) text += String.fromCharCode(...bytes.subarray(at, at + 4096))
  return btoa(text)
}

function bytesOf(base64: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(base64), character => character.charCodeAt(0))
}
