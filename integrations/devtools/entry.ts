/** `harmonydb/devtools`: mounts the panels on the page of an app. */

import type { Database } from '../../src/api/types.ts'
import { HarmonyError } from '../../src/base/errors.ts'
import { optionsOf } from '../../src/kv/options/option-names.ts'
import { createAnnouncer } from './adopted.ts'
import { action, el, svg } from './dom.ts'
import { createFrame, createHost, type Frame, panels } from './frame.ts'
import type { DevtoolsOptions, OpenDatabase, PanelName } from './options.ts'
import { tracer } from './source/live-queries.ts'
import { insideOf } from './source/place.ts'
import { type Source, sourceOf } from './source/source.ts'
import { recall, remember } from './tab-memory.ts'

export type { DevtoolsOptions, PanelName } from './options.ts'

const checkMs = 500
const mounted = new Set<object>()
/** There is room for one floating panel. */
let unmountFloating: (() => void) | undefined

/**
 * Adds a panel to your page in which you can inspect the database. It shows documents, keys, live
 * queries, drafts, timers, presence and the room. It does nothing in a production build, or without
 * a page. A floating panel replaces the one before, and goes when its database closes.
 *
 * While it is closed, the panel reads nothing. It shares neither styles nor keystrokes with your
 * app, never renders stored text as HTML, and needs no exception in a Content Security Policy.
 * @returns Removes the panel.
 * @throws VALIDATION
 * @example
 * ```tsx
 * import { mountDevtools } from 'harmonydb/devtools'
 *
 * mountDevtools(db)
 * ```
 */
export function mountDevtools(database: OpenDatabase, options?: DevtoolsOptions): () => void {
  if (typeof document === 'undefined') return () => {}
  const { tracing, declared, isClosed } = insideOf(database)
  const { open, target, names, pageRows } = checked(options)
  if (isClosed) return () => {}
  const db = database as Database
  const { host, root } = createHost()
  const shown = { names, pageRows, first: declared.length === 0 ? 'keys' : undefined }
  const frame = target === undefined ? float(root, sourceOf(db), shown, open) : createFrame(sourceOf(db), shown)
  const announce = createAnnouncer()
  const unsubscribe = db.cluster.subscribe(() => {
    frame.changed()
    announceAdopted() // The timers of a hidden tab may be a minute late.
  })
  const check = setInterval(() => {
    announceAdopted()
    if (target === undefined && insideOf(db).isClosed) unmount()
  }, checkMs)

  function announceAdopted(): void {
    if (!names.includes('room')) return
    try {
      announce(db.status().adopted)
    } catch {
      announce([]) // The database has ended. The panel shows why.
    }
  }

  function unmount(): void {
    if (!mounted.delete(host)) return
    clearInterval(check)
    unsubscribe()
    announce([])
    frame.stop()
    host.remove()
    if (mounted.size === 0) delete tracing.tracer
  }

  mounted.add(host)
  tracing.tracer = tracer
  if (target === undefined) {
    unmountFloating?.()
    unmountFloating = unmount
    // Not in the body: a framework may own it, and a transform there would move the panel.
    document.documentElement.append(host)
  } else {
    root.append(frame.element)
    target.append(host)
    frame.start()
  }
  return unmount
}

function checked(options: DevtoolsOptions | undefined) {
  const all = Object.keys(panels) as PanelName[]
  const given = optionsOf(options, { open: 1, target: 1, panels: 1, pageRows: 1 })
  const { open, target, panels: names = all, pageRows = 25 } = given
  const wrong = (message: string) => new HarmonyError('VALIDATION', `mountDevtools: ${message}`)
  if (open !== undefined && typeof open !== 'boolean') throw wrong('open must be true or false')
  if (target !== undefined && target?.nodeType !== Node.ELEMENT_NODE) throw wrong('target must be an element')
  if (!Array.isArray(names) || names.length === 0 || !names.every(name => all.includes(name)))
    throw wrong(`panels must list some of ${all.join(', ')}`)
  if (!Number.isInteger(pageRows) || pageRows < 1 || pageRows > 500) throw wrong('pageRows must be from 1 to 500')
  return { open, target, names: names as readonly PanelName[], pageRows }
}

/** A button in a corner, which opens the frame over the lower part of the page. */
function float(root: HTMLElement, source: Source, shown: Parameters<typeof createFrame>[1], open?: boolean): Frame {
  const launcher = action('', () => toggle(true), { class: 'launcher', 'aria-label': 'Open HarmonyDB devtools' })
  launcher.append(
    svg(
      'svg',
      { viewBox: '0 0 24 24', 'aria-hidden': 'true' },
      svg('ellipse', { cx: 12, cy: 6, rx: 7, ry: 3 }),
      svg('path', { d: 'M5 6v12a7 3 0 0 0 14 0V6M5 12a7 3 0 0 0 14 0' }),
    ),
  )
  const size = action('Larger', () => {
    size.textContent = drawer.classList.toggle('tall') ? 'Smaller' : 'Larger'
  })
  const close = action('Close', () => toggle(false), { 'aria-label': 'Close HarmonyDB devtools', title: 'Escape' })
  for (const button of [size, close]) button.className = 'small'
  const frame = createFrame(source, {
    ...shown,
    first: recall('panel') ?? shown.first,
    extras: [size, close],
    onChosen: name => remember('panel', name),
  })
  const drawer = el('aside', { class: 'drawer fills', 'aria-label': 'HarmonyDB devtools' }, frame.element)

  function show(isOpen: boolean): void {
    drawer.hidden = !isOpen
    launcher.hidden = isOpen
    if (isOpen) frame.start()
    else frame.stop()
  }

  function toggle(isOpen: boolean): void {
    show(isOpen)
    remember('open', String(isOpen))
    ;(isOpen ? frame : launcher).focus()
  }

  drawer.addEventListener('keydown', ({ key }) => key === 'Escape' && toggle(false))
  root.append(launcher, drawer)
  show(open ?? recall('open') === 'true')
  return frame
}
