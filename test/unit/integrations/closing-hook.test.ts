/**
 * When `useDatabase` closes its database, in React and Vue. The databases are in a directory, so an
 * opening that comes before the former one has closed fails with LOCKED.
 */
// @vitest-environment-options { "isolated": "integrations/closing-hook" }
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Activity, createElement, Fragment, Suspense, use, useEffect } from 'react'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { BaseTransition, defineComponent, h, KeepAlive, onMounted, onUnmounted, Suspense as VueSuspense } from 'vue'
import { z } from 'zod'
import { type Closable, untilFormerClosed } from '../../../integrations/bindings/closing.ts'
import { type Opener, openingOf } from '../../../integrations/bindings/opening.ts'
import * as react from '../../../integrations/bindings/react.ts'
import { followCalls } from '../../../integrations/bindings/running-calls.ts'
import * as vue from '../../../integrations/bindings/vue.ts'
import { collection, type Database, openDatabase } from '../../../platform/node/entry.ts'
import { sleep } from '../../support/waiting.ts'
import { reactRoot, vueRoot } from './components.ts'

const collections = { notes: collection({ schema: z.object({ id: z.string(), text: z.string() }), key: 'id' }) }
type App = Database<typeof collections>

/** Longer than the hook waits for a database that is idle. */
const aWhileMs = 120

let dir: string
let handles: App[]
/** The database of the child that is mounted, or was mounted last. */
let used: App | undefined
let onCleanup: (db: App) => unknown
let cleanups: unknown[]
let tell: Parameters<Opener<App>>[0]

const open: Opener<App> = async onEvent => {
  tell = onEvent
  const db = await openDatabase({
    name: 'app',
    storage: { dir: join(dir, 'app') },
    collections,
    offline: true,
    onEvent,
  })
  handles.push(db)
  return db
}
const openElsewhere = () => openDatabase({ name: 'app', storage: { dir: join(dir, 'other') }, collections })
const isOpen = (db: App): Promise<boolean> =>
  db.get('a').then(
    () => true,
    () => false,
  )
const untilUsed = (count: number) => expect.poll(() => handles.indexOf(used!) + 1, { interval: 5 }).toBe(count)
const cleanUp = (db: App): void => void cleanups.push((async () => onCleanup(db))().catch(error => error))

beforeEach(() => {
  const own = mkdtempSync(join(tmpdir(), 'harmonydb-hook-'))
  ;[dir, handles, used, onCleanup, cleanups] = [own, [], undefined, () => {}, []]
  onTestFinished(async () => {
    await untilFormerClosed()
    rmSync(own, { recursive: true })
  })
})
afterEach(() => void vi.useRealTimers())

interface Page {
  /** With another one, the framework mounts another component. */
  readonly instance?: number
  readonly user?: string
  readonly isHidden?: boolean
}
type Show = (page: Page | null) => Promise<void>

function ReactChild({ db }: { db: App }) {
  useEffect(() => {
    used = db
    db.status()
    return () => cleanUp(db)
  }, [db])
  return null
}

function ReactPage({ user }: { user?: string | undefined }) {
  const { db } = react.useDatabase([user], open)
  return db && createElement(ReactChild, { db })
}

function inReact(): Show {
  const render = reactRoot()
  return page => {
    const children = createElement(ReactPage, { key: page?.instance, user: page?.user })
    return render(page && createElement(Activity, { mode: page.isHidden ? 'hidden' : 'visible', children }))
  }
}

const VueChild = defineComponent(
  ({ db }: { db: App }) => {
    onMounted(() => (used = db))
    onUnmounted(() => cleanUp(db))
    return () => null
  },
  { props: ['db'] },
)

const VuePage = defineComponent(
  (props: { user?: string | undefined }) => {
    const opening = vue.useDatabase(() => [props.user], open)
    return () => h('main', opening.value.db && [h(VueChild, { db: opening.value.db })])
  },
  { props: ['user'] },
)

function inVue(): Show {
  const render = vueRoot()
  return page =>
    render(page && h(KeepAlive, { key: page.instance ?? 0 }, () => !page.isHidden && h(VuePage, { user: page.user })))
}

describe.each([
  ['React', inReact],
  ['Vue', inVue],
])('useDatabase in %s', (_, start) => {
  it.each([
    ['another key', { user: 'bob' }],
    ['a remount', { instance: 1 }],
  ])('opens after %s once the calls of a clean-up have ended', async (_, next) => {
    const show = start()
    await show({})
    await untilUsed(1)
    cleanups = []
    onCleanup = async db => {
      await db.draft.notes.put({ id: 'a', text: 'last' }).committed
      await db.transaction(async tx => tx.put('steps', await sleep(aWhileMs).then(() => 1)))
      await db.put('steps', (await db.get<number>('steps'))! + 1)
    }
    await show(next)
    await expect.poll(() => cleanups.length).toBe(1)
    onCleanup = () => {}
    await untilUsed(2)
    expect(await cleanups[0]).toBeUndefined()
    expect([await used!.collections.notes.get('a'), await used!.get('steps')]).toMatchObject([{ text: 'last' }, 2])
    expect(await isOpen(handles[0]!)).toBe(false)
  })

  it('stays open while it is hidden, and closes if it is unmounted then', async () => {
    const show = start()
    await show({})
    await untilUsed(1)
    for (const isHidden of [true, false, true]) {
      await show({ isHidden })
      await untilFormerClosed()
      expect([handles.length, await isOpen(used!)]).toEqual([1, true])
    }
    await show(null)
    await untilFormerClosed()
    expect(await isOpen(used!)).toBe(false)
  })
})

it('React: a page whose database was deleted while it was hidden comes back without it', async () => {
  const [render, page] = [reactRoot(), createElement(ReactPage)]
  const show = (mode: 'hidden' | 'visible') => render(createElement(Activity, { mode, children: page }))
  await show('visible')
  await untilUsed(1)
  await show('hidden')
  await used!.close()
  used = undefined
  tell({ type: 'deleted', message: '' })
  await show('visible')
  expect(used).toBeUndefined()
})

it.each([
  ['a handle', open],
  ['an object that hides it', (onEvent => open(onEvent).then(db => ({ close: () => db.close() }))) as Opener<Closable>],
])('React: a hidden page with %s gives way to the next opening, and opens again', async (_, openFirst) => {
  const seen: Promise<boolean>[] = []
  const Child = ({ opened }: { opened: Closable }) =>
    void useEffect(() => void seen.push(isOpen(handles.at(-1)!)), [opened])
  function First() {
    const { db } = react.useDatabase([], openFirst)
    return db && createElement(Child, { opened: db })
  }
  const [render, children] = [reactRoot(), createElement(First)]
  const show = (mode: 'hidden' | 'visible') => render(createElement(Activity, { mode, children }))
  await show('visible')
  await expect.poll(() => seen.length).toBeGreaterThan(0)
  await handles[0]!.put('note', 'milk')
  await show('hidden')
  await (await openElsewhere()).close()
  await untilFormerClosed()
  // The object may stand for any database.
  expect(await isOpen(handles[0]!)).toBe(openFirst === open)
  const next = await open(() => {})
  expect(await next.get('note')).toBe('milk')
  await next.close()
  seen.length = 0
  await show('visible')
  await expect.poll(() => seen.length).toBeGreaterThan(0)
  expect([handles.length, new Set(await Promise.all(seen))]).toEqual([3, new Set([true])])
})

it('React: a page that is hidden while it opens leaves the database to the next one', async () => {
  const render = reactRoot()
  let finish!: () => void
  const gate = new Promise<void>(resolve => (finish = resolve))
  const First = () => void react.useDatabase([], onEvent => open(onEvent).finally(() => gate))
  const show = (mode: 'hidden' | 'visible') =>
    render(
      createElement(
        Fragment,
        null,
        createElement(Activity, { mode, children: createElement(First) }),
        mode === 'hidden' && createElement(ReactPage),
      ),
    )
  await show('visible')
  await expect.poll(() => handles.length).toBe(1)
  await show('hidden')
  finish()
  await untilUsed(2)
})

describe('beside a former handle that is still busy', () => {
  function mount(opener: Opener<App>) {
    const { subscribe, current } = openingOf(opener)
    const stop = subscribe(() => {})
    onTestFinished(stop)
    const db = () => vi.waitUntil(() => current().db, { timeout: 5000, interval: 5 })
    return { stop, db }
  }
  async function leaveBusy() {
    const first = mount(open)
    const tx = await (await first.db()).begin()
    tx.put('last', 1)
    first.stop()
    return tx
  }

  it('another database opens at once, and the same one after the last write', async () => {
    const tx = await leaveBusy()
    const [same, other] = [mount(onEvent => open(onEvent)), mount(openElsewhere)]
    await other.db()
    await tx.commit()
    expect(await (await same.db()).get('last')).toBe(1)
  })

  it('an opening that was given up while it waited does not race with the next one', async () => {
    const tx = await leaveBusy()
    const called = vi.fn(open)
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    const second = mount(onEvent => called(onEvent))
    await vi.advanceTimersByTimeAsync(0)
    second.stop()
    const third = mount(tell => called(tell))
    await vi.advanceTimersByTimeAsync(4000)
    expect(called).toHaveBeenCalledOnce()
    vi.useRealTimers()
    await tx.commit()
    await untilFormerClosed()
    expect(await (await third.db()).get('last')).toBe(1)
  })
})

it('React: it stays open behind a fallback, and closes if it is unmounted there', async () => {
  const [render, never] = [reactRoot(), new Promise<null>(() => {})]
  const Sibling = ({ waits }: { waits: boolean }) => (waits ? use(never) : null)
  const show = (waits: boolean) =>
    render(createElement(Suspense, { fallback: null }, createElement(ReactPage), createElement(Sibling, { waits })))
  await show(false)
  await untilUsed(1)
  await show(true)
  await untilFormerClosed()
  expect(await isOpen(used!)).toBe(true)
  await render(null)
  await untilFormerClosed()
  expect(await isOpen(used!)).toBe(false)
})

it('Vue: it waits for a clean-up that the transition between two pages defers', async () => {
  const render = vueRoot()
  const onLeave = (_: unknown, done: () => void) => void setTimeout(done, aWhileMs)
  const show = (page: () => unknown) =>
    render(h(BaseTransition, { mode: 'out-in', onLeave }, () => h(VueSuspense, null, { default: page })))
  await show(() => h(VuePage))
  await untilUsed(1)
  onCleanup = db => db.put('last', 1).then(() => 'saved')
  await show(() => h('p'))
  await untilFormerClosed()
  expect([await cleanups[0], await isOpen(used!)]).toEqual(['saved', false])
})

describe('running calls', () => {
  const last = async (items: AsyncIterable<unknown>) => {
    for await (const _ of items);
  }

  it('are counted through every part of a database, also within an object of the app', async () => {
    await using db = await openDatabase({ name: 'parts', storage: 'memory', collections, history: { bytes: 2 ** 20 } })
    const wasBusy = followCalls({ db })
    await db.space('a').put('a', 1)
    await using snapshot = await db.snapshot()
    const [listed] = await db.spaces()
    const calls = {
      document: () => db.collections.notes.count(),
      space: () => db.space('b').collections.notes.count(),
      listed: () => listed!.get('a'),
      snapshot: () => snapshot.get('a'),
      history: () => last(db.history('a')),
      export: () => last(db.export()),
      cluster: () => db.cluster.guestLinks().catch(() => {}),
      timers: () => db.timers.list(),
      prepared: () => db.prepared.list(),
      scan: () => db.scan().toArray(),
    }
    for (const [name, call] of Object.entries(calls)) {
      wasBusy()
      await call()
      expect([name, wasBusy(), wasBusy()]).toEqual([name, true, false])
    }
    const tx = await db.begin()
    expect([wasBusy(), wasBusy()]).toEqual([true, true])
    await tx.rollback()
    expect(wasBusy()).toBe(false)
    expect(() => db.call).toThrow('asks a host')
  })

  it('delay the close for ten seconds at most', async () => {
    const { subscribe, current } = openingOf(open)
    const stop = subscribe(() => {})
    await expect.poll(() => current().state).toBe('open')
    const endless = current().db!.transaction(() => new Promise(() => {}), { timeoutMs: Infinity })
    endless.catch(() => {})
    const close = vi.spyOn(current().db!, 'close')
    vi.useFakeTimers()
    stop()
    await vi.advanceTimersByTimeAsync(9900)
    expect(close).not.toHaveBeenCalled()
    await vi.advanceTimersByTimeAsync(200)
    expect(close).toHaveBeenCalledOnce()
  })
})
