/** CLOCK5 in a browser: a closed database leaves no timer on its page, and no worker. */
import { expect, type Page, test } from '@playwright/test'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

serveTabs()

const call = callsTo<typeof import('./closing-page.ts')>('./api/closing-page.ts')

/** Keeps the stacks of the database's pending timers in `timers`. */
const followTimers = `{
  const { setTimeout: set, clearTimeout: clear } = globalThis
  globalThis.timers = new Map()
  globalThis.setTimeout = (run, ms, ...args) => {
    const id = set(() => (timers.delete(id), run(...args)), ms)
    timers.set(id, new Error().stack)
    return id
  }
  globalThis.clearTimeout = id => (timers.delete(id), clear(id))
}`

async function closeIn(page: Page): Promise<void> {
  expect(await call(page, 'close')).toBe('CLOSED')
  await expect.poll(() => page.workers().length).toBe(0)
  expect(await page.evaluate('[...timers.values()]')).toEqual([])
}

test.beforeEach(({ context }) => context.addInitScript(followTimers))

for (const options of [{ tabs: 'separate' }, { tabs: 'separate', worker: false }] as const)
  test(`no timer remains with ${JSON.stringify(options)}`, async ({ context }) => {
    const page = await tab(context)
    await call(page, 'start', options)
    await closeIn(page)
  })

test('no timer remains in a client tab or the holder, and the third tab goes on', async ({ context }) => {
  const [holder, client, third] = [await tab(context), await tab(context), await tab(context)]
  for (const page of [holder, client, third]) await call(page, 'start', { tabs: 'shared' })
  for (const page of [client, holder]) {
    await closeIn(page)
    await call(third, 'use')
  }
  await closeIn(third)
})
