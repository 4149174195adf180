/** Runs in the page: controlled inputs of React and Vue over live documents. */
import { createElement as h } from 'react'
import { createRoot } from 'react-dom/client'
import { createApp, h as element, ref } from 'vue'
import * as react from '../../../integrations/bindings/react.ts'
import * as vue from '../../../integrations/bindings/vue.ts'
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import { collections, mutators } from './inputs-app.ts'

/** It stays undefined while the document is loading. */
const orElse = <T>(note: T | null, absent: T): T => (note === null ? absent : note)

/** Returns the ids of the inputs. Each shows the document with its id. */
export async function mount(host?: string): Promise<string[]> {
  const where = host === undefined ? { offline: true } : { cluster: { host, room: 'hall', create: true } }
  const db = await openDatabase({ tabs: 'separate', name: 'inputs', ...where, collections, mutators })
  const { notes } = db.collections
  const ids = ['one', 'put', 'mutator', 'row', 'function', 'index', 'vue']
  for (const id of ids) await notes.put({ id, text: '<>', parent: 'one' })
  const absent = { id: 'first', text: '<>' }
  const onInput = ({ target }: { readonly target: unknown }): void => {
    const { id, value: text } = target as HTMLInputElement
    if (id === 'put' || id === absent.id) db.draft.notes.put({ id, text })
    else if (id === 'mutator') db.mutate.rename({ id, text })
    else db.draft.notes.update(id, { text })
  }
  const Inputs = () =>
    [
      react.useLive(notes.liveOne('one')),
      orElse(react.useLive(notes.liveOne(absent.id)), absent),
      ...(react.useLive(notes.live())?.filter(({ id }) => id === 'put' || id === 'mutator') ?? []),
      react.useLive(notes.live({ include: { parent: true } }))?.find(({ id }) => id === 'row'),
      react.useLive(db.live(['nested'], async state => ({ note: await state.collections.notes.get('function') })))
        ?.note,
      react
        .useLive(db.live(['index'], state => state.collections.notes.find({ where: { parent: 'one' } })))
        ?.find(({ id }) => id === 'index'),
    ].map(note => note && h('input', { key: note.id, id: note.id, value: note.text, onChange: onInput }))
  const box = () => document.body.appendChild(document.createElement('div'))
  createRoot(box()).render(h(Inputs))
  const setup = () => {
    const note = vue.useLive(notes.liveOne('vue'))
    // Vue resets an input only if something else renders its component again.
    const keys = ref(0)
    const listeners = [onInput, () => keys.value++]
    return () =>
      note.value && element('input', { id: 'vue', value: note.value.text, title: keys.value, onInput: listeners })
  }
  createApp({ setup }).mount(box())
  return [...ids, absent.id]
}
