/** `test` for the examples, and what a user does on their pages. */
import { join } from 'node:path'
import type { Tab } from '../other-browsers/driver/tab.ts'
import { until } from '../other-browsers/driver/until.ts'
import { test as base, expect } from '../other-browsers/fixtures.ts'
import { App, type Line, packInto, qualityOf } from './app.ts'

export { expect }

export interface ForTest {
  /** A fresh copy of the example that the test's file is named after. It does not run yet. */
  readonly app: App
  readonly newDevice: () => Promise<Line>
}

export const test = base.extend<ForTest, { readonly tarball: string }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright demands a pattern
  tarball: [({}, use, { project }) => use(packInto(join(project.outputDir, 'package'))), { scope: 'worker' }],
  app: async ({ tarball }, use, { file }) => {
    const app = new App(/(\w+)\.spec\.ts$/.exec(file)![1]!, tarball)
    await use(app)
    await app.dispose()
  },
  newDevice: ({ app, serve }, use) =>
    use(async () => {
      const line = qualityOf(app)
      await serve(line)
      return line
    }),
})

/** Waits until exactly these texts are in the elements that match. */
export const shows = (tab: Tab, selector: string, ...texts: readonly unknown[]) =>
  expect.poll(() => tab.texts(selector), { message: selector, intervals: [100] }).toEqual(texts)

export const labelled = (label: string): string => `[aria-label="${label}"]`

/** Waits for an element that is not disabled, and clicks it. */
export const click = (tab: Tab, selector: string) =>
  until(selector, () =>
    tab.run(selector => {
      const found = document.querySelector<HTMLElement>(`${selector}:not(:disabled)`)
      found?.click()
      return found !== null
    }, selector),
  )

/** Waits for a field, and gives it the values one after the other, as keystrokes do. */
export const fill = (tab: Tab, selector: string, ...values: readonly string[]) =>
  until(selector, () =>
    tab.run(
      (selector, values) => {
        const field = document.querySelector<HTMLInputElement>(selector)
        if (field === null) return false
        for (const value of values) {
          // React ignores what is assigned through the element's own property.
          Reflect.set(Object.getPrototypeOf(field), 'value', value, field)
          field.dispatchEvent(new Event(field.tagName === 'SELECT' ? 'change' : 'input', { bubbles: true }))
        }
        return field.value === values.at(-1) || field.tagName === 'SELECT'
      },
      selector,
      values,
    ),
  )

/** From then on, the page loads without a network. */
export const isStored = (tab: Tab) =>
  until('the service worker', () => tab.run(() => navigator.serviceWorker.controller !== null))

/** The browser tells its pages when the network is back. */
export async function reconnect(line: Line, ...tabs: readonly Tab[]): Promise<void> {
  line.mend()
  for (const tab of tabs) await tab.run(() => void dispatchEvent(new Event('online')))
}

/** Not in Firefox, whose driver cannot tell them from the browser's notices of lost connections. */
export function expectNothingUncaught(...tabs: readonly Tab[]): void {
  if (test.info().project.name === 'apps-firefox') return
  expect(tabs.flatMap(({ printed }) => printed.filter(line => line.startsWith('uncaught')))).toEqual([])
}
