/** The panel of the room: what this peer or guest is there, the members, and the links to them. */
import { type Adopters, findAdopters } from '../adopted.ts'
import { action, el, setAvailable } from '../dom.ts'
import { countOf, formatBytes, formatCount, shortId } from '../format.ts'
import { poll } from '../poll.ts'
import { problemText } from '../problem.ts'
import type { Answer } from '../source/source.ts'
import { createMembers } from './members.ts'
import { createAlert, type Panel, type PanelContext } from './panel.ts'

export function roomPanel({ source, isGuest }: PanelContext): Panel {
  const alert = createAlert()
  const members = createMembers(to => void alert.during(source.transferLeadership({ to })))
  const facts = el('dl', { class: 'facts', 'data-testid': 'facts' })
  const checks = el('ul', { class: 'checks', 'aria-live': 'polite' })
  const test = action('Test the links', () => void alert.during(diagnose()), { hidden: true })
  let shown = ''
  let latest: Answer<'room'> | undefined
  let adopters: Adopters = new Map()

  function showFacts(all: Readonly<Record<string, string | undefined>>): void {
    const known = Object.entries(all).flatMap(([name, text]) => (text === undefined ? [] : [[name, text] as const]))
    // Replacing them would end a selection of their text.
    if (shown === known.join()) return
    shown = known.join()
    facts.replaceChildren(...known.map(([name, text]) => el('div', {}, el('dt', {}, name), el('dd', {}, text))))
  }

  async function diagnose(): Promise<void> {
    setAvailable(test, false)
    const diagnosis = await source.diagnose().finally(() => setAvailable(test, true))
    const lines = diagnosis.checks.map(({ result, step, subject, message, advice }) => {
      const text = [subject, message, advice].filter(Boolean).join(': ')
      return el('li', { 'data-result': result }, el('b', {}, `${step}, ${result}`), ` ${text}`)
    })
    checks.replaceChildren(...lines)
  }

  const reading = poll(
    () => source.room(),
    room => {
      latest = room
      members.element.hidden = isGuest()
      test.hidden = isGuest() || room.status.room === undefined
      members.update(room.members, room.status, adopters)
      adoptions.soon()
      showFacts(factsOf(room, isGuest()))
    },
    error => {
      latest = undefined
      // The last list would go on naming a leader and live links.
      members.element.hidden = true
      showFacts({ Error: problemText(error) })
    },
    { isCheap: true },
  )
  // A busy browser takes seconds to list its locks, and the members must not wait for that.
  const adoptions = poll(
    () => findAdopters(latest?.adopted ?? []),
    found => {
      adopters = found
      if (latest !== undefined) members.update(latest.members, latest.status, adopters)
    },
    () => {},
    { isCheap: true },
  )
  const bar = el('div', { class: 'bar spread' }, facts, test)
  return {
    element: el('div', { class: 'room' }, bar, alert.element, checks, members.element),
    polls: [reading, adoptions],
  }
}

function factsOf({ status, storage, members }: Answer<'room'>, isGuest: boolean): Record<string, string | undefined> {
  const { room = isGuest ? undefined : 'none', guest, access, level } = status
  const stored = `${countOf(storage.keys, 'key')}, ${formatBytes(storage.bytes)}`
  const nameOf = (id: string) => (status.witness && !members.some(one => one.id === id) ? 'the witness' : shortId(id))
  const missing = status.waitingFor?.map(
    ({ id, lastSeenMs }) => `${nameOf(id)} since ${new Date(lastSeenMs).toLocaleString()}`,
  )
  if (!isGuest)
    return {
      Room: room,
      Witness: status.witness,
      Signalling: status.signalingDown ? 'down' : undefined,
      Conflict: status.roomConflict ? 'the room holds a second database' : undefined,
      'Waiting for': missing?.join('; ') || undefined,
      Level: level === undefined ? undefined : `${level} (format version)`,
      Applied: formatCount(status.appliedIndex),
      Data: stored,
    }
  return {
    Room: room,
    Access: access === false ? 'none' : (access ?? 'guest'),
    User: guest?.id,
    Host: guest && shortId(guest.host),
    'Version of the rules': guest?.rules.toString(),
    Copy: access === 'member' ? stored : undefined,
  }
}
