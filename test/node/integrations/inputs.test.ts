/** `useField` without `merge`: offline, behind a slow host, and over a join. */
import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { effectScope } from 'vue'
import { z } from 'zod'
import { useField, useLive } from '../../../integrations/bindings/vue.ts'
import { collection } from '../../../platform/node/entry.ts'
import type { Database, Draft } from '../../../src/api/types.ts'
import { until } from '../../released/board-content.ts'
import { type Site, untilWitnessIs } from '../../released/board-site.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const schema = z.object({ id: z.string(), name: z.string() })
const collections = {
  items: collection({ schema, key: 'id', indexes: { byName: { on: ['name'], unique: true } } }),
}
type App = Database<typeof collections>

const options = { collections, mutators: {}, offline: true, onEvent() {} }

/** Longer than the second for which an input keeps a confirmed text, or a key waits. */
const pause = () => setTimeout(1200)

async function hosted(site: Site, access: 'member' | 'guest') {
  const listener = await site.listen()
  const rules = {
    version: 1,
    strict: true,
    collections,
    authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    access: () => access,
    ...(access === 'guest' && { read: () => ({ items: true }) }),
    write: { items: { collection: 'items', allow: () => true } },
  }
  const host = await site.host(current, 'host', { rules } as never, listener)
  await host.rooms.create('home')
  const line = await site.line(listener, 0)
  const db = await site.user<App>(current, 'ada', { url: `http://${line.address}/db` }, options)
  await db.collections.items.put({ id: 'a', name: 'Tea' })
  await db.collections.items.put({ id: 'b', name: 'Milk' })
  return {
    db,
    line,
    async goOffline() {
      await host.close()
      await until('the device is offline', () => db.cluster.status().health === 'no-quorum')
    },
  }
}

interface Input {
  /** By default, it comes from a live query. */
  readonly value?: string
  clean?(text: string): string
}

async function inputOf(db: App, { value, clean = text => text }: Input = {}) {
  const scope = effectScope()
  onTestFinished(() => scope.stop())
  const drafts: Draft[] = []
  const save = (text: string): Draft => {
    drafts.push(db.draft.items.update('a', { name: clean(text) }))
    return drafts.at(-1)!
  }
  const item = scope.run(() => useLive(db.collections.items.liveOne('a')))!
  const field = scope.run(() => useField(['a'], () => value ?? item.value?.name, save))!
  await until('the name is loaded', () => item.value !== undefined && field.input.value !== '')
  return {
    field,
    item,
    drafts,
    async type(text: string) {
      for (let end = 1; end <= text.length; end++) {
        field.set(text.slice(0, end))
        await drafts.at(-1)!.kept
      }
    },
  }
}

test('offline, a user types through a name that is taken', async ({ site }) => {
  const { db, goOffline } = await hosted(site, 'member')
  const { field, item, type } = await inputOf(db)
  await goOffline()
  await type('Milk tea')
  await until('the name is shown', () => item.value?.name === 'Milk tea')
  expect([field.input.value, field.error]).toEqual(['Milk tea', undefined])
})

test('offline, an input that the user has left shows a later edit', async ({ site }) => {
  const { db, goOffline } = await hosted(site, 'member')
  const { field, item, type } = await inputOf(db, { clean: text => text.replaceAll(',', '') })
  await goOffline()
  await type('Oat, rye')
  await db.draft.items.update('a', { name: 'Barley' }).kept
  await until('the edit is shown', () => item.value?.name === 'Barley')
  await db.live(['all previews'], () => null).ready
  await pause()
  expect(field.input.value).toBe('Barley')
})

test('offline, an input keeps its text over a value that lacks drafts', async ({ site }) => {
  const { db, goOffline } = await hosted(site, 'member')
  const { field, drafts, type } = await inputOf(db, { value: 'Tea' })
  await goOffline()
  await type('Rye')
  await expect(drafts[0]!.committed).rejects.toThrow()
  await pause()
  expect([field.input.value, field.error, drafts[0]!.code]).toEqual(['Rye', undefined, 'ABORTED'])
})

test("each of a guest's keys commits behind a stalled line", async ({ site }) => {
  const { db, line } = await hosted(site, 'guest')
  const { drafts, type } = await inputOf(db)
  line.hold()
  await type('Camomile tea')
  await pause()
  line.release()
  await Promise.all(drafts.map(({ committed }) => committed))
  expect((await db.collections.items.get('a'))?.name).toBe('Camomile tea')
})

test('an app recovers the text of a document that a join has replaced', async ({ site }) => {
  const line = await site.line(await site.witness(current, 'witness', 0), 0)
  const laptop = await site.peer<App>(current, 'laptop', options)
  await laptop.collections.items.put({ id: 'a', name: 'Coffee' })
  for (let at = 0; at < 10; at++) await laptop.put(['photo', at], new Uint8Array(randomBytes(100_000)))
  const link = await laptop.cluster.share({ via: `ws://${line.address}/signal`, witness: true })
  await untilWitnessIs(laptop, 'ok')
  await laptop.close()

  const db = await site.peer<App>(current, 'phone', options)
  await db.collections.items.put({ id: 'a', name: 'Tea' })
  const { field, drafts, type } = await inputOf(db)
  line.holdAfter(300_000)
  const joining = db.cluster.join(link, { onConflict: 'merge' })
  await until('the download has begun', line.isHolding)
  await type('Rye')
  line.release()
  await joining
  await expect(drafts.at(-1)!.committed).rejects.toThrow()
  field.reset()
  await until("the input shows the room's name", () => field.input.value === 'Coffee')
  expect(db.drafts.current!.at(-1)).toMatchObject({ code: 'ABSENT', args: { change: { name: 'Rye' } } })
})
