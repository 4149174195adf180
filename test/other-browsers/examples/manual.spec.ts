/** The programs of the README and the manual, exactly as they stand there. */
import { serveExample } from '../../browser/program-site.ts'
import { missing, promised, readExamples } from '../../manual/markdown.ts'
import type { Tab } from '../driver/tab.ts'
import { until } from '../driver/until.ts'
import { expect, test } from '../fixtures.ts'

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
