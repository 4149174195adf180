/** The box office with a witness. Each till is a new device, and a closed one is gone for good. */
import type { OpenOptions } from 'harmonydb'
import { onPress, setAvailable } from '../../integrations/devtools/dom.ts'
import { type Hall, openHall } from '../office/hall.ts'
import { createPane } from '../office/pane.ts'
import { Till } from '../office/till.ts'
import { button, part } from '../page/parts.ts'
import { PagePeer } from '../page/peer.ts'
import type { Room } from '../page/room.ts'
import { showSource } from '../page/source.ts'
import { join, share } from './sharing.ts'
import code from './sharing.ts?raw'
import { watchStoredLog } from './stored-log.ts'
import { showStoredLog } from './stored-panel.ts'

/** The people without a till. The next one comes first. */
const idle = ['Ada', 'Bob', 'Cleo']
const peers = new Set<PagePeer<Hall>>()
let watched: string | undefined

const openInMemory = (device: OpenOptions) => openHall({ ...device, storage: 'memory' })

const hasLink = (): boolean => location.hash.includes('#hl1_')

const room: Room = {
  name: 'witness',
  isGuest: false,
  async join(hall: Hall) {
    const link = hasLink() ? location.hash : await share(hall)
    if (watched === undefined) watchStoredLog(link, showStoredLog)
    watched = link
    if (hasLink()) return join(hall, link)
    // Until the witness has the hall, the link would lead nowhere without this till.
    await hall.cluster.setWitness(true)
    history.replaceState(null, '', `#${link}`)
  },
}

function openTill(): void {
  const name = idle.shift()!
  const peer = new PagePeer(name, room, openInMemory, () => {
    till.update()
    pane.update()
    if (peer.state === 'closed') {
      if (pane.element.contains(document.activeElement)) button('open-till').focus()
      pane.element.remove()
      if (peers.delete(peer)) idle.push(name)
    }
    showButtons()
  })
  const till: Till = new Till(peer, () => pane.update())
  const pane = createPane(till)
  peers.add(peer)
  part('tills', HTMLElement).append(pane.element)
  void peer.start()
}

function showButtons(): void {
  const isShared = hasLink()
  setAvailable(button('open-till'), isShared && idle.length > 0)
  setAvailable(button('close-all'), isShared && peers.size > 0 && [...peers].every(({ db }) => db !== undefined))
}

onPress(button('open-till'), openTill)
onPress(button('close-all'), () => {
  for (const peer of peers) peer.kill()
})
addEventListener('hashchange', () => location.reload())
// Leaving the page closes its databases.
addEventListener('pageshow', event => {
  if (event.persisted) location.reload()
})
showSource(part('source', HTMLElement), code)
openTill()
