/**
 * The suite of the public `Database` in Chromium: in worker and page, as a client, guest and
 * member.
 */
import { expect, test } from '@playwright/test'
import { appRules, startAppHost } from '../../conformance/ways/app-host.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { callsTo } from '../page-calls.ts'
import { type PageServer, startPageServer } from '../page-server.ts'

let server: PageServer
const hosts: { close(): unknown }[] = []

test.beforeAll(async () => {
  server = await startPageServer()
})
test.afterAll(async () => {
  await Promise.all(hosts.map(host => host.close()))
  await server.stop()
})

type Here = typeof import('./ways-page.ts')

const call = callsTo<Here>('./api/ways-page.ts')

for (const way of ['worker', 'page', 'another tab', 'guest with narrow rights', 'member in a second tab'] as const) {
  test(`the public Database keeps its rules: ${way}`, async ({ page }) => {
    await page.exposeFunction('newHost', async () => {
      const host = await startAppHost('narrow')
      const wide = await host.also(appRules('wide'))
      hosts.push(wide, host)
      return { narrow: host.address, wide: wide.address }
    })
    await page.exposeFunction('newMembersHost', async () => {
      const host = await startAppHost('member')
      hosts.push(host)
      return { guest: host.address, token: await host.invite({ sub: 'ada' }) }
    })
    await page.goto(server.url)
    const { rules, failures } = (await call(page, 'suiteOver', way, [...seedsOf(1)])) as Awaited<
      ReturnType<Here['suiteOver']>
    >
    expect(failures).toEqual([])
    expect(rules).toBeGreaterThan(25)
  })
}

// Without `--deep`, the control channel and the client whose holder changes stand for these.
for (const way of isDeep ? (['worker', 'another tab'] as const) : []) {
  test(`queries, totals and live results equal the model: ${way}`, async ({ page }) => {
    await page.goto(server.url)
    expect(await call(page, 'queriesOver', way, [...seedsOf(1, 3)])).toEqual([])
  })
}
