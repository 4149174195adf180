/** Runs in the page: an input with `useField` in each library. It is also built with React 18. */
import { createElement, StrictMode, version } from 'react'
import { createRoot } from 'react-dom/client'
import { createApp, h, shallowRef } from 'vue'
import * as react from '../../../integrations/bindings/react.ts'
import * as vue from '../../../integrations/bindings/vue.ts'
import type { Live } from '../../../src/api/types.ts'

export interface Source {
  live(id: string): Live<{ readonly name: string } | null>
  save(id: string, text: string): ReturnType<react.SaveText>
  onLost(text: string): void
}

/** Returns the function that shows a document. The input's `title` is the code of its error. */
export type Mount = (box: Element, source: Source) => (id: string) => void

const codeOf = (error: Error | undefined): string => Object(error).code ?? ''

function Name({ id, source: { live, save, onLost } }: { readonly id: string; readonly source: Source }) {
  const item = react.useLive(live(id))
  const name = react.useField([id], item?.name, text => save(id, text), { onLost })
  return createElement('input', { ...name.input, title: codeOf(name.error) })
}

const inReact: Mount = (box, source) => {
  const root = createRoot(box)
  return id => root.render(createElement(StrictMode, null, createElement(Name, { id, source })))
}

const inVue: Mount = (box, { live, save, onLost }) => {
  const id = shallowRef('')
  const setup = () => {
    const item = vue.useLive(() => live(id.value))
    const name = vue.useField(
      id,
      () => item.value?.name,
      text => save(id.value, text),
      { onLost },
    )
    return () => h('input', { ...name.input, title: codeOf(name.error) })
  }
  createApp({ setup }).mount(box)
  return next => (id.value = next)
}

export const libraries: Record<string, Mount> = { [`React ${Number.parseInt(version, 10)}`]: inReact, Vue: inVue }
