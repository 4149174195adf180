/** Brings other devices into the hall: a link, and the same as a QR code. */
import { encode } from 'uqr'
import { setText, svg } from '../../integrations/devtools/dom.ts'
import { part } from '../page/parts.ts'
import { invitationBy, type PagePeer } from '../page/peer.ts'

const lanPlace = 'harmonydb-demo/lan'
const ownMachine = new Set(['localhost', '127.0.0.1', '[::1]'])

/** @param page The page's address. `?lan=HOST`, from `npm start`, names this machine outside. */
export async function showInvitation(peers: readonly PagePeer[], page: URL): Promise<void> {
  const outside = reachable(page)
  const code = part('invite-code', SVGSVGElement)
  code.toggleAttribute('hidden', outside === undefined)
  setText(
    part('invite-text', HTMLElement),
    outside === undefined
      ? 'This page is served to this computer only. Stop it, and start it with “npm start -- --lan” to let phones in.'
      : 'Scan this with a phone. It becomes one more till, and nothing is installed.',
  )
  part('invite-link', HTMLAnchorElement).href = await invitationBy(peers, page)
  if (outside !== undefined) drawCode(code, await invitationBy(peers, outside))
}

/** The address of the page for other devices. Undefined if none can reach it. */
export function reachable(page: URL): URL | undefined {
  if (!ownMachine.has(page.hostname)) return page
  const host = page.searchParams.get('lan') ?? sessionStorage.getItem(lanPlace)
  if (host === null) return undefined
  // The links between the demo's pages do not carry it.
  sessionStorage.setItem(lanPlace, host)
  const outside = new URL(page)
  outside.hostname = host
  return outside
}

export function drawCode(picture: SVGSVGElement, text: string): void {
  const { data, size } = encode(text, { border: 2 })
  const dark = data.flatMap((row, y) => row.flatMap((isDark, x) => (isDark ? [`M${x} ${y}h1v1h-1z`] : [])))
  picture.setAttribute('viewBox', `0 0 ${size} ${size}`)
  picture.replaceChildren(svg('path', { d: dark.join('') }))
}
