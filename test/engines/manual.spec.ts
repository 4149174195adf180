/** The programs of the README, the guide and the manual, exactly as they stand there. */
import { serveApp, serveExample } from '../browser/program-site.ts'
import { missing, promised, readExamples } from '../examples/markdown.ts'
import type { Tab } from './driver/tab.ts'
import { until } from './driver/until.ts'
import { expect, test } from './fixtures.ts'

/** Waits until the program has run to its end. */
async function ran(tab: Tab): Promise<void> {
  const title = await until('the program', () => tab.run(() => document.title !== 'running' && document.title))
  expect(title).toBe('done')
}

const examples = readExamples('ts tab', 'ts tabs')
const readme = examples.find(({ place }) => place.startsWith('README.md'))!

test('the README sells the seat once, however often it runs', async ({ newTab, serve }) => {
  const url = await serve(serveExample(readme.text))
  const tabs = await Promise.all([newTab(url), newTab(url)])
  const told = () => tabs.flatMap(({ printed }) => printed.filter(line => line.startsWith('the seat'))).sort()
  await Promise.all(tabs.map(ran))
  await expect.poll(told).toEqual(['the seat is taken', 'the seat is yours'])
  await Promise.all(tabs.map(tab => tab.reload().then(() => ran(tab))))
  await expect.poll(told).toEqual([...Array(3).fill('the seat is taken'), 'the seat is yours'])
})

test('the guide builds a booking app that sells each seat once', async ({ newTab, serve }) => {
  const url = await serve(serveApp(readExamples('ts guide')[0]!.text))
  const tabs = await Promise.all([newTab(url), newTab(url), newTab(url)])
  const [first, second, third] = tabs
  const seat = async (tab: Tab, id: number) => (await tab.texts('main button'))[id - 1]
  for (const tab of tabs) {
    await ran(tab)
    await expect.poll(() => seat(tab, 7)).toBe('7')
  }
  await Promise.all(tabs.map(tab => tab.press('7')))
  for (const tab of tabs) await expect.poll(() => tab.texts('p button')).toHaveLength(2)
  const [refusal] = await first.texts('p button')
  const holder = /^seat 7 is taken by (guest \d+): OK$/.exec(refusal!)![1]
  for (const tab of tabs) await expect.poll(() => seat(tab, 7)).toBe(`7: ${holder}`)

  await first.press('seat 7')
  for (const tab of tabs) await expect.poll(() => tab.texts('p button')).toHaveLength(1)
  await first.close()
  await second.press('3')
  await expect.poll(() => seat(third, 3)).toMatch(/^3: guest/)
  await second.reload()
  await expect.poll(() => seat(second, 7)).toBe(`7: ${holder}`)
})

/** Each costs a second or two of processor time, and `test/browser` runs them all in Chromium. */
for (const { place, kind, text } of process.env.DEEP === '1' ? examples.filter(one => one !== readme) : []) {
  test(`${place} does what it says`, async ({ engine, newTab, serve }) => {
    test.skip(engine === 'webkit' && text.includes('new RTCPeerConnection'), 'WebKitGTK is built without WebRTC')
    const url = await serve(serveExample(text))
    const lines = promised(text).map(line => (engine === 'webkit' ? line.replace('opfs', 'indexeddb') : line))
    for (const tab of await Promise.all(kind === 'ts tabs' ? [newTab(url), newTab(url)] : [newTab(url)])) {
      await ran(tab)
      await expect.poll(() => missing(lines, tab.printed)).toEqual([])
    }
  })
}
