/** Shows the link for spectators as a QR code, with a button that revokes it or makes a new one. */
import { onPress, setAvailable, setText } from '../../integrations/devtools/dom.ts'
import type { Hall } from '../office/hall.ts'
import { drawCode } from '../office/invitation.ts'
import { throttled } from '../page/pace.ts'
import { button, part } from '../page/parts.ts'
import { invite, revoke } from './sharing.ts'

type Invitation = { readonly type: 'unknown' | 'revoked' } | { readonly type: 'valid'; readonly link: string }

const lookEveryMs = 250

/**
 * @param owner A till that is online, if there is one.
 * @param outside The page's address for other devices.
 * @returns Call it after every change of a till. Another browser may have revoked the link.
 */
export function showSpectators(owner: () => Hall | undefined, outside: URL | undefined): () => void {
  const code = part('spectator-code', SVGSVGElement)
  const anchor = part('spectator-link', HTMLAnchorElement)
  let invitation: Invitation = { type: 'unknown' }
  let problem: string | undefined

  function sentence(): string {
    if (invitation.type === 'revoked') return 'The link is revoked. Its spectators see no further sales.'
    if (owner() === undefined) return 'Spectators see sales only while a till is open and online.'
    if (outside === undefined)
      return 'Spectators can only watch. For a QR code that phones can use, run “npm start -- --lan”.'
    return 'Scan this with a phone. It can watch the hall, and sell nothing.'
  }

  function show(): void {
    const isValid = invitation.type === 'valid'
    code.toggleAttribute('hidden', !isValid || outside === undefined)
    anchor.hidden = !isValid
    setText(part('spectator-text', HTMLElement), problem ?? sentence())
    setText(button('revoke'), invitation.type === 'revoked' ? 'Make a new link' : 'Revoke this link')
    setAvailable(button('revoke'), invitation.type !== 'unknown' && owner() !== undefined)
  }

  const look = throttled(lookEveryMs, async () => {
    // The visitor may close that till in this moment. Then the next change brings another look.
    const links = await owner()
      ?.cluster.guestLinks()
      .catch(() => undefined)
    if (links === undefined) return
    const link = links[0]?.link
    invitation = link === undefined ? { type: 'revoked' } : { type: 'valid', link }
    if (link !== undefined && anchor.hash !== `#${link}`) {
      anchor.hash = link
      if (outside !== undefined) drawCode(code, new URL(`spectator.html#${link}`, outside).href)
    }
    show()
  })

  onPress(button('revoke'), async () => {
    problem = undefined
    try {
      await (invitation.type === 'valid' ? revoke(owner()!, invitation.link) : invite(owner()!))
    } catch (error) {
      problem = `That has failed: ${(error as Error).message}`
    }
    update()
  })

  function update(): void {
    show()
    look()
  }
  return update
}
