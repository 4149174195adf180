/** The further run of a lenient call can repeat its outside effects, so the host names the call. */
import { afterAll, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { collection, defineRules, generateSecret } from '../../../platform/node/entry.ts'
import { createHost, testHost } from '../../../platform/node/hosting/entry.ts'
import type { Transaction, Who } from '../../../src/api/types.ts'
import { temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()
afterAll(() => folder.remove())

const collections = {
  files: collection({ schema: z.object({ id: z.string(), team: z.string().nullish() }), key: 'id' }),
}
const naming = (call: string) => [expect.stringMatching(`^harmonydb host: the function "${call}" runs once more`)]

function lenientApp() {
  const count = vi.fn((tx: Transaction<typeof collections> & { readonly who: Who }) =>
    tx.collections.files.count({ where: { team: (tx.who.claims.team as string | null) ?? null } }),
  )
  return { count, rules: defineRules({ version: 1, collections, calls: { first: count, second: count } }) }
}

test('a host names each call at its first further run, once for all rooms and users', async () => {
  using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  const { count, rules } = lenientApp()
  const onError = vi.fn()
  await using host = await createHost({ dir: folder.in('host'), key: generateSecret(), rules, onError })
  for (const room of ['a', 'b']) {
    await host.rooms.create(room)
    await host.use(room, db => db.collections.files.put({ id: 'loose' }))
  }
  const call = (name: string, room: string, id: string, team: string | null) =>
    host.use(room, db => Object(db.call)[name](), { as: { id, claims: { team } } })
  warn.mockClear()

  expect(await call('first', 'a', 'app:cy', 'red')).toBe(0)
  expect(warn.mock.calls).toEqual([])
  count.mockClear()

  for (const name of ['first', 'second'])
    for (const room of ['a', 'b'])
      for (const id of ['app:ada', 'app:bob']) expect(await call(name, room, id, null)).toBe(1)
  expect(count).toHaveBeenCalledTimes(2 * 8)
  expect(warn.mock.calls).toEqual([naming('first'), naming('second')])
  expect(onError.mock.calls).toEqual([])
})

test('a test host warns before the further run, and its test still passes', async () => {
  using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  const { count, rules } = lenientApp()
  const host = await testHost(rules)
  const ada = await host.as('app:ada', { claims: { team: null } })
  expect(await Object(ada.call).first()).toBe(0)
  await host.close()
  expect(warn.mock.calls).toEqual([naming('first')])
  expect(warn.mock.invocationCallOrder[0]).toBeLessThan(count.mock.invocationCallOrder[1]!)
})
