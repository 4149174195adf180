/**
 * `useField` over a database, as `docs/documents/text.md` teaches it. The components render
 * nothing, so the caret and input methods are left to the tests in browsers.
 */
// @vitest-environment-options { "isolated": "integrations/field-hook" }
import { createElement, StrictMode, useEffect } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { effectScope } from 'vue'
import { z } from 'zod'
import * as react from '../../../integrations/bindings/react.ts'
import * as vue from '../../../integrations/bindings/vue.ts'
import { collection, type Database, openDatabase } from '../../../platform/node/entry.ts'

const collections = {
  items: collection({
    schema: z.object({ id: z.string(), name: z.string().trim().min(1, 'Enter a name') }),
    key: 'id',
    indexes: { byName: { on: ['name'], unique: true } },
  }),
}
type App = Database<typeof collections>

interface Mounted {
  field(): react.Field | vue.Field
  onInput(event: { readonly target: unknown }): void
}

function inReact(db: App, id: string): Mounted {
  let name: react.Field
  function Item() {
    const item = react.useLive(db.collections.items.liveOne(id))
    name = react.useField([id], item?.name, name => db.draft.items.update(id, { name }))
    return null
  }
  // React needs no more of a DOM for a component without elements.
  vi.stubGlobal('window', { HTMLIFrameElement: class {} })
  const container = { nodeType: 1, tagName: 'DIV', ownerDocument: null, addEventListener() {} }
  const root = createRoot(container as never)
  onTestFinished(async () => {
    // React's tasks read `window`. This unmounts the item, and its effect is the last of them.
    await new Promise<void>(resolve => root.render(createElement(() => void useEffect(resolve))))
    await new Promise(setImmediate)
    vi.unstubAllGlobals()
  })
  flushSync(() => root.render(createElement(StrictMode, null, createElement(Item))))
  return { field: () => name, onInput: event => flushSync(() => name.input.onChange(event)) }
}

function inVue(db: App, id: string): Mounted {
  const scope = effectScope()
  onTestFinished(() => scope.stop())
  const name = scope.run(() => {
    const item = vue.useLive(() => db.collections.items.liveOne(id))
    return vue.useField(
      () => [id],
      () => item.value?.name,
      name => db.draft.items.update(id, { name }),
    )
  })!
  return { field: () => name, onInput: event => name.input.onInput(event) }
}

describe.each([
  ['React', inReact],
  ['Vue', inVue],
])('useField in %s', (_, mount) => {
  async function start() {
    const db = await openDatabase({ name: 'fields', storage: 'memory', collections, offline: true, onEvent() {} })
    onTestFinished(() => db.close())
    const { items } = db.collections
    const { field, onInput } = mount(db, 'a')
    expect(field().input).toMatchObject({ value: '', readOnly: true })
    await items.putMany([
      { id: 'a', name: 'Rye' },
      { id: 'b', name: 'Rye bread' },
    ])
    await expect.poll(() => field().input).toMatchObject({ value: 'Rye', readOnly: false })

    const target = { value: '' }
    /** Waits for the draft, so that the stored text can interfere with the next key. */
    async function enter(value: string): Promise<void> {
      onInput({ target: Object.assign(target, { value }) })
      await Promise.allSettled(db.drafts.current!.map(({ committed }) => committed))
    }
    async function type(keys: string): Promise<void> {
      for (const key of keys) await enter(field().input.value + key)
    }
    return { items, field, enter, type, stored: async () => (await items.get('a'))?.name }
  }

  it('saves each key, and keeps the spaces that the schema trims until the user leaves', async () => {
    const { field, type, stored } = await start()
    await type(' flour ')
    await expect.poll(stored).toBe('Rye flour')
    expect(field().input.value).toBe('Rye flour ')
    field().input.onBlur()
    await expect.poll(() => field().input.value).toBe('Rye flour')
  })

  it('keeps a refused text with its error, and saves the next one', async () => {
    const { field, enter, type, stored } = await start()
    await enter('')
    await expect.poll(() => field().error).toMatchObject({ issues: [{ message: 'Enter a name' }] })
    await enter('Rye bread')
    await expect.poll(() => field().error).toMatchObject({ code: 'UNIQUE' })
    expect(field().input).toMatchObject({ value: 'Rye bread', 'aria-invalid': true })
    expect(await stored()).toBe('Rye')
    await type('s')
    await expect.poll(stored).toBe('Rye breads')
    await expect.poll(() => field().error).toBeUndefined()
  })

  it('shows the edit of another writer while it has the focus', async () => {
    const { items, field, type, stored } = await start()
    await type('s')
    await expect.poll(stored).toBe('Ryes')
    await items.update('a', { name: 'Spelt' })
    await expect.poll(() => field().input.value).toBe('Spelt')
  })
})
