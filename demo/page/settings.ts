/**
 * Settings from the page's address: `?room=`, `?secret=`, `?storage=indexeddb`, `?link=webrtc` and
 * `?signal=` (a WebSocket address, `none`, or nothing for the page's own origin). The default
 * secret is public on purpose: it protects nothing, and only lets the demo start with one click.
 */

export const publicSecret = 'hs1_thissecretispublicsoitprotectsnothing'

/** Where the Node peer of `npm start` is. It alone votes there, so closing tabs stops nothing. */
export const serverRoom = 'demo'
/** Where only tabs are, so that each of them can lead, and crash. */
const tabsRoom = 'tabs'

export interface Settings {
  readonly room: string
  readonly secret: string
  readonly secretIsPublic: boolean
  /**
   * One store for each room, so that a tab that changes rooms does not carry data into the new one.
   */
  readonly storeName: string
  readonly storage: 'auto' | 'indexeddb'
  /** Also between the tabs of one browser. */
  readonly wantsWebRtc: boolean
}

export function readSettings(address: URL): Settings {
  const room = address.searchParams.get('room')?.trim() || tabsRoom
  const secret = address.searchParams.get('secret') || publicSecret
  return {
    room,
    secret,
    secretIsPublic: secret === publicSecret,
    storeName: `demo-${room.replace(/[^\w-]+/g, '_')}`,
    storage: address.searchParams.get('storage') === 'indexeddb' ? 'indexeddb' : 'auto',
    wantsWebRtc: address.searchParams.get('link') === 'webrtc',
  }
}

/** WebSocket signalling, in addition to the BroadcastChannel between tabs of one origin. */
export function signalUrlOf(address: URL): string | undefined {
  const asked = address.searchParams.get('signal')
  if (asked === 'none') return undefined
  if (asked) return asked
  if (address.protocol !== 'http:' && address.protocol !== 'https:') return undefined
  return `${address.protocol === 'https:' ? 'wss' : 'ws'}://${address.host}/signal`
}
