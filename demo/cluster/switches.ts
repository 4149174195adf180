/** The switches for IndexedDB and WebRTC. Below each stands what the database really uses. */
import { onPress, setAvailable, setText } from '../../integrations/devtools/dom.ts'
import { countOf } from '../../integrations/devtools/format.ts'
import type { Member } from '../../src/api/types.ts'
import { button, part } from '../page/parts.ts'
import { errorText } from '../page/session.ts'
import { readSettings } from '../page/settings.ts'
import { addressWith } from './address.ts'
import type { PageContext } from './page-context.ts'
import { linkByWebRtc } from './webrtc-links.ts'

export interface Switches {
  update(members: readonly Member[]): void
}

const linkNames: Readonly<Record<NonNullable<Member['link']>, string>> = {
  webrtc: 'over WebRTC',
  browser: 'within the browser',
  websocket: 'over a WebSocket',
  relay: 'through the signalling server',
  tcp: 'over TCP',
}

const asked = () => readSettings(new URL(location.href))

/** @param changed The page's address has changed. */
export function createSwitches(page: PageContext, changed: () => void): Switches {
  const { storage, room } = asked()
  button('indexeddb').ariaChecked = String(storage === 'indexeddb' && isSecureContext)
  // A page of plain HTTP keeps its data in memory.
  setAvailable(button('indexeddb'), isSecureContext)
  onPress(button('indexeddb'), () =>
    location.replace(addressWith({ storage: storage === 'auto' ? 'indexeddb' : undefined })),
  )

  // A link has two ends, so this switch moves in all tabs of the room.
  const tabs = new BroadcastChannel(`harmonydb-demo:link:${room}`)
  const setWebRtc = (isOn: boolean): void => {
    history.replaceState(null, '', addressWith({ link: isOn ? 'webrtc' : undefined }))
    changed()
  }
  tabs.onmessage = ({ data }: MessageEvent<boolean>) => setWebRtc(data)
  onPress(button('webrtc'), () => {
    setWebRtc(!asked().wantsWebRtc)
    tabs.postMessage(asked().wantsWebRtc)
  })

  let unlink: (() => void) | undefined
  return {
    update(members) {
      const { wantsWebRtc } = asked()
      const session = page.session()
      if (wantsWebRtc && session?.alive)
        unlink ??= linkByWebRtc(session.db.cluster, error =>
          page.log.replace('webrtc', 'error', `WebRTC: ${errorText(error)}`),
        )
      else {
        unlink?.()
        unlink = undefined
      }
      const links = members.flatMap(({ state, link }) => (session?.alive && state === 'connected' ? [link] : []))
      button('webrtc').ariaChecked = String(wantsWebRtc)
      setText(part('links-line', HTMLElement), `In use: ${linksText(links)}.`)
      part('webrtc-note', HTMLElement).hidden = !wantsWebRtc || !links.includes('browser')
    },
  }
}

function linksText(links: readonly Member['link'][]): string {
  const kinds = [...new Set(links)].sort().map(kind => {
    const many = countOf(links.filter(link => link === kind).length, 'link')
    return `${many} ${kind === undefined ? 'still trying WebRTC' : linkNames[kind]}`
  })
  return kinds.join(', ') || 'no links'
}
