/**
 * Which members are closed tabs, whose replicas run in other tabs. Only the adopter knows that. So
 * its devtools hold a Web Lock for each replica, which all tabs see and which ends with the page.
 */

const prefix = 'harmonydb-devtools/adopted/'

/** Where each of these replicas runs, by the id of its member. */
export type Adopters = ReadonlyMap<string, 'this tab' | 'another tab'>

/** Returns a function that takes the ids of all replicas that this tab runs now. */
export function createAnnouncer(): (adopted: readonly string[]) => void {
  const releases = new Map<string, () => void>()
  return adopted => {
    for (const [id, release] of releases) {
      if (adopted.includes(id)) continue
      releases.delete(id)
      release()
    }
    for (const id of adopted) {
      if (releases.has(id)) continue
      const released = new Promise<void>(release => releases.set(id, release))
      void navigator.locks.request(prefix + id, { mode: 'shared' }, () => released)
    }
  }
}

export async function findAdopters(adoptedHere: readonly string[]): Promise<Adopters> {
  // Where a page may not use locks, no tab adopts.
  const locks = await navigator.locks?.query().catch(() => undefined)
  const all = (locks?.held ?? []).flatMap(({ name }) => (name?.startsWith(prefix) ? [name.slice(prefix.length)] : []))
  return new Map([...all, ...adoptedHere].map(id => [id, adoptedHere.includes(id) ? 'this tab' : 'another tab']))
}
