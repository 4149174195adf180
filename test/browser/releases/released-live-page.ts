/** Runs in the page: live results of this build, or of the release that the site serves. */
import { createElement as h, Suspense, use, useSyncExternalStore } from 'react'
import { createRoot } from 'react-dom/client'
import { z } from 'zod'
import * as current from '../../../platform/browser/page/entry.ts'

export type Build = 'released' | 'current'

async function openNotes(build: Build) {
  const harmony: typeof current = build === 'current' ? current : await import(`${location.origin}/released/index.js`)
  const schema = z.object({ id: z.string(), text: z.string() })
  const notes = harmony.collection({ schema, key: 'id' })
  return harmony.openDatabase({ name: 'notes', collections: { notes }, offline: true })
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

export async function mount(build: Build): Promise<void> {
  db = await openNotes(build)
  await db.collections.notes.put({ id: 'a', text: '' })
  const box = document.body.appendChild(document.createElement('div'))
  createRoot(box).render(h(Suspense, { fallback: h(Loading) }, h(Note)))
}

export const fallbackCount = (): number => fallbacks
