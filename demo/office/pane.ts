/** A till on the screen: its seats, what became of the last request, and the ways to break it. */
import { el, onPress, setAvailable, setData, setText } from '../../integrations/devtools/dom.ts'
import { seats, seatsPerRow } from './seats.ts'
import { isRefusal, type Outcome, type Till } from './till.ts'

export interface Pane {
  readonly element: HTMLElement
  update(): void
}

export function createPane(till: Till): Pane {
  const { name, peer } = till
  const buttons = Array.from({ length: seats }, (_, i) => {
    const made = el('button', { type: 'button', class: 'seat', 'data-seat': i + 1, tabindex: i === 0 ? 0 : -1 })
    made.addEventListener('click', () => till.press(i + 1))
    return made
  })
  const hall = el('div', { class: 'hall', role: 'group', 'aria-label': `Seats at ${name}’s till` }, ...buttons)
  moveWithArrows(hall, buttons)
  const badge = el('span', { class: 'badge', 'data-testid': 'leads', title: 'The others agree on its order of sales' })
  const message = el('p', { class: 'message', 'data-testid': 'message', role: 'status' })
  const plug = el(
    'button',
    { type: 'button', class: 'switch', role: 'switch', 'aria-label': `Unplug ${name}`, 'data-testid': 'unplug' },
    el('span', { class: 'switch-track', 'aria-hidden': 'true' }, el('span', { class: 'switch-knob' })),
    el('span', {}, 'Unplug'),
  )
  const close = el('button', { type: 'button', class: 'small', 'data-testid': 'close' })
  onPress(plug, () => peer.unplug(peer.state !== 'unplugged'))
  const isOpen = (): boolean => peer.state !== 'closed' && peer.state !== 'failed'
  onPress(close, () => (isOpen() ? peer.kill() : void peer.start()))
  const element = el(
    'section',
    { class: 'till', 'data-testid': 'till', 'data-name': name, 'aria-label': `${name}’s till` },
    el('div', { class: 'till-head' }, el('h2', {}, personMark(name), titleOf(name)), badge, plug, close),
    hall,
    message,
  )

  return {
    element,
    update() {
      const { state } = peer
      setData(element, 'state', state)
      setData(badge, 'role', peer.leads ? 'leader' : 'none')
      setText(badge, peer.leads ? 'leads' : '')
      badge.hidden = !peer.leads
      plug.setAttribute('aria-checked', String(state === 'unplugged'))
      setAvailable(plug, state === 'ready' || state === 'unplugged')
      const action = isOpen() ? 'Close' : 'Open'
      setText(close, action)
      close.setAttribute('aria-label', `${action} ${name}’s till`)
      setAvailable(close, state !== 'opening')
      const { outcome } = till
      setData(message, 'kind', outcome.kind)
      setText(message, sentence(till))
      buttons.forEach((seat, i) => {
        showSeat(seat, till, i + 1, isRefusal(outcome) && 'seat' in outcome && outcome.seat === i + 1)
      })
    },
  }
}

const personMark = (name: string): HTMLElement =>
  el('span', { class: 'person', 'data-person': personOf(name), 'aria-hidden': 'true' }, name.slice(0, 1))

function titleOf(name: string): HTMLElement {
  const [word = '', number] = name.split(' ')
  return el('span', {}, word, ...(number === undefined ? [] : [' ', el('small', {}, number)]))
}

/** The colour goes by the first word of a name, which a number may follow. */
export const personOf = (name: string): string => name.split(' ', 1)[0]!.toLowerCase()

function showSeat(seat: HTMLButtonElement, till: Till, number: number, isRefused: boolean): void {
  const request = till.requestFor(number)
  const waits = request !== undefined
  const holder = till.holders.get(number)
  const shown = waits && holder === undefined ? till.name : holder
  setData(seat, 'person', shown === undefined ? '' : personOf(shown))
  setData(seat, 'state', isRefused ? 'refused' : waits ? 'waiting' : holder === undefined ? 'free' : 'sold')
  setData(seat, 'mine', String(shown === till.name))
  setText(seat, shown === undefined ? String(number) : shown.slice(0, 1))
  const label = waits ? request : holder === undefined ? 'free' : holder === till.name ? 'yours' : `${holder}’s`
  const text = `Seat ${number}, ${label}`
  if (seat.ariaLabel !== text) seat.ariaLabel = text
}

function sentence({ outcome, peer }: Till): string {
  if (peer.state === 'failed') return peer.problem
  if (peer.state === 'opening') return 'Opening …'
  if (peer.state === 'closed') return 'This till is closed.'
  if (isRefusal(outcome) || peer.isOnline) return resultOf(outcome)
  return `${peer.state === 'unplugged' ? 'Unplugged' : 'No leader in reach'}. What you choose now waits.`
}

function resultOf(outcome: Outcome): string {
  switch (outcome.kind) {
    case 'idle':
      return 'Choose a seat.'
    case 'sold':
      return `Seat ${outcome.seat} is yours.`
    case 'returned':
      return `Seat ${outcome.seat} is free again.`
    case 'refused':
      return `Seat ${outcome.seat}: ${outcome.reason}.`
    case 'void':
      return `Seat ${outcome.seat} was sold twice! ${outcome.holder} has it, too.`
  }
}

/** The seats are one stop of the Tab key. */
function moveWithArrows(hall: HTMLElement, buttons: readonly HTMLButtonElement[]): void {
  const steps: Readonly<Record<string, number>> = {
    ArrowLeft: -1,
    ArrowRight: 1,
    ArrowUp: -seatsPerRow,
    ArrowDown: seatsPerRow,
  }
  const choose = (seat: HTMLButtonElement): void => {
    for (const button of buttons) button.tabIndex = button === seat ? 0 : -1
  }
  hall.addEventListener('focusin', ({ target }) => {
    if (target instanceof HTMLButtonElement) choose(target)
  })
  hall.addEventListener('keydown', event => {
    const step = steps[event.key]
    const at = buttons.indexOf(document.activeElement as HTMLButtonElement)
    const next = step === undefined ? undefined : buttons[at + step]
    if (next === undefined) return
    event.preventDefault()
    next.focus()
  })
}
