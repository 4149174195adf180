/** Runs in the page: components of React and Vue that show a real database. */
import { Activity, createElement as h, StrictMode, Suspense, useLayoutEffect } from 'react'
import { createRoot, hydrateRoot } from 'react-dom/client'
import { renderToString } from 'react-dom/server'
import { createApp, effectScope, h as element, ref } from 'vue'
import * as react from '../../../integrations/bindings/react.ts'
import {
  useCluster as clusterRef,
  useLive as liveRef,
  useValue as valueRef,
} from '../../../integrations/bindings/vue.ts'
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Database, Live } from '../../../src/api/types.ts'
import { sleep } from '../../support/waiting.ts'

export const db = await openDatabase({ name: 'bindings', storage: 'memory', worker: false })

/** How many listeners a result has. */
export const listenersOf = (live: Live<unknown>): number =>
  (live as unknown as { listeners: Set<unknown> }).listeners.size
export const sumOf = (prefix: string): Live<number> =>
  db.live(['sum', prefix], async state => {
    const entries = await state.scan<number>({ prefix }).toArray()
    return entries.reduce((sum, { value }) => sum + value, 0)
  })

const Sum = ({ prefix, suspend = false }: { prefix: string; suspend?: boolean }) =>
  h('b', null, String(react.useLive(sumOf(prefix), { suspend }) ?? 'nothing yet'))

const One = ({ prefix }: { prefix: string }) => h('i', null, ` ${react.useValue<number>(db, [prefix, 1]) ?? 'none'}`)

function Health() {
  const { health, members } = react.useCluster(db)
  return h('u', null, ` ${health} ${members.length}`)
}

function container(): HTMLElement {
  const box = document.createElement('div')
  document.body.append(box)
  return box
}

async function until(box: HTMLElement, text: string): Promise<void> {
  for (let turn = 0; box.textContent !== text; turn++) {
    if (turn > 2000) throw new Error(`it shows "${box.textContent}", not "${text}"`)
    await sleep(5)
  }
}

export async function inReact(suspend: boolean): Promise<unknown> {
  const prefix = `react ${suspend}`
  const sum = sumOf(prefix)
  const app = h(
    StrictMode,
    null,
    h(Suspense, { fallback: 'waiting' }, h(Sum, { prefix, suspend }), h(One, { prefix }), h(Health)),
  )
  const onServer = renderToString(h(Suspense, { fallback: 'waiting' }, h(One, { prefix }), h(Health)))
  const box = container()
  const root = createRoot(box)
  root.render(app)
  await until(box, '0 none solo 1')
  await db.put([prefix, 1], 5)
  await until(box, '5 5 solo 1')
  await db.delete([prefix, 1])
  await until(box, '0 none solo 1')
  const during = listenersOf(sum)
  root.unmount()
  await sleep(20)
  return { onServer, during, after: listenersOf(sum) }
}

/** The texts that were on the screen. */
const committed: string[] = []

function Text({ text }: { text: string }) {
  useLayoutEffect(() => {
    if (committed.at(-1) !== text) committed.push(text)
  })
  return text
}

function Kept({ name, suspend }: { name: string; suspend: boolean }) {
  const key = name === 'skipped' ? null : ['kept', suspend, name]
  return h(Text, { text: `${name}: ${react.useValue<string>(db, key, { suspend, keepPrevious: true })}` })
}

/** Returns what a component with `keepPrevious` has shown while its key changed. */
export async function keptInReact(suspend: boolean): Promise<unknown> {
  for (const name of ['a', 'b', 'c', 'd']) await db.put(['kept', suspend, name], name)
  const box = container()
  const root = createRoot(box)
  for (const text of ['a: a', 'b: b', 'absent: undefined', 'c: c', 'skipped: undefined', 'd: d']) {
    const kept = h(Kept, { name: text.split(':')[0]!, suspend })
    root.render(h(StrictMode, null, h(Suspense, { fallback: h(Text, { text: 'waiting' }) }, kept)))
    await until(box, text)
  }
  root.unmount()
  return committed.splice(0)
}

/** A page from a server shows the result as soon as React has taken it over. */
export async function hydrated(): Promise<unknown> {
  await db.put(['hydrated', 1], 7)
  const app = h(Sum, { prefix: 'hydrated' })
  const box = container()
  box.innerHTML = renderToString(app)
  const served = box.textContent
  const problems: string[] = []
  const root = hydrateRoot(box, app, { onRecoverableError: error => problems.push(String(error)) })
  await until(box, '7')
  root.unmount()
  return { served, problems }
}

const opened: string[] = []

const Part = ({ name }: { name: string }) => react.usePresence(db, name) && null

function Page({ parts }: { parts: string[] }) {
  const { state } = react.useDatabase(parts, async () => {
    opened.push(parts.join())
    return { close: async () => {} }
  })
  const shown = react.usePresence(db)[0]?.state
  return [`${parts.length} ${state} ${shown}`, parts.map(name => h(Part, { key: name, name }))]
}

/** A dialog with a presence state opens over a page, and closes. Returns the opened keys. */
export async function overlappingInReact(): Promise<unknown> {
  const box = container()
  const root = createRoot(box)
  for (const parts of [['page'], ['page', 'dialog'], ['page']]) {
    root.render(h(Page, { parts }))
    await until(box, `${parts.length} open ${parts.at(-1)}`)
  }
  root.unmount()
  return opened
}

type Tabs = 'shared' | 'separate'
/** The handles with which an effect has run. */
const used: Database[] = []

function Note({ db }: { db: Database }) {
  useLayoutEffect(() => void used.push(db), [db])
  return null
}

function Route({ tabs }: { tabs: Tabs }) {
  const { db } = react.useDatabase([], onEvent => openDatabase({ name: tabs, tabs, onEvent }))
  return db && h(Note, { db })
}

/** Two pages open one name, and the first is hidden meanwhile. */
export async function hiddenInReact(tabs: Tabs): Promise<unknown> {
  const root = createRoot(container())
  const children = h(Route, { tabs })
  const go = async (to: string): Promise<Database> => {
    const count = used.length
    root.render(['list', 'detail'].map(key => h(Activity, { key, mode: key === to ? 'visible' : 'hidden', children })))
    while (used.length === count) await sleep(5)
    return used[count]!
  }
  const first = await go('list')
  await first.put('note', 'milk')
  const inDetail = await (await go('detail')).get('note')
  const back = await go('list')
  const inList = await back.get('note')
  root.unmount()
  return { inDetail, inList, isKept: back === first }
}

export async function inVue(): Promise<unknown> {
  const sum = sumOf('vue a')
  const prefix = ref('vue a')
  const app = createApp({
    setup() {
      const shown = liveRef(() => sumOf(prefix.value))
      const one = valueRef<number>(db, () => [prefix.value, 1])
      const cluster = clusterRef(db)
      return () => element('b', `${shown.value} ${one.value} ${cluster.value.health}`)
    },
  })
  const box = container()
  app.mount(box)
  await until(box, '0 undefined solo')
  await db.put(['vue a', 1], 2)
  await until(box, '2 2 solo')
  const during = listenersOf(sum)
  await db.put(['vue b', 1], 9)
  prefix.value = 'vue b'
  await until(box, '9 9 solo')
  const switched = [listenersOf(sum), listenersOf(sumOf('vue b'))]
  app.unmount()
  const scope = effectScope()
  const inScope = scope.run(() => liveRef(sum))
  const alone = listenersOf(sum)
  scope.stop()
  return { during, switched, after: listenersOf(sumOf('vue b')), alone, value: inScope?.value, left: listenersOf(sum) }
}
