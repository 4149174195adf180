/** Pages of the last release and of this build keep working while their host changes its build. */

import { fileURLToPath } from 'node:url'
import { expect, test } from '@playwright/test'
import { entriesOf, type HostBuild, hostBuildOf } from '../../released/builds.ts'
import { lastRelease } from '../../released/fixture.ts'
import { hostKinds, startSwapped, type User, workThrough } from '../../released/steady-load.ts'
import { callsTo } from '../page-calls.ts'
import { built, server, setUp, site } from './tabs-kit.ts'

setUp()

const call = callsTo<typeof import('./steady-page.ts')>('./releases/steady-page.ts')
const pathOf = (name: string): string => fileURLToPath(new URL(`../../../dist/node/${name}.js`, import.meta.url))

for (const kind of hostKinds)
  test(`${kind} is upgraded and rolled back, and no read or write fails`, async ({ context }) => {
    test.slow()
    const released = { ...(await hostBuildOf(lastRelease)), ...entriesOf(lastRelease) }
    const current = { ...(await built<HostBuild>('host')), index: pathOf('index'), cli: pathOf('cli') }
    const host = await startSwapped(kind, site, released)
    try {
      const users: Record<string, User> = {}
      for (const build of ['released', 'current'])
        for (const role of ['guest', 'member']) {
          const name = `${build}-${role}`
          const page = await context.newPage()
          await page.goto(server.url)
          expect(await call(page, 'start', build, name, host.address)).toBe(role)
          users[name] = {
            nextRound: () => call(page, 'nextRound') as Promise<void>,
            stop: () => call(page, 'stop') as Promise<number>,
            differences: rounds => call(page, 'differences', rounds) as Promise<string[]>,
          }
        }
      expect(await workThrough(host, [current, released], users)).toEqual([])
      expect(site.errors).toEqual([])
    } finally {
      await host.stop()
    }
  })
