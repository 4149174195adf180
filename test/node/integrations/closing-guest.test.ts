/** What `useDatabase` waits for before it closes the database of a host's user. */
import { expect } from 'vitest'
import { z } from 'zod'
import { followCalls } from '../../../integrations/bindings/running-calls.ts'
import { collection } from '../../../platform/node/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const collections = { notes: collection({ schema: z.object({ id: z.number() }), key: 'id' }) }

test.for(['guest', 'member'])('the calls and drafts of a %s count, but no draft offline', async (access, { site }) => {
  const rules = {
    version: 1,
    strict: true,
    collections,
    authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    access: () => access,
    read: () => ({ notes: true }),
    write: { notes: { collection: 'notes', allow: () => true } },
    calls: withAnyArgs({ greet: () => 'hello' }),
  }
  const listener = await site.listen()
  await (await site.host(current, 'host', { rules } as never, listener)).rooms.create('home')
  const line = await site.line(listener, 0)
  const [place, options] = [{ url: `http://${line.address}/db` }, { collections, offline: true, onEvent() {} }]
  const db = await site.user<Database<typeof collections>>(current, 'ada', place, options)
  const wasBusy = followCalls(db)
  expect(db.call.greet).toBe(db.call.greet)
  const starts = [() => db.call.greet!(), () => db.draft.notes.put({ id: 1 }).committed]
  for (const start of starts) {
    await expect.poll(() => wasBusy()).toBe(false)
    line.hold()
    const call = start()
    expect([wasBusy(), wasBusy()]).toEqual([true, true])
    line.release()
    await call
  }
  line.hold()
  const read = db.collections.notes.get(1, { consistency: 'linearizable' })
  expect([wasBusy(true), wasBusy(true)]).toEqual([true, true])
  line.release()
  await read
  line.close()
  await db.draft.notes.put({ id: 2 }).kept
  await expect.poll(() => wasBusy()).toBe(false)
  // A read that waits for the host counts only at first.
  db.get('a', { consistency: 'linearizable' }).catch(() => {})
  expect([wasBusy(), wasBusy(true)]).toEqual([true, false])
})
