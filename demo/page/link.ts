/** Reads the link of a room from the page's address, and tells the visitor if it is damaged. */
import { isHarmonyError } from 'harmonydb'
import { el } from '../../integrations/devtools/dom.ts'
import { decodeLink } from '../../src/kv/encoding/link.ts'

export interface Link {
  readonly text: string
  /** The name of its room. */
  readonly room: string
}

/**
 * A damaged link replaces the page's content by a notice. The promise then stays pending, so that
 * the page opens no database, and shows no other room in place of the one that was meant.
 */
export async function linkIn({ hash, pathname }: URL): Promise<Link | undefined> {
  if (hash === '' || document.getElementById(hash.slice(1)) !== null) return undefined
  try {
    return { text: hash, room: decodeLink(hash).room }
  } catch (error) {
    if (!isHarmonyError(error, 'VALIDATION')) throw error
    showDamage(pathname)
    return new Promise(() => {})
  }
}

function showDamage(ownPage: string): void {
  const advice = el('p', {}, 'Copy all of it again, or ', el('a', { href: ownPage }, 'start without a link'), '.')
  const text = el('div', {}, el('h2', {}, 'This link is damaged or incomplete'), advice)
  document
    .querySelector('main')!
    .replaceChildren(el('div', { class: 'banner', 'data-tone': 'bad', role: 'alert' }, text))
  document.querySelector('footer')?.remove()
  // A corrected link differs only behind the `#`, so the browser would not load the page again.
  addEventListener('hashchange', () => location.reload())
}
