/** Jobs and actions in shared tabs of a real Chromium. */
import { expect, type Page, test } from '@playwright/test'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

serveTabs()
const call = callsTo<typeof import('./timers-page.ts')>('./timers/timers-page.ts')

test('tabs with the code run each timer once, beside a holder without it and after its end', async ({ context }) => {
  const [holder, a, b] = [await tab(context), await tab(context), await tab(context)] as [Page, Page, Page]
  await call(holder, 'start', false)
  await call(holder, 'schedule', 'first')
  for (const page of [a, b]) await call(page, 'start', true)
  await expect.poll(() => call(a, 'waiting')).toBe(0)

  await holder.close()
  await call(b, 'schedule', 'second')
  await expect.poll(() => call(a, 'waiting')).toBe(0)
  expect(await call(a, 'counts')).toEqual([1, 1])
  expect(Number(await call(a, 'mails')) + Number(await call(b, 'mails'))).toBe(2)
})
