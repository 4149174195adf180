/** Apps of `harmonydb/local` for `local.test.ts`, as texts. */

const schema = `{ '~standard': { version: 1, vendor: 'app', validate: value => ({ value }) } }`

/** Uses each integration for pages once, and leaves what it has seen in `globalThis.seen`. */
export const pageApp = `
import { mountDevtools } from 'harmonydb/devtools'
import { collection, openDatabase } from 'harmonydb/local'
import { locksOf } from 'harmonydb/locks'
import * as inReact from 'harmonydb/react'
import * as inVue from 'harmonydb/vue'
import { createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { effectScope, watchEffect } from 'vue'

const notes = collection({ schema: ${schema}, key: 'id' })

async function run() {
  const [opened, shown, watched] = [Promise.withResolvers(), Promise.withResolvers(), Promise.withResolvers()]
  function Notes({ db }) {
    const [rows, { health }] = [inReact.useLive(db.collections.notes.live()), inReact.useCluster(db)]
    if (rows?.length === 1) shown.resolve(health)
    opened.resolve(db)
    return null
  }
  function App() {
    const { db, error } = inReact.useDatabase([], () => openDatabase({ name: 'app', collections: { notes }, offline: true }))
    if (error) opened.reject(error)
    return db ? createElement(Notes, { db }) : null
  }
  createRoot(document.body.appendChild(document.createElement('div'))).render(createElement(App))
  const db = await opened.promise
  effectScope().run(() => {
    const rows = inVue.useLive(db.collections.notes.live())
    watchEffect(() => rows.value?.length === 1 && watched.resolve(rows.value[0].id))
  })
  await db.draft.notes.insert({ id: 'first' }).committed
  await locksOf(db).request('clock', lock => lock.transaction(tx => tx.put('ticks', 1)))
  mountDevtools(db, { open: true })
  const [react, vue, ticks] = await Promise.all([shown.promise, watched.promise, db.get('ticks')])
  return { react, vue, ticks, storage: db.status().storage.kind }
}
globalThis.seen = run()
`

export const levelProgram = `
import { HarmonyLevel } from 'harmonydb/level'
import { openDatabase } from 'harmonydb/local'

const db = await openDatabase({ name: 'level', storage: 'memory' })
const level = new HarmonyLevel(db, { prefix: 'level' })
await level.put('theme', 'dark')
console.log(JSON.stringify(await level.iterator().all()))
await db.close()
`

/** Each export needs a type that the compiler can write into the app's own declarations. */
export const typedApp = `
import * as main from 'harmonydb'
import { mountDevtools } from 'harmonydb/devtools'
import { HarmonyLevel } from 'harmonydb/level'
import * as local from 'harmonydb/local'
import { locksOf } from 'harmonydb/locks'
import * as inReact from 'harmonydb/react'
import * as inVue from 'harmonydb/vue'
import { z } from 'zod'

const schema = z.object({ id: z.string(), title: z.string() })
export const ofMain = main.collection({ schema, key: 'id', indexes: { byTitle: ['title'] } })
export const ofLocal = local.collection({ schema, key: 'id' })
export const store = await local.openDatabase({ name: 'a', collections: { ofMain, ofLocal }, offline: true })
export const peer = await main.openDatabase({ name: 'b', collections: { ofMain, ofLocal }, offline: true })
export const { collections, draft } = store

export const peerAsStore: typeof store = peer
export const notes: typeof peer.collections = store.collections
export const live = store.collections.ofMain.live({ orderBy: 'title' })
export const inHook: string | undefined = inReact.useLive(live)?.[0]?.title
export const inRef: string | undefined = inVue.useLive(live).value?.[0]?.title
export const health = inReact.useCluster(store).health
export const held = inReact.useDatabase([], onEvent => local.openDatabase({ name: 'c', onEvent })).db
export const locked = locksOf(store).request('a', lock => lock.transaction(tx => tx.collections.ofLocal.get('a')))
export const level = new HarmonyLevel(store)
mountDevtools(store)
// @ts-expect-error A store cannot join.
store.cluster.join
`
