/** Local and session storage, which may be blocked or full, and which a worker lacks. */
import { prefixOf } from '../tabs/names.ts'

export function readLocal(key: string): string | undefined {
  try {
    return localStorage.getItem(key) ?? undefined
  } catch {
    return undefined
  }
}

export function writeLocal(key: string, text: string): void {
  try {
    localStorage.setItem(key, text)
  } catch {
    // Callers keep what they need in IndexedDB.
  }
}

/** Removes what a database has noted. */
export function removeNotes(name: string, kind: 'localStorage' | 'sessionStorage'): void {
  try {
    const storage = globalThis[kind]
    for (const key of Object.keys(storage)) if (key.startsWith(prefixOf(name))) storage.removeItem(key)
  } catch {
    // The storage is blocked, or this is a worker. Then nothing was noted.
  }
}
