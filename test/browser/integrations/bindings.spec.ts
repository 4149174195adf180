/** `harmonydb/react` and `harmonydb/vue` in a real browser, over a real database. */
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, type Page, test } from '@playwright/test'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'
import { callsTo } from '../page-calls.ts'
import { type PageServer, startPageServer } from '../page-server.ts'
import { collections, mutators } from './inputs-app.ts'

let server: PageServer
test.beforeAll(async () => {
  server = await startPageServer()
})
test.afterAll(() => server.stop())

const call = callsTo<typeof import('./bindings-page.ts')>('./integrations/bindings-page.ts')

for (const tabs of ['shared', 'separate'] as const) {
  test(`with ${tabs} tabs, a hidden page and the next one have the same data`, async ({ page }) => {
    await page.goto(server.url)
    const isKept = tabs === 'shared'
    expect(await call(page, 'hiddenInReact', tabs)).toEqual({ inDetail: 'milk', inList: 'milk', isKept })
  })
}

test('components show live results, and leave no listener behind', async ({ page }) => {
  const problems: string[] = []
  page.on('console', message => message.type() === 'error' && problems.push(message.text()))
  page.on('pageerror', error => problems.push(String(error)))
  await page.goto(server.url)
  for (const suspend of [false, true]) {
    expect(await call(page, 'inReact', suspend)).toEqual({
      onServer: expect.stringContaining('<i> none</i><u> solo 1</u>'),
      during: 1,
      after: 0,
    })
  }
  expect(await call(page, 'hydrated')).toEqual({ served: 'nothing yet', problems: [] })
  expect(await call(page, 'inVue')).toEqual({ during: 1, switched: [0, 1], after: 0, alone: 1, value: 2, left: 0 })
  expect(problems).toEqual([])
})

test('keepPrevious shows the former result, and no fallback, until the next one is there', async ({ page }) => {
  const problems: string[] = []
  page.on('console', message => message.type() === 'error' && problems.push(message.text()))
  await page.goto(server.url)
  for (const suspend of [false, true]) {
    const shown = (await call(page, 'keptInReact', suspend)) as string[]
    const from = shown.indexOf('a: a')
    expect(shown.slice(from, from + 5)).toEqual(['a: a', 'b: a', 'b: b', 'absent: b', 'absent: undefined'])
    // Neither an absent key nor a skipped query leaves a result to keep.
    expect(shown.filter(text => ['c: b', 'skipped: c', 'd: c'].includes(text))).toEqual([])
  }
  expect(problems).toEqual([])
})

test('React restores a covered presence state, and follows a key of another length', async ({ page }) => {
  await page.goto(server.url)
  expect(await call(page, 'overlappingInReact')).toEqual(['page', 'page,dialog', 'page'])
})

async function expectEveryKey(page: Page, host?: string): Promise<void> {
  await page.goto(server.url)
  for (const id of (await callsTo<typeof import('./inputs-page.ts')>('./integrations/inputs-page.ts')(
    page,
    'mount',
    host,
  )) as string[]) {
    await page.press(`#${id}`, 'End')
    await page.keyboard.press('ArrowLeft')
    await page.keyboard.type('as fast as it can, ')
    await page.keyboard.type('slowly', { delay: 40 })
    expect.soft(await page.inputValue(`#${id}`), id).toBe('<as fast as it can, slowly>')
  }
}

test('a controlled input over a live document keeps its caret and every key', ({ page }) => expectEveryKey(page))

for (const access of ['member', 'guest'] as const) {
  test(`a controlled input of a ${access} keeps its caret and every key`, async ({ page }) => {
    const rules = defineRules({
      version: 1,
      strict: true,
      visitors: true,
      collections,
      calls: withAnyArgs(mutators),
      create: () => true,
      access: () => access,
      read: () => [{ notes: true }],
      write: { notes: { collection: 'notes', allow: () => true } },
    })
    const dir = await mkdtemp(join(tmpdir(), 'harmonydb-inputs-'))
    const host = await createHost({ dir, key: secret, rules })
    const listener = http.createServer()
    host.attach(listener, { path: '/db' })
    await once(listener.listen(0, '127.0.0.1'), 'listening')
    try {
      await expectEveryKey(page, `http://127.0.0.1:${(listener.address() as AddressInfo).port}/db`)
    } finally {
      await host.close()
      listener.close().closeAllConnections()
      await rm(dir, { recursive: true, force: true })
    }
  })
}
