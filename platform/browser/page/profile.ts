/**
 * The id that all tabs of this origin in one browser profile have in common. They vanish together,
 * so they are one failure domain.
 *
 * Local storage keeps the id, but shows other tabs a write only after a while. So tabs that find
 * none agree under a Web Lock, and each shows the result in the name of another lock.
 */
import { holdLock } from '../tabs/presence.ts'
import type { Opening } from './opening.ts'
import { followPage } from './page-lifecycle.ts'
import { pageLocks } from './page-locks.ts'
import { generateSecret } from './secret.ts'
import { ofCore } from './waits.ts'

const key = 'harmonydb/profile'
const lockName = 'harmonydb:profile'
const shownPrefix = `${lockName}:`
/** A frozen tab may keep the lock. A second id only costs the room some voters. */
const waitMsMax = 5000

/** Undefined if local storage is blocked. The tab then counts as a browser of its own. */
export async function profileId(opening: Opening): Promise<string | undefined> {
  try {
    const known = localStorage.getItem(key)
    if (known !== null) return known
    opening.step(ofCore.locks)
    const id = await agree(opening).catch(storedOrNew)
    localStorage.setItem(key, id)
    return id
  } catch {
    return undefined
  }
}

const storedOrNew = (): string => localStorage.getItem(key) ?? generateSecret()

async function agree(opening: Opening): Promise<string> {
  const locks = pageLocks()
  return locks.request(lockName, { signal: AbortSignal.timeout(waitMsMax) }, async () => {
    const { held = [] } = await locks.query()
    const id = held.find(({ name }) => name?.startsWith(shownPrefix))?.name?.slice(shownPrefix.length) ?? storedOrNew()
    const shown = holdLock(shownPrefix + id, 'shared', locks)
    opening.onEnd(shown.release)
    // A lock would keep the page out of the back/forward cache.
    opening.onEnd(followPage(({ type }) => type === 'freeze' && shown.release()))
    await shown.held
    return id
  })
}
