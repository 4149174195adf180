/** The built devtools on the page of an app, and as the page of `harmonydb inspect`. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, type Page, test } from '@playwright/test'
import { build } from 'esbuild'
import { z } from 'zod'
import { root } from '../../manual/markdown.ts'
import { strict } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'
import { appStyle, appText } from './devtools-page.ts'

const policy = "default-src 'self'; img-src data:; require-trusted-types-for 'script'"
const html = `<!doctype html><link rel="icon" href="data:,"><link rel="stylesheet" href="/app.css">
<script type="module" src="/app.js"></script>`
const markup = '<img src=x onerror=alert(1)>'

let server: http.Server

test.beforeAll(async () => {
  const stdin = { contents: appText, resolveDir: root }
  const { outputFiles } = await build({ stdin, external: ['/dist/*'], bundle: true, format: 'esm', write: false })
  const own: Readonly<Record<string, string>> = { '/': html, '/app.css': appStyle, '/app.js': outputFiles[0]!.text }
  server = http.createServer(async ({ url = '' }, response) => {
    const type = url.endsWith('.js') ? 'text/javascript' : url.endsWith('.css') ? 'text/css' : 'text/html'
    const body = /^\/dist\/\w+\/[\w-]+\.js$/.test(url) ? await readFile(join(root, url)) : own[url]
    response.writeHead(200, { 'content-type': `${type}; charset=utf-8`, 'content-security-policy': policy }).end(body)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
})
test.afterAll(() => server.close().closeAllConnections())

/** Errors of the page, among them what its policy has blocked. */
function errorsOf(page: Page): string[] {
  const errors: string[] = []
  page.on('pageerror', error => errors.push(error.message))
  page.on('console', message => message.type() === 'error' && errors.push(message.text()))
  return errors
}

async function openApp(page: Page): Promise<string[]> {
  const errors = errorsOf(page)
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`)
  await page.getByRole('button', { name: 'Open HarmonyDB devtools' }).press('Enter')
  return errors
}

const inApp = (page: Page, statements: string): Promise<unknown> => page.evaluate(`(async () => { ${statements} })()`)

test('documents are paged and edited by keyboard, under a strict policy and hostile styles', async ({ page }) => {
  const errors = await openApp(page)
  await expect(page.getByRole('tab', { name: 'Documents' })).toBeFocused()
  await inApp(
    page,
    `await db.transaction(async ({ collections: { notes } }) => {
      for (let i = 10; i < 40; i++) await notes.insert({ id: 'n' + i, title: ${JSON.stringify(markup)} })
      const photo = new File(['meow'], 'cat.png', { type: 'image/png' })
      await notes.insert({ id: 'rich', title: 'Old', at: new Date(5), big: 2n ** 70n, bytes: Uint8Array.of(1, 2), photo })
    })`,
  )
  const rows = page.getByTestId('document-row')
  await expect(page.getByTestId('document-count')).toHaveText('31 documents')
  await expect(rows).toHaveCount(25)
  await expect(rows.first()).toContainText(markup)
  await expect(page.locator('img')).toHaveCount(0)
  await expect(rows.first().getByRole('rowheader')).toHaveCSS('color', 'rgb(27, 30, 29)')
  await expect(rows.first()).toHaveCSS('letter-spacing', 'normal')
  const hint = page.getByTestId('query-hint')
  await page.getByTestId('query').fill('{"where": {"at": {"lt": "2026-01-01"}}}')
  await expect(page.getByText('VALIDATION: where.at.lt is "2026-01-01"')).toBeVisible()
  await expect(hint).toContainText('A date is {"$date"')
  await page.getByTestId('query').fill('{"where": {"at": {"lt": {"$date": "2026-01-01"}}}}')
  await expect(rows).toHaveCount(1)
  await expect(hint).toContainText('anyOf')
  await page.getByTestId('query').fill('{"orderBy": {"at": "desc"}, "offset": 1, "limit": 4}')
  await expect(rows).toHaveCount(4)
  await expect(rows.first()).toContainText('n39')
  await expect(page.getByTestId('query-plan')).toHaveText('Plan: no index, sorts in memory')
  await page.getByTestId('query').fill('')
  await expect(rows).toHaveCount(25)
  await expect(hint).toBeHidden()
  await page.getByTestId('page-next').press('Enter')
  await expect(rows).toHaveCount(6)

  await page.getByRole('button', { name: 'Edit "rich"' }).press('Enter')
  const editor = page.getByRole('textbox', { name: 'Document' })
  const result = page.getByTestId('editor-result')
  await expect(editor).toBeFocused()
  const text = await editor.inputValue()
  await editor.fill(text.replace('"Old"', '""'))
  await editor.press('Control+Enter')
  await expect(result.getByRole('listitem')).toContainText('title')
  await editor.fill(text.replace('Old', 'New'))
  await editor.press('Control+Enter')
  await expect(result).toHaveText('Saved.')
  const stored = `const { title, at, big, bytes, photo } = await db.collections.notes.get('rich')
    return [title, at.getTime(), big === 2n ** 70n, bytes instanceof Uint8Array && bytes.join(), photo.name, await photo.text()]`
  expect(await inApp(page, stored)).toEqual(['New', 5, true, '1,2', 'cat.png', 'meow'])
  await editor.press('Escape')
  await expect(page.getByRole('button', { name: 'Edit "rich"' })).toBeFocused()

  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: 'Delete', exact: true }).press('Enter')
  await page.getByRole('button', { name: 'Delete for good' }).press('Enter')
  await expect(rows).toHaveCount(5)
  await page.keyboard.press('Escape')
  await expect(page.getByRole('button', { name: 'Open HarmonyDB devtools' })).toBeFocused()
  expect([await page.evaluate('heard'), errors]).toEqual([[], []])
})

test('live queries, drafts, timers, presence and the room are shown, until the database closes', async ({ page }) => {
  const errors = await openApp(page)
  await inApp(
    page,
    `await db.collections.notes.insert({ id: 'a', title: 'A' })
    const lives = [db.collections.notes.live({ index: 'byTitle' }), db.live(['stock'], state => state.get('stock'))]
    for (const live of lives) live.subscribe(() => {})
    await Promise.all(lives.map(live => live.ready))
    await db.put('stock', 3)
    await db.collections.notes.insert({ id: 'b', title: 'B' })
    await db.transaction(tx => tx.schedule('remind', { to: 'ada' }, { id: 'mail', afterMs: 3_600_000 }))`,
  )
  const row = (words: string) => page.getByTestId('row').filter({ hasText: words })
  const next = () => page.getByRole('tab', { selected: true }).press('ArrowRight')
  await next()
  await expect(page.getByTestId('data-row')).toContainText('["stock"]')
  await next()
  await expect(row('notes.live({"index": "byTitle"})')).toContainText(/2 rows.*put notes "b"/)
  await expect(row('db.live(["stock"])')).toContainText('put ["stock"]')
  await expect(row('db.live(["stock"])').locator('[data-label="Runs"]')).toHaveText('2')
  await next()
  await inApp(page, 'await db.mutate.refuse().committed.catch(() => {})')
  await expect(row('refused')).toContainText('REFUSED: <b>not today</b>')
  await page.getByRole('button', { name: 'Dismiss refuse' }).click()
  await expect(page.getByText('No draft waits')).toBeVisible()
  await next()
  await expect(row('remind')).toContainText('{"to": "ada"}')
  await page.getByRole('button', { name: 'Delete mail' }).click()
  await expect(page.getByText('No job or action is scheduled.')).toBeVisible()
  await next()
  await inApp(page, `db.presence.set({ name: '<i>Ada</i>' })`)
  await expect(row('this tab')).toContainText('{"name": "<i>Ada</i>"}')
  await page.getByRole('tab', { selected: true }).press('End')
  await expect(page.getByTestId('member')).toContainText('this tab')

  const hosts = page.locator('harmonydb-devtools')
  await inApp(page, 'mountDevtools(db); unmount()')
  await expect(hosts).toHaveCount(1)
  await expect(inApp(page, 'mountDevtools(db, { panels: ["nothing"] })')).rejects.toThrow('panels must list')
  await expect(inApp(page, 'mountDevtools(Promise.resolve(db))')).rejects.toThrow('takes an open database')
  await inApp(page, 'await db.close()')
  await expect(hosts).toHaveCount(0)
  expect(errors).toEqual([])
})

test('inspect lets the user choose a room of a host and edit it, and keeps its token to itself', async ({ page }) => {
  const { createHost } = (await import(
    `${root}dist/node/host.js`
  )) as typeof import('../../../platform/node/hosting/entry.ts')
  const dir = await mkdtemp(join(tmpdir(), 'harmonydb-inspect-'))
  const seats = { schema: z.object({ id: z.number(), holder: z.string() }), key: 'id' }
  const host = await createHost({ dir, key: secret, rules: { ...strict, version: 1, collections: { seats } } })
  await host.rooms.create('hall')
  await host.use('hall', db => db.collections.seats.insert({ id: 1, holder: markup }))
  const command = spawn(process.execPath, [`${root}dist/node/cli.js`, 'inspect', '--dir', dir])
  const ended = once(command, 'close')
  try {
    const [address] = (await once(createInterface({ input: command.stdout }), 'line')) as [string]
    const token = address.slice(address.indexOf('=') + 1)
    const sent: string[] = []
    page.on('request', request => sent.push(`${request.url().split('#')[0]} ${request.headers().referer}`))
    const errors = errorsOf(page)
    await page.goto(address)
    await page.getByRole('button', { name: 'Open hall' }).click()
    await expect(page.getByTestId('document-row')).toContainText(markup)
    await page.getByRole('button', { name: 'Edit 1' }).click()
    await expect(page.getByTestId('schema-note')).toContainText('No schema checks')
    await page.getByRole('textbox', { name: 'Document' }).fill('{ "id": 1, "holder": "ada" }')
    await page.getByRole('button', { name: 'Save' }).click()
    await expect(page.getByTestId('editor-result')).toHaveText('Saved.')
    expect(await host.use('hall', db => db.collections.seats.get(1))).toEqual({ id: 1, holder: 'ada' })
    expect([page.url(), ...sent].filter(text => text.includes(token))).toEqual([])
    expect(errors).toEqual([])

    const stranger = await page.context().newPage()
    await stranger.goto(page.url())
    await expect(stranger.getByRole('alert')).toContainText('UNAUTHORIZED')
  } finally {
    command.kill('SIGINT')
    expect((await ended)[0]).toBe(0)
    await host.close()
    await rm(dir, { recursive: true, force: true })
  }
})
