/** A guest types into a field faster than its line carries the keys. */
import { setTimeout } from 'node:timers/promises'
import { expect } from 'vitest'
import { z } from 'zod'
import { FieldDriver } from '../../../integrations/bindings/field.ts'
import { collection } from '../../../platform/node/entry.ts'
import type { Database, Draft } from '../../../src/api/types.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

test('behind a stalled line, the last text that a rule allows is stored', async ({ site }) => {
  const schema = z.object({ id: z.number(), text: z.string() })
  const collections = { notes: collection({ schema, key: 'id' }) }
  const allow = (_: unknown, { value }: { value: { text: string } }) => value.text.length <= 6
  const rules = {
    version: 1,
    strict: true,
    collections,
    authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    access: () => 'guest',
    read: () => ({ notes: true }),
    write: { notes: { collection: 'notes', allow } },
  }
  const listener = await site.listen()
  await (await site.host(current, 'host', { rules } as never, listener)).rooms.create('home')
  const line = await site.line(listener, 0)
  const options = { collections, offline: true, onEvent() {} }
  const db = await site.user<Database<typeof collections>>(
    current,
    'ada',
    { url: `http://${line.address}/db` },
    options,
  )
  await db.collections.notes.put({ id: 1, text: '' })
  const drafts: Draft[] = []
  function save(text: string): Draft {
    drafts.push(db.draft.notes.update(1, { text }))
    return drafts.at(-1)!
  }
  const field = new FieldDriver('', save, {})
  field.subscribe(() => {})
  line.hold()
  // These fill the window, so the word waits on the device.
  for (const digit of '12345678') field.set(digit)
  for (let end = 1; end <= 8; end++) field.set('abcdefgh'.slice(0, end))
  await drafts.at(-1)!.kept
  await setTimeout(1200)
  line.release()
  await Promise.allSettled(drafts.map(({ committed }) => committed))
  expect(await db.collections.notes.get(1)).toEqual({ id: 1, text: 'abcdef' })
  expect(drafts.map(({ state }) => state)).toEqual([...Array(14).fill('committed'), 'refused', 'refused'])
})
