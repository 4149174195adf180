/** The box office with a witness. Each till is a new device, and a closed one is gone for good. */
import { isHarmonyError, type OpenOptions } from 'harmonydb'
import { el, onPress, setAvailable } from '../../integrations/devtools/dom.ts'
import type { Hall } from '../office/hall.ts'
import { reachable } from '../office/invitation.ts'
import { createPane } from '../office/pane.ts'
import { Till } from '../office/till.ts'
import { linkIn } from '../page/link.ts'
import { button, part } from '../page/parts.ts'
import { PagePeer } from '../page/peer.ts'
import type { Room } from '../page/room.ts'
import { signalUrlOf } from '../page/settings.ts'
import { showSource } from '../page/source.ts'
import { create, invite, open } from './sharing.ts'
import code from './sharing.ts?raw'
import { showSpectators } from './spectators-panel.ts'
import { watchStoredLog } from './stored-log.ts'
import { showStoredLog } from './stored-panel.ts'

/** The first names that no till of this page has. The next one comes first. */
const idle = ['Ada', 'Bob', 'Cleo']
const peers = new Set<PagePeer<Hall>>()
const tills = new Set<Till>()
let watched: string | undefined

const page = new URL(location.href)
await linkIn(page)
const outside = reachable(page)
/** Links contain these addresses, and a phone cannot use that of this computer's loopback. */
const via = [...new Set([page, outside ?? page].flatMap(address => signalUrlOf(address) ?? []))]

const hasLink = (): boolean => location.hash.includes('hl1_')

async function openInMemory({ worker, cacheBytes, onEvent }: OpenOptions): Promise<Hall> {
  const device = { worker, cacheBytes, onEvent, storage: 'memory' } as const
  if (hasLink()) return open(device, location.hash)
  try {
    return await create(device, via)
  } catch (error) {
    // Without a hall, there is no link with which to ask the witness.
    if (isHarmonyError(error, 'VALIDATION')) showStoredLog({ type: 'none' })
    if (isHarmonyError(error, 'TIMEOUT')) showStoredLog({ type: 'down' })
    throw error
  }
}

const room: Room = {
  name: 'witness',
  isGuest: false,
  async join(hall: Hall) {
    const link = hasLink() ? location.hash : await hall.cluster.share()
    if (watched === undefined) watchStoredLog(link, showStoredLog)
    watched = link
    // `openRoom` joins in the background, and this waits for that.
    if (hasLink()) return hall.cluster.join(link)
    await invite(hall)
    history.replaceState(null, '', `#${link}`)
  },
}

const updateSpectators = showSpectators(() => [...peers].find(({ isOnline }) => isOnline)?.db, outside)

function openTill(): void {
  const firstName = idle.shift()!
  // A buyer can return their own seats, and other browsers use the same first names.
  const name = `${firstName} ${10_000 + Math.floor(Math.random() * 90_000)}`
  const peer = new PagePeer(name, room, openInMemory, () => {
    till.update()
    pane.update()
    if (peer.state === 'closed') {
      if (pane.element.contains(document.activeElement)) button('open-till').focus()
      pane.element.remove()
      if (peers.delete(peer)) idle.push(firstName)
      if (tills.delete(till)) showUndecided(till)
    }
    showButtons()
    updateSpectators()
  })
  const till: Till = new Till(peer, () => pane.update())
  const pane = createPane(till)
  peers.add(peer)
  tills.add(till)
  part('tills', HTMLElement).append(pane.element)
  void peer.start()
}

/** A till keeps its requests in memory. One that it has sent already may still take place. */
function showUndecided({ name, undecided }: Till): void {
  if (undecided.length === 0) return
  const seats = `${undecided.length === 1 ? 'seat' : 'seats'} ${new Intl.ListFormat('en').format(undecided.map(String))}`
  const text = `${name}’s till closed without an answer for ${seats}. What it had not sent yet is lost.`
  part('undecided', HTMLElement).append(el('p', {}, text))
}

function showButtons(): void {
  const isShared = hasLink()
  setAvailable(button('open-till'), isShared && idle.length > 0)
  const isOpening = [...peers].some(({ db, state }) => db === undefined && state === 'opening')
  setAvailable(button('close-all'), isShared && peers.size > 0 && !isOpening)
}

onPress(button('open-till'), openTill)
onPress(button('close-all'), () => {
  for (const peer of peers) peer.kill()
})
addEventListener('hashchange', () => location.reload())
addEventListener('beforeunload', event => {
  if ([...tills].some(({ undecided }) => undecided.length > 0)) event.preventDefault()
})
// Leaving the page closes its databases.
addEventListener('pageshow', event => {
  if (event.persisted) location.reload()
})
showSource(part('source', HTMLElement), code)
openTill()
