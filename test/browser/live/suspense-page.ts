/** Runs in the page: a React component that suspends on a live result. */
import { createElement as h, Suspense, use, useSyncExternalStore } from 'react'
import { createRoot } from 'react-dom/client'
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/browser/page/entry.ts'

function openNotes() {
  const schema = z.object({ id: z.string(), text: z.string() })
  const notes = collection({ schema, key: 'id' })
  return openDatabase({ name: 'notes', collections: { notes }, offline: true })
}

let db: Awaited<ReturnType<typeof openNotes>>
let fallbacks = 0

function Loading() {
  fallbacks++
  return 'Loading'
}

function Note() {
  const live = db.collections.notes.liveOne('a')
  use(live.ready)
  const note = useSyncExternalStore(live.subscribe, () => live.current)
  // The list of drafts renders the component while a draft has yet to be shown.
  useSyncExternalStore(db.drafts.subscribe, () => db.drafts.current)
  const onChange = ({ target }: { target: HTMLInputElement }) => db.draft.notes.update('a', { text: target.value })
  return h('p', null, h('input', { onChange }), h('output', null, note?.text))
}

export async function mount(): Promise<void> {
  db = await openNotes()
  await db.collections.notes.put({ id: 'a', text: '' })
  const box = document.body.appendChild(document.createElement('div'))
  createRoot(box).render(h(Suspense, { fallback: h(Loading) }, h(Note)))
}

export const fallbackCount = (): number => fallbacks
