/** Starts the box office: three tills on this page, or one more in a hall that is open already. */
import { onPress, setAvailable, setData, setText } from '../../integrations/devtools/dom.ts'
import { pause } from '../page/pace.ts'
import { button, part } from '../page/parts.ts'
import { PagePeer, startAll } from '../page/peer.ts'
import { findRoom } from '../page/room.ts'
import { showSource } from '../page/source.ts'
import { awayForAWhile, bothAtOnce, closeLeader } from './acts.ts'
import { openHall } from './hall.ts'
import code from './hall.ts?raw'
import { showInvitation } from './invitation.ts'
import { createPane } from './pane.ts'
import { Till } from './till.ts'
import { showVisitor } from './visitor.ts'

const people = ['Ada', 'Bob', 'Cleo'] as const
/** A visitor who has touched nothing by then sees the first play unasked. */
const patienceMs = 6_000

let isTouched = false
for (const type of ['pointerdown', 'keydown'] as const)
  addEventListener(type, () => (isTouched = true), { once: true, capture: true })

const address = new URL(location.href)
const room = await findRoom('hall', address)
const names = room.isGuest ? [guestName()] : people
const tills = names.map(name => {
  const peer = new PagePeer(name, room, openHall, () => {
    till.update()
    show()
  })
  const till: Till = new Till(peer, () => show())
  return till
})
const panes = tills.map(createPane)
part('tills', HTMLElement).replaceChildren(...panes.map(({ element }) => element))

const acts = [
  { name: 'act-both', run: () => bothAtOnce(tills) },
  { name: 'act-away', run: () => awayForAWhile(tills) },
  { name: 'act-close', run: () => closeLeader(tills) },
] as const
let isPlaying = false
let hasEmptyingFailed = false

function show(): void {
  for (const pane of panes) pane.update()
  // A till that is closed or cut off may have missed returns.
  const online = tills.filter(({ peer, sold }) => peer.isOnline && sold !== undefined)
  const sold = Math.max(...(online.length > 0 ? online : tills).map(till => till.sold ?? 0))
  const total = part('total', HTMLElement)
  setData(total, 'sold', String(sold))
  const many = sold === 1 ? '1 seat' : `${sold} seats`
  const none = tills.some(till => till.isInformed) ? 'All seats are free.' : ''
  setText(total, sold === 0 ? none : `${many} sold. No server has seen ${sold === 1 ? 'it' : 'them'}.`)
  const ready = tills.filter(({ peer }) => peer.state === 'ready').length
  for (const { name } of acts) setAvailable(button(name), ready > 1 && !isPlaying)
  setAvailable(button('empty'), sold > 0 && online.length > 0)
  if (sold === 0) hasEmptyingFailed = false
  const problem = hasEmptyingFailed ? 'No leader has confirmed your last “Empty the hall”.' : ''
  setText(part('empty-note', HTMLElement), sold > 0 && online.length === 0 ? 'That needs a leader.' : problem)
}

async function play(run: () => void | Promise<void>): Promise<void> {
  isPlaying = true
  for (const till of tills) till.forget()
  show()
  try {
    await run()
  } finally {
    isPlaying = false
    show()
  }
}

/** Plays the first act for a visitor who only looks, if the hall is new. */
async function playUnasked(): Promise<void> {
  while (tills.some(({ peer }) => peer.state === 'opening')) await pause(100)
  await pause(patienceMs)
  if (!isTouched && tills.every(({ holders }) => holders.size === 0)) await play(() => bothAtOnce(tills))
}

function guestName(): string {
  const place = 'harmonydb-demo/guest'
  const name = sessionStorage.getItem(place) ?? `Guest ${100 + Math.floor(Math.random() * 900)}`
  sessionStorage.setItem(place, name)
  return name
}

for (const { name, run } of acts) onPress(button(name), () => void play(run))
onPress(button('empty'), async () => {
  try {
    await tills.find(({ peer }) => peer.isOnline)!.peer.db!.collections.sales.deleteMany({})
    hasEmptyingFailed = false
  } catch {
    hasEmptyingFailed = true
  }
  show()
})
const careless = part('careless', HTMLInputElement)
careless.addEventListener('change', () => {
  for (const till of tills) till.careless = careless.checked
})
// The link of another hall differs only behind the `#`, so the browser would not load the page
// again.
addEventListener('hashchange', () => location.reload())
// Leaving the page closes its databases, so a page from the back/forward cache opens them again.
addEventListener('pageshow', event => {
  if (event.persisted) location.reload()
})
document.body.dataset.guest = String(room.isGuest)
showSource(part('source', HTMLElement), code)
const peers = tills.map(({ peer }) => peer)
void showInvitation(peers, address)
void showVisitor()
show()
await startAll(peers)
if (!room.isGuest) void playUnasked()
