/**
 * The Web Locks of shared tabs, which a frozen page cannot keep.
 *
 * Chromium may grant a lock in the moment in which it freezes the page. The callback then does not
 * run, and aborting the request releases nothing. Only the end of the realm does. So these locks
 * are requested through an empty frame, which is removed when the page freezes. The promises of its
 * requests may never settle then.
 *
 * Adding the frame costs more than any other step of a page's start. So a visible page may take a
 * free lock without it, by `ifAvailable`. Only the back/forward cache can freeze such a page so
 * soon, and Chromium drops a page from that cache when another tab waits for its lock.
 */
import { followPage, type PageChange } from './page-lifecycle.ts'
import { addEmptyFrame, pageLocks } from './page-locks.ts'

/** @param beside When the page gets another set of locks, it needs another frame too. */
let current: { readonly locks: LockManager; readonly beside: LockManager } | undefined
const followers = new Set<(change: PageChange) => void>()

/** Call it only while the page runs. Engines that announce no freeze get the page's own locks. */
export function awakeLocks(): LockManager {
  const beside = pageLocks()
  if (!('document' in globalThis && 'onfreeze' in document)) return beside
  if (current?.beside !== beside) current = { locks: framedLocks() ?? beside, beside }
  return current.locks
}

/**
 * As `followPage`, for a user of these locks. If other code removes the frame, that counts as a
 * short freeze.
 */
export function followAwake(listener: (change: PageChange) => void): () => void {
  const stop = followPage(listener)
  followers.add(listener)
  return () => {
    stop()
    followers.delete(listener)
  }
}

function framedLocks(): LockManager | undefined {
  const { frame, remove } = addEmptyFrame()
  const realm = frame.contentWindow
  const locks = realm?.navigator.locks
  const end = (): void => {
    stopFollowing()
    realm?.removeEventListener('pagehide', onHide)
    if (current?.locks === locks) current = undefined
    remove()
  }
  const stopFollowing = followPage(change => change.type === 'freeze' && !change.isFinal && end())
  // The event also comes when the whole page is unloaded, and before the frame is detached.
  const onHide = (): void =>
    queueMicrotask(() => {
      if (frame.contentWindow === realm) return
      end()
      for (const change of [{ type: 'freeze', isFinal: false }, { type: 'resume' }] as const)
        for (const follower of [...followers]) follower(change)
    })
  realm?.addEventListener('pagehide', onHide)
  return locks
}
