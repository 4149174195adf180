/**
 * The frame around the panels: their tabs, the choice of a space, and the health of the room. A
 * panel is created when it is first shown, and reads only while it is shown.
 */
import controls from './controls.css?raw'
import { el, setChoices, setData, setText } from './dom.ts'
import layout from './frame.css?raw'
import type { PanelName } from './options.ts'
import { documentsPanel } from './panels/documents.ts'
import { keysPanel } from './panels/keys.ts'
import { draftsPanel, livePanel, presencePanel, timersPanel } from './panels/lists.ts'
import type { Panel, PanelContext } from './panels/panel.ts'
import room from './panels/room.css?raw'
import { roomPanel } from './panels/room.ts'
import { poll } from './poll.ts'
import { problemOf } from './problem.ts'
import type { Answer, Source } from './source/source.ts'

export const panels: Readonly<Record<PanelName, readonly [string, (context: PanelContext) => Panel]>> = {
  documents: ['Documents', documentsPanel],
  keys: ['Keys', keysPanel],
  live: ['Live queries', livePanel],
  drafts: ['Drafts', draftsPanel],
  timers: ['Timers', timersPanel],
  presence: ['Presence', presencePanel],
  room: ['Room', roomPanel],
}

const healths = {
  solo: ['Alone', 'good'],
  ok: ['Healthy', 'good'],
  electing: ['Electing', 'warn'],
  'no-quorum': ['No quorum', 'bad'],
  left: ['Left', 'warn'],
} as const

/** A room with a full witness has a leader, but takes no writes. */
function healthOf({ health, witness = 'ok' }: Answer<'overview'>['status']): readonly [string, string] {
  if (witness === 'ok' || witness === 'joining') return healths[health]
  return health === 'no-quorum' ? [`No quorum, witness ${witness}`, 'bad'] : [`Witness ${witness}`, 'warn']
}

export interface FrameOptions {
  readonly names: readonly PanelName[]
  readonly first?: string | undefined
  readonly pageRows: number
  /** Stand at the end of the head. */
  readonly extras?: readonly HTMLElement[]
  readonly onChosen?: (name: PanelName) => void
}

export interface Frame {
  readonly element: HTMLElement
  start(): void
  stop(): void
  /** The data or the room has changed. */
  changed(): void
  focus(): void
}

/**
 * Creates an element whose content the styles of the page do not reach. A Content-Security-Policy
 * forbids style elements, but not style sheets that a script has constructed.
 */
export function createHost(): { readonly host: HTMLElement; readonly root: HTMLElement } {
  const host = document.createElement('harmonydb-devtools')
  const shadow = host.attachShadow({ mode: 'open' })
  const sheet = new CSSStyleSheet()
  sheet.replaceSync(controls + layout + room)
  shadow.adoptedStyleSheets = [sheet]
  // The shortcuts of the app are not meant for what is typed here.
  for (const type of ['keydown', 'keyup', 'keypress', 'paste', 'input'])
    shadow.addEventListener(type, event => event.stopPropagation())
  return { host, root: shadow.appendChild(el('div', { class: 'root' })) }
}

export function createFrame(source: Source, { names, first, pageRows, extras = [], onChosen }: FrameOptions): Frame {
  const tabs = names.map(name => el('button', { type: 'button', role: 'tab', id: `tab-${name}` }, panels[name][0]))
  const list = el('div', { class: 'tabs', role: 'tablist', 'aria-label': 'Panels' }, ...tabs)
  const spaces = el('select', { 'aria-label': 'Space', hidden: true })
  const health = el('span', { class: 'pill', role: 'status', hidden: true })
  const head = el('header', {}, list, el('div', { class: 'bar' }, spaces, health, ...extras))
  const body = el('div', { class: 'body', role: 'tabpanel' })
  const made = new Map<string, Panel>()
  let chosen = names.find(name => name === first) ?? names[0]!
  let shown: Panel | undefined
  let isGuest = false

  const overview = poll(
    () => source.overview(),
    showOverview,
    error => showHealth(problemOf(error).code, 'bad'),
    { isCheap: true },
  )

  function showHealth(text: string, tone: string): void {
    health.hidden = false
    setText(health, text)
    setData(health, 'tone', tone)
  }

  function showOverview({ status, spaces: all }: Answer<'overview'>): void {
    isGuest = status.guest !== undefined || status.access !== undefined
    const [text, tone] = healthOf(status)
    const role = status.access === 'member' ? 'Member' : status.access === false ? 'No access' : 'Guest'
    showHealth(isGuest ? `${role}, ${tone === 'good' ? 'online' : 'offline'}` : text, tone)
    const before = spaces.value
    setChoices(spaces, [['', 'The database'], ...all.map(([id, label]) => [id, `Space ${label}`] as const)])
    spaces.hidden = all.length === 0
    if (spaces.value !== before) show(chosen)
  }

  function hide(): void {
    for (const one of shown?.polls ?? []) one.stop()
    shown = undefined
    body.replaceChildren()
  }

  function show(name: PanelName): void {
    hide()
    chosen = name
    for (const [i, tab] of tabs.entries()) {
      tab.setAttribute('aria-selected', String(names[i] === name))
      tab.tabIndex = names[i] === name ? 0 : -1
    }
    const id = `${name} ${spaces.value}`
    shown = made.get(id) ?? panels[name][1]({ source, space: spaces.value, pageRows, isGuest: () => isGuest })
    made.set(id, shown)
    body.setAttribute('aria-label', panels[name][0])
    body.append(shown.element)
    for (const one of shown.polls) one.start()
    onChosen?.(name)
  }

  const focus = (): void => tabs[names.indexOf(chosen)]?.focus()
  for (const [i, tab] of tabs.entries()) tab.addEventListener('click', () => show(names[i]!))
  list.addEventListener('keydown', event => {
    const at = names.indexOf(chosen)
    const to = { ArrowLeft: at - 1, ArrowRight: (at + 1) % names.length, Home: 0, End: -1 }[event.key]
    if (to === undefined) return
    event.preventDefault()
    show(names.at(to)!)
    focus()
  })
  spaces.addEventListener('change', () => show(chosen))
  head.hidden = names.length === 1 && extras.length === 0
  if (head.hidden) body.removeAttribute('role')

  return {
    element: el('div', { class: 'frame' }, head, body),
    start() {
      overview.start()
      show(chosen)
    },
    stop() {
      overview.stop()
      hide()
    },
    changed() {
      for (const one of [overview, ...(shown?.polls ?? [])]) one.soon()
    },
    focus,
  }
}
