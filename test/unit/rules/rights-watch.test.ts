/** What guests may read while a rule is slow. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { Database, Who } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { defaultLimits } from '../../../src/hosting/sync/rules/limits.ts'
import { ReadRule } from '../../../src/hosting/sync/rules/read-rule.ts'
import type { RuleRead } from '../../../src/hosting/sync/rules/rules.ts'
import { RightsWatch } from '../../../src/hosting/sync/server/rights-watch.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { openLoneCore } from '../../support/lone-core.ts'

type Read = (who: Who, state: Pick<RuleRead, 'get'>) => Promise<(string | string[])[]>

let core: LocalCore
let db: Database
let reports: unknown[]

beforeEach(async () => {
  core = await openLoneCore()
  db = createDatabase(core, undefined, { live: createLivePage })
  reports = []
})
afterEach(() => db.close())

/** Resolves after each change of the guest's rights. */
async function watch(id: string, read: Read, ruleMs: number) {
  const host = {
    core,
    clock: core.clock,
    rules: { version: 1, strict: true, access: 'guest' as const, read },
    limits: { ...defaultLimits, ruleMs },
    documents: undefined,
    room: { seed: new Uint8Array(32) },
    report: (error: unknown) => reports.push(error),
  }
  let isChanged = (): void => {}
  const rights = new RightsWatch(
    { ...host, readRule: new ReadRule(host) },
    { id, claims: {} },
    () => isChanged(),
    () => undefined,
  )
  await rights.start()
  const mayRead = (key: string): boolean => rights.current.refusesKey(encodeKey(key)) === undefined
  const changed = () =>
    new Promise<void>(resolve => {
      isChanged = resolve
    })
  return { rights, mayRead, changed }
}

it('a rule that was too slow once is asked again', async () => {
  let isBusy = true
  const read: Read = async (_who, state) => {
    await state.get('boards')
    if (isBusy) await new Promise<void>(() => {})
    return [['board']]
  }
  const { rights, mayRead, changed } = await watch('ada', read, 10)
  expect(mayRead('board')).toBe(false)
  const isChanged = changed()
  isBusy = false
  await isChanged
  expect(mayRead('board')).toBe(true)
  expect(reports.length).toBeGreaterThan(0)
  rights.close()
})

it('neither live results, nor writes, nor other guests wait for a slow rule', async () => {
  let open = (): void => {}
  const gate = new Promise<void>(resolve => {
    open = resolve
  })
  const read: Read = async (who, state) => {
    const boards = (await state.get('boards')) as string[] | undefined
    if (who.id === 'slow' && boards !== undefined) await gate
    return (boards ?? []).map(name => [name])
  }
  const slow = await watch('slow', read, 60_000)
  const quick = await watch('quick', read, 60_000)
  const seen: unknown[] = []
  const stop = db.live(['n'], state => state.get('n')).subscribe(n => seen.push(n))
  await db.put('n', 1)

  const changes = [slow.changed(), quick.changed()] as const
  await db.batch([
    { type: 'put', key: 'boards', value: ['board'] },
    { type: 'put', key: 'n', value: 2 },
  ])
  expect(seen.at(-1)).toBe(2)
  await changes[1]
  expect([quick.mayRead('board'), slow.mayRead('board')]).toEqual([true, false])
  open()
  await changes[0]
  expect(slow.mayRead('board')).toBe(true)
  stop()
  for (const { rights } of [slow, quick]) rights.close()
})

it('a flat list opens nothing, and the operator is told the right form', async () => {
  const { rights, mayRead } = await watch('ada', async ({ id }) => ['order', id], 60_000)
  expect([mayRead('order'), mayRead('ada')]).toEqual([false, false])
  expect(reports).toMatchObject([{ cause: { message: expect.stringContaining("write [['order', who.id]]") } }])
  rights.close()
})
