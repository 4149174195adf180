/**
 * The hooks for React and Vue, without a page. `test/browser/integrations/bindings.spec.ts` has the
 * rest.
 */
// @vitest-environment-options { "isolated": "integrations/bindings" }
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { createRenderer, effectScope, nextTick, ref } from 'vue'
import { liveValue } from '../../../integrations/bindings/live-value.ts'
import * as react from '../../../integrations/bindings/react.ts'
import * as vue from '../../../integrations/bindings/vue.ts'
import { deleteDatabase, openDatabase } from '../../../platform/node/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { temporaryFolder } from '../../node/cli-kit.ts'

let db: Database
beforeEach(async () => {
  db = await openDatabase({ name: 'hooks', storage: 'memory' })
  await db.put('user', { name: 'Kim' })
})
afterEach(async () => {
  vi.unstubAllGlobals()
  await db.close()
})

it('usePresence is empty on a server, and a scope may outlive the database', async () => {
  const Count = () => `${react.usePresence(db, 'here').length}`
  expect(renderToString(createElement(Count))).toBe('0')
  const [scope, state] = [effectScope(), ref(1)]
  const tabs = scope.run(() => vue.usePresence(db, state))!
  await expect.poll(() => tabs.value).toMatchObject([{ id: db.presence.id, state: 1 }])
  state.value = 2
  await expect.poll(() => tabs.value).toMatchObject([{ state: 2 }])
  await db.close()
  expect(() => db.presence.set(3)).toThrow('closed')
  expect(() => scope.stop()).not.toThrow()
})

const name = () => db.live(['name'], async state => (await state.get<{ name: string }>('user'))!.name)

/** Runs the function as the `setup` of a component, and returns what the app's handler gets. */
function mount(setup: () => unknown): unknown[] {
  vi.stubGlobal('document', {})
  const host = new Proxy({}, { get: () => () => ({}) }) as Parameters<typeof createRenderer<object, object>>[0]
  const app = createRenderer(host).createApp({
    setup() {
      setup()
      return () => null
    },
  })
  const errors: unknown[] = []
  app.config.errorHandler = error => errors.push(error)
  app.mount({})
  return errors
}

describe('Vue', () => {
  it('passes an error to the handler of the app, and goes on afterwards', async () => {
    let shown: { readonly value: string | undefined } | undefined
    const errors = mount(() => {
      shown = vue.useLive(name())
    })
    await name().ready
    await db.delete('user')
    await expect.poll(() => errors).toEqual([expect.any(TypeError)])
    await db.put('user', { name: 'Ada' })
    expect([shown?.value, errors.length]).toEqual(['Ada', 1])
  })

  it('passes on an error that was there before the component', async () => {
    await db.delete('user')
    await name().ready.catch(() => {})
    const errors = mount(() => vue.useLive(name()))
    await expect.poll(() => errors).toEqual([expect.any(TypeError)])
  })

  it('keeps the previous result until the next one is there, also if that is undefined', async () => {
    await db.put('other', { name: 'Ada' })
    const key = ref<string | undefined>('user')
    const scope = effectScope()
    const shown = scope.run(() => vue.useValue<{ name: string }>(db, key, { keepPrevious: true }))!
    const name = () => shown.value?.name
    await expect.poll(name).toBe('Kim')
    for (const [next, before, after] of [
      ['other', 'Kim', 'Ada'],
      ['absent', 'Ada', undefined],
    ]) {
      key.value = next
      expect(name()).toBe(before)
      await expect.poll(name).toBe(after)
    }
    key.value = 'user'
    await expect.poll(name).toBe('Kim')
    key.value = undefined
    expect(name()).toBeUndefined()
    scope.stop()
  })

  it('skips a query until its argument is known, and when it is gone', async () => {
    const key = ref<string>()
    const scope = effectScope()
    const shown = scope.run(() => [vue.useValue(db, key), vue.useLive(() => key.value && name())]) ?? []
    const values = () => shown.map(({ value }) => value)
    expect(values()).toEqual([undefined, undefined])
    key.value = 'user'
    await expect.poll(values).toEqual([{ name: 'Kim' }, 'Kim'])
    key.value = undefined
    expect(values()).toEqual([undefined, undefined])
    scope.stop()
  })
})

it.each([undefined, null, false, '', 0] as const)('React skips %j, also with suspend', none => {
  const Name = () => {
    const values = [react.useLive(none), react.useLive(none, { suspend: true }), react.useValue(db, undefined)]
    return values.map(String).join()
  }
  expect(renderToString(createElement(Name))).toBe('undefined,undefined,undefined')
})

it('a deleted database shows nothing, and makes no component fail', async () => {
  const folder = temporaryFolder()
  const stored = { name: 'hooks', storage: { dir: folder.in('db') } }
  await db.close()
  db = await openDatabase(stored)
  await db.put('user', { name: 'Kim' })
  await name().ready
  const refs: { readonly value: string | undefined }[] = []
  const mountName = () => mount(() => refs.push(vue.useLive(name)))
  const errors = [mountName()]
  expect(refs[0]?.value).toBe('Kim')
  await deleteDatabase(stored).finally(() => folder.remove())
  errors.push(mountName())
  await nextTick()
  expect(refs.map(({ value }) => value)).toEqual([undefined, undefined])
  expect(errors).toEqual([[], []])
  expect(renderToString(createElement(() => String(react.useLive(name()))))).toBe('undefined')
})

it('the key of a value is that of the call', async () => {
  await db.put(['row', 1], 'first')
  const key = ['row', 1]
  const live = liveValue(db, key)
  key[1] = 2
  expect(await live.ready).toBe('first')
})
