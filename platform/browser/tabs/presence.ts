/**
 * Tells which peers run in this browser profile. A peer in a room holds a Web Lock named after its
 * id, so the browser itself forgets it when its tab ends.
 */
import { hexEncode } from '../../../src/base/hex.ts'
import type { PeerId } from '../../../src/base/ids.ts'
import type { Rendezvous } from '../../../src/platform.ts'

const prefixOf = (peer: PeerId): string => `harmonydb/peer/${peer}/`

/** Unguessable and unique. A store in memory also opens over plain HTTP, without `randomUUID`. */
export const randomName = (): string => hexEncode(crypto.getRandomValues(new Uint8Array(16)))

export interface HeldLock {
  /** Resolves once the lock is held; to false if the browser refuses it. */
  readonly held: Promise<boolean>
  release(): void
}

/** Holds a lock that no other call waits for, until it is released or the realm ends. */
export function holdLock(
  name: string,
  mode: LockMode = 'exclusive',
  locks: LockManager | undefined = navigator.locks,
): HeldLock {
  // A frozen page may still be granted the lock, but would not run the callback that releases it.
  const ending = new AbortController()
  const { signal } = ending
  const released = new Promise(resolve => signal.addEventListener('abort', resolve))
  const held = new Promise<boolean>(resolve => {
    if (locks === undefined) return resolve(false)
    locks
      .request(name, { mode, signal }, () => {
        resolve(true)
        return released
      })
      .catch(() => resolve(false))
  })
  return { held, release: () => ending.abort() }
}

/** False for peers elsewhere, and without Web Locks (an opaque origin). */
export async function isInThisBrowser(peer: PeerId): Promise<boolean> {
  try {
    const { held = [] } = await navigator.locks.query()
    return held.some(({ name = '' }) => name.startsWith(prefixOf(peer)))
  } catch {
    return false
  }
}

/** A rendezvous that opens once other tabs can see that this peer runs in this browser. */
export function announcedHere(rendezvous: Rendezvous): Rendezvous {
  return {
    ...rendezvous,
    connect(room, self, events) {
      const lock = holdLock(prefixOf(self) + randomName())
      const session = rendezvous.connect(room, self, {
        onMessage: (from, message) => events.onMessage(from, message),
        onPipe: events.onPipe,
        onReceipt: events.onReceipt,
        onWitness: (url, offer) => void lock.held.then(() => events.onWitness?.(url, offer)),
        onState: (state, reason, server) => void lock.held.then(() => events.onState(state, reason, server)),
      })
      return {
        send: (to, message) => session.send(to, message),
        relay: session.relay,
        probe: session.probe,
        close() {
          session.close()
          lock.release()
        },
      }
    },
  }
}
