/** React and Vue in Node, for components that render no elements. */
import { createElement, type ReactNode, StrictMode, useEffect } from 'react'
import { createRoot } from 'react-dom/client'
import { onTestFinished, vi } from 'vitest'
import { createRenderer, nextTick, shallowRef, type VNode } from 'vue'

/** Returns a function that renders in strict mode, and resolves when all effects have run. */
export function reactRoot(): (node: ReactNode) => Promise<void> {
  vi.stubGlobal('window', { HTMLIFrameElement: class {} })
  const container = { nodeType: 1, tagName: 'DIV', ownerDocument: null, addEventListener() {} }
  const root = createRoot(container as never)
  const Last = ({ done }: { done(): void }) => void useEffect(done)
  const render = (node: ReactNode) =>
    new Promise<void>(done => root.render(createElement(StrictMode, null, node, createElement(Last, { done }))))
  onTestFinished(async () => {
    await render(null)
    // React's tasks read `window`.
    await new Promise(setImmediate)
    vi.unstubAllGlobals()
  })
  return render
}

/** As `reactRoot`. */
export function vueRoot(): (node: VNode | null) => Promise<void> {
  // Without it, the hooks take the component for one on a server.
  vi.stubGlobal('document', {})
  const [node, nothing] = [() => ({}), () => {}]
  const { createApp } = createRenderer<object, object>({
    ...{ createElement: node, createText: node, createComment: node, parentNode: node, nextSibling: () => null },
    ...{ insert: nothing, remove: nothing, patchProp: nothing, setText: nothing, setElementText: nothing },
  })
  const shown = shallowRef<VNode | null>(null)
  const app = createApp(() => shown.value)
  app.mount({})
  onTestFinished(() => {
    app.unmount()
    vi.unstubAllGlobals()
  })
  return async next => {
    shown.value = next
    await nextTick()
  }
}
