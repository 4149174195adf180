/** A spectator of the box office. It holds a guest link, and watches through an open till. */
import { type ClusterStatus, isHarmonyError } from 'harmonydb'
import { el, setData, setText } from '../../integrations/devtools/dom.ts'
import { salesIn } from '../office/hall.ts'
import { personOf } from '../office/pane.ts'
import { seats } from '../office/seats.ts'
import { part } from '../page/parts.ts'
import { open } from './sharing.ts'

const sentences = {
  live: 'You are watching live.',
  unserved: 'No till is online. Sales appear here when one is.',
  down: 'The server cannot be reached. Sales appear here when it is back.',
  revoked: 'This link has been revoked. Ask for a new one.',
  invalid: 'This address has no link for spectators. The page “Witness” makes one.',
}

type State = keyof typeof sentences

function say(state: State | 'failed', text = sentences[state as State]): void {
  const message = part('message', HTMLElement)
  setData(part('watching', HTMLElement), 'state', state)
  setData(message, 'kind', state === 'live' ? 'sold' : state === 'unserved' || state === 'down' ? 'idle' : 'refused')
  setText(message, text)
}

function stateOf({ health, signalingDown }: ClusterStatus): State {
  if (health === 'ok') return 'live'
  if (health === 'left') return 'revoked'
  return signalingDown ? 'down' : 'unserved'
}

function seatOf(number: number, buyer: string | undefined): HTMLElement {
  const label = `Seat ${number}, ${buyer === undefined ? 'free' : `${buyer}’s`}`
  const sold = buyer === undefined ? {} : { 'data-state': 'sold', 'data-person': personOf(buyer) }
  return el('span', { class: 'seat', role: 'img', 'aria-label': label, ...sold }, buyer?.slice(0, 1) ?? String(number))
}

async function watch(link: string): Promise<void> {
  // The link of a till would make this page a till, too.
  if (!link.startsWith('#guest1_')) return say('invalid')
  // The status tells what the error events would.
  const hall = await open({ storage: 'memory', onEvent() {} }, link)
  hall.cluster.subscribe(status => say(stateOf(status)))
  salesIn(hall).subscribe(sales => {
    // Until a till has answered, no seat is shown, because none is known to be free.
    if (sales === undefined) return
    const buyers = new Map(sales.map(({ seat, buyer }) => [seat, buyer]))
    part('hall', HTMLElement).replaceChildren(
      ...Array.from({ length: seats }, (_, i) => seatOf(i + 1, buyers.get(i + 1))),
    )
  })
}

addEventListener('hashchange', () => location.reload())
// Leaving the page closes its database.
addEventListener('pageshow', event => {
  if (event.persisted) location.reload()
})
watch(location.hash).catch((error: Error) =>
  isHarmonyError(error, 'UNAUTHORIZED') ? say('revoked') : say('failed', error.message),
)
