/** Keys, handles and values that an app keeps in the reactive state of its library. */
// @vitest-environment-options { "isolated": "integrations/reactive-bindings" }
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { createRenderer, effectScope, h, KeepAlive, nextTick, reactive, ref, Suspense, shallowRef } from 'vue'
import { z } from 'zod'
import { untilFormerClosed } from '../../../integrations/bindings/closing.ts'
import { useCluster, useDatabase, useLive, usePresence, useValue } from '../../../integrations/bindings/vue.ts'
import { openDatabase } from '../../../platform/node/entry.ts'
import { collection } from '../../../src/app/collections/define.ts'

const notes = collection({ schema: z.object({ id: z.string(), any: z.any() }), key: 'id' })
const openNotes = () => openDatabase({ name: 'reactive', storage: 'memory', collections: { notes }, offline: true })

let db: Awaited<ReturnType<typeof openNotes>>
let scope = effectScope()
beforeEach(async () => {
  db = await openNotes()
  scope = effectScope()
})
afterEach(async () => {
  scope.stop()
  vi.unstubAllGlobals()
  await db.close()
})

describe('a live function that reads a prop', () => {
  let pause: (() => Promise<void>) | undefined
  beforeEach(async () => {
    pause = undefined
    for (const name of ['ada', 'bob']) await db.put(name, name)
  })

  function card(first: string) {
    const [id, other] = [ref(first), ref(0)]
    const live = () =>
      db.live(['card', id.value], async state => {
        await pause?.()
        return state.get(id.value)
      })
    const shown = scope.run(() => useLive(() => other.value >= 0 && live()))!
    return { id, other, shown, ready: () => live().ready }
  }

  it('shows nothing that it has read under a key that it had left', async () => {
    const { id, other, shown, ready } = card('ada')
    await ready()
    other.value++
    id.value = 'bob'
    await db.put('ada', 'ada 2')
    id.value = 'ada'
    expect(shown.value).not.toBe('bob')
    expect(await ready()).toBe('ada 2')
    await db.put('ada', 'ada 3')
    expect(shown.value).toBe('ada 3')
  })

  it.each([0, 1])('does not run for a sibling after card %i has moved on', async moved => {
    const cards = [card('ada'), card('ada')]
    await cards[0]!.ready()
    cards[moved]!.id.value = 'bob'
    await db.put('ada', 'ada 2')
    expect(cards[1 - moved]!.shown.value).toBe('ada 2')
  })

  it('is replaced if the prop changes during its run', async () => {
    const [moving, staying] = [card('ada'), card('ada')]
    await staying.ready()
    pause = async () => {
      moving.id.value = 'bob'
    }
    await db.put('ada', 'ada 2')
    expect(staying.shown.value).toBe('ada 2')
  })

  it('stays up to date for a caller that holds the result without a listener', async () => {
    const live = db.live(['held'], state => state.get('ada'))
    await live.ready
    live.subscribe(() => {})()
    await db.put('ada', 'ada 2')
    expect(live.current).toBe('ada 2')
  })
})

describe('the key of useDatabase', () => {
  function openings(key: Parameters<typeof useDatabase>[0]) {
    const opener = vi.fn(async () => ({ close: async () => {} }))
    scope.run(() => useDatabase(key, opener))
    return async () => {
      await nextTick()
      await untilFormerClosed()
      return new Promise(resolve => setTimeout(() => resolve(opener.mock.calls.length)))
    }
  }

  it('follows its refs, and parts that it did not have at first', async () => {
    const [user, parts] = [ref('ada'), shallowRef<string[]>([])]
    const counts = [openings([user]), openings(() => [user]), openings(parts)]
    for (const [i, name] of ['bob', 'cy', 'cy'].entries()) {
      for (const count of counts) expect(await count()).toBe(i + 1)
      user.value = name
      parts.value = [name]
    }
    for (const count of counts) expect(await count()).toBe(3)
  })

  it.each([() => 'ada', reactive({ user: 'ada' })])('refuses %o in a constant array', part => {
    expect(() => openings([part])).toThrow('pass a function')
  })

  it('takes functions that are no getters, and any part behind a function', async () => {
    const [user, token] = [reactive({ id: 'ada' }), () => 'token']
    expect(await openings(['ada', async () => 'token', (event: unknown) => event])()).toBe(1)
    expect(await openings(() => [user, token])()).toBe(1)
  })
})

it('no handle becomes a proxy', async () => {
  const [tx, snapshot, watch] = [await db.begin(), await db.snapshot(), db.watch({ prefix: 'a' })]
  const { cluster, presence, timers, prepared, drafts } = db
  const handles = {
    ...{ db, cluster, presence, timers, prepared, drafts, tx, snapshot, watch },
    space: db.space('a'),
    part: tx.in(db.space('a')),
    collection: db.collections.notes,
    inTransaction: tx.collections.notes,
    inSnapshot: snapshot.collections.notes,
    scan: db.scan({ prefix: 'a' }),
    live: db.collections.notes.live(),
    draft: db.draft.notes.put({ id: 'a', any: 1 }),
  }
  const state = reactive(handles)
  for (const name of Object.keys(handles) as (keyof typeof handles)[]) {
    expect.soft(state[name] === handles[name], name).toBe(true)
    // Valtio makes a proxy of every other object of an unknown class.
    expect.soft(Symbol.iterator in handles[name], name).toBe(true)
  }
  await Promise.all([tx.rollback(), snapshot.close(), watch.return?.()])
  expect(await state.db.transaction(async tx => tx.put('a', 1)).then(() => db.get('a'))).toBe(1)
})

it.each([KeepAlive, Suspense])('presence has the state of the page on the screen, under $name', async wrapper => {
  vi.stubGlobal('document', {})
  const pageOf = (name: string) => ({ setup: () => usePresence(db, name) && (() => h('p')) })
  const pages = { a: pageOf('a'), b: pageOf('b'), none: { render: () => h('p') } }
  const route = ref<keyof typeof pages>('a')
  const host = new Proxy({}, { get: () => () => ({}) }) as Parameters<typeof createRenderer<object, object>>[0]
  const render = () => h(wrapper as typeof KeepAlive, null, { default: () => h(pages[route.value]) })
  createRenderer(host).createApp({ render }).mount({})
  const tabs = scope.run(() => usePresence(db))!
  for (const name of ['a', 'b', 'a', 'none', 'b'] as const) {
    route.value = name
    await expect.poll(() => tabs.value[0]?.state ?? 'none', { interval: 5 }).toBe(name)
  }
})

it('presence returns to the state of an earlier component, with its changes', async () => {
  const [page, dialog] = [reactive({ at: 1 }), effectScope()]
  const tabs = scope.run(() => usePresence(db, page))!
  const shows = (state: unknown) => expect.poll(() => tabs.value[0]?.state, { interval: 5 }).toEqual(state)
  dialog.run(() => usePresence(db, 'dialog'))
  page.at = 2
  await nextTick()
  await shows('dialog')
  dialog.stop()
  await shows({ at: 2 })
  page.at = 3
  await shows({ at: 3 })
})

it('a reactive Set or Map is stored as the plain one', async () => {
  const plain = { tags: new Set([{ name: 'a' }]), votes: new Map([['ada', new Set([1])]]) }
  const any = reactive(plain)
  await db.put('form', any)
  await db.draft.notes.put({ id: 'a', any }).committed
  db.presence.set(any)
  expect([await db.get('form'), (await db.collections.notes.get('a'))?.any]).toEqual([plain, plain])
  class Tags extends Set {}
  await expect(db.put('form', new Tags())).rejects.toThrow('copy it with new Set()')
})

it.each(['ref', 'getter'])('hooks follow a database in a %s', async kind => {
  await using other = await openDatabase({ name: 'other', storage: 'memory', collections: { notes }, offline: true })
  await db.put('name', 'first')
  await other.put('name', 'second')
  const chosen = shallowRef(db)
  const given = kind === 'ref' ? chosen : () => chosen.value
  const [name, cluster, tabs] = scope.run(
    () => [useValue(given, 'name'), useCluster(given), usePresence(given, 'here')] as const,
  )!
  const shown = () => [name.value, cluster.value.members, tabs.value.map(({ state }) => state)]
  const present = () => Promise.all([db, other].map(async one => (await one.presence.live().ready).length))
  await expect.poll(shown).toEqual(['first', db.cluster.members(), ['here']])
  expect(other.cluster.members()).not.toEqual(db.cluster.members())
  chosen.value = other
  await expect.poll(shown).toEqual(['second', other.cluster.members(), ['here']])
  await expect.poll(present).toEqual([0, 1])
  scope.stop()
  await expect.poll(present).toEqual([0, 0])
})
