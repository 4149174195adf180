/**
 * A booking application as the README's readers write it, over a day: visitors come, close the
 * browser, and others come with another browser. The server is there to stay.
 */

import { readFile } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { type Browser, chromium, expect, type Page, test } from '@playwright/test'
import { secret } from '../../support/room-secret.ts'
import { type DemoSite, harmonydb, startNodePeer, startSite } from '../demo/demo-kit.ts'

const root = new URL('../../../', import.meta.url)
const seats = 6

/** The whole application. `book` returns the holder of the seat. */
const app = `
import { isHarmonyError, openDatabase } from 'harmonydb'
const settings = new URLSearchParams(location.search)
const db = await openDatabase({ tabs: 'separate', name: 'cinema' })
await db.cluster.join({
  room: settings.get('room'), secret: settings.get('secret'), signaling: settings.get('signaling'),
})
try {
  const rows = Array.from({ length: ${seats} }, (_, seat) => ({ type: 'put', key: ['seat', seat], value: null }))
  await db.batch(rows, { check: [{ key: ['seat', 0], version: null }] })
} catch (error) {
  if (!isHarmonyError(error, 'CONFLICT')) throw error
}
window.book = (seat, name) => db.transaction(async tx => {
  const holder = await tx.get(['seat', seat])
  if (holder !== null) return holder
  tx.put(['seat', seat], name)
  return name
})
window.seats = async () => (await db.scan({ prefix: 'seat' }).toArray()).map(({ value }) => value)
document.title = 'ready'
`
const page = `<!doctype html><meta charset="utf-8"><title>opening</title><link rel="icon" href="data:,">
<script type="importmap">{ "imports": { "harmonydb": "/dist/browser/index.js" } }</script>
<script type="module">import('/app.js').catch(error => { document.title = String(error.stack ?? error) })</script>`

interface App {
  book(seat: number, name: string): Promise<string>
  seats(): Promise<(string | null)[]>
}
const book = (tab: Page, seat: number, name: string): Promise<string> =>
  tab.evaluate(([at, who]) => (globalThis as unknown as App).book(at, who), [seat, name] as const)
const seatsOf = (tab: Page): Promise<(string | null)[]> => tab.evaluate(() => (globalThis as unknown as App).seats())

let site: DemoSite
let server: http.Server

test.beforeAll(async () => {
  site = await startSite()
  server = http.createServer((request, response) => {
    const { pathname } = new URL(request.url ?? '/', 'http://localhost')
    const send = (type: string, body: string | Uint8Array) =>
      response.writeHead(200, { 'content-type': `${type}; charset=utf-8` }).end(body)
    if (pathname === '/') send('text/html', page)
    else if (pathname === '/app.js') send('text/javascript', app)
    else if (/^\/dist\/browser\/[\w-]+\.js$/.test(pathname))
      void readFile(new URL(pathname.slice(1), root)).then(body => send('text/javascript', body))
    else response.writeHead(404).end()
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
})
test.afterAll(async () => {
  server.closeAllConnections()
  server.close()
  await site.stop()
})

test('a room with a server outlives the browsers of its visitors', async ({ launchOptions }) => {
  test.slow()
  const room = `cinema-${process.pid}`
  const settings = new URLSearchParams({ room, secret, signaling: site.signalUrl })
  const peer = await startNodePeer(site, `${site.url}?${new URLSearchParams({ room, secret })}`, { isFirst: true })
  const { port } = server.address() as AddressInfo
  const visit = async (browser: Browser, count: number): Promise<Page[]> => {
    const context = await browser.newContext()
    const tabs = await Promise.all(Array.from({ length: count }, () => context.newPage()))
    await Promise.all(tabs.map(tab => tab.goto(`http://127.0.0.1:${port}/?${settings}`)))
    for (const tab of tabs) await expect(tab).toHaveTitle('ready', { timeout: 60_000 })
    return tabs
  }
  const first = await chromium.launch(launchOptions)
  const later = await chromium.launch(launchOptions)
  try {
    const tabs = await visit(first, 3)
    const holders = await Promise.all(tabs.map((tab, i) => book(tab, 2, `visitor ${i}`)))
    expect(new Set(holders).size).toBe(1)
    await first.close()

    // Before a tab returns, the server alone can write.
    const where = ['--dir', peer.dir]
    await harmonydb('put', '["note"]', '"closed for today"', ...where)

    const [tab] = (await visit(later, 1)) as [Page]
    expect(await seatsOf(tab)).toEqual([null, null, holders[0], null, null, null])
    expect(await book(tab, 2, 'latecomer')).toBe(holders[0])
    expect(await book(tab, 3, 'latecomer')).toBe('latecomer')
    expect(await harmonydb('get', '["seat",3]', ...where)).toContain('latecomer')
  } finally {
    await Promise.all([first.close(), later.close()])
    await peer.stop()
  }
})
