/** Runs in the page: a list of the tabs that are here, in React or in Vue. */
import { createElement, StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { createApp, h, reactive } from 'vue'
import * as react from '../../../integrations/bindings/react.ts'
import * as vue from '../../../integrations/bindings/vue.ts'
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Database, HostedOptions, PresenceEntry } from '../../../src/api/types.ts'

const textOf = (tabs: readonly PresenceEntry<{ readonly name: string }>[]): string =>
  tabs
    .map(({ state }) => state.name)
    .sort()
    .join()

let db: Database
let shown: { rename(name: string): void; unmount(): void }

export async function show(library: 'react' | 'vue', name: string, cluster?: HostedOptions): Promise<void> {
  db = await openDatabase({ name: 'presence', ...(cluster && { cluster }) })
  db.presence.on('wave', (data, { who, state }) => {
    document.title = `${who.id} ${state?.name} ${data}`
  })
  const box = document.body.appendChild(document.createElement('output'))
  if (library === 'react') {
    const root = createRoot(box)
    const Online = (own: { name: string }) => textOf(react.usePresence(db, { name: own.name }))
    const rename = (to: string): void =>
      root.render(createElement(StrictMode, null, createElement(Online, { name: to })))
    shown = { rename, unmount: () => root.unmount() }
    return rename(name)
  }
  const state = reactive({ name })
  const app = createApp({
    setup() {
      const tabs = vue.usePresence(db, state)
      return () => h('b', textOf(tabs.value))
    },
  })
  app.mount(box)
  shown = { rename: to => void Object.assign(state, { name: to }), unmount: () => app.unmount() }
}

export const rename = async (name: string): Promise<void> => shown.rename(name)
export const unmount = async (): Promise<void> => shown.unmount()
export const wave = async (data: unknown): Promise<void> => db.presence.send('wave', data)
