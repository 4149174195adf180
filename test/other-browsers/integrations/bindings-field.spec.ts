/**
 * Typing with `useField` in each engine, as a member whose host is 300 ms away. The schema has
 * `trim`, `min(1)` and a unique index. React 18 is installed only with DEEP=1.
 */
import { once } from 'node:events'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { defineRules, generateSecret, increment } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { startPageServer } from '../../browser/page-server.ts'
import { bundleWith, react18 } from '../../support/installed-packages.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { startProxy } from '../../support/tcp-proxy.ts'
import { expect, test } from '../fixtures.ts'
import { collections, mutators } from './fields-app.ts'

const rules = defineRules({
  version: 1,
  strict: true,
  visitors: true,
  collections,
  calls: withAnyArgs(mutators),
  access: () => 'member',
  write: { items: { collection: 'items', allow: () => true } },
})

async function startShop(dir: string) {
  const host = await createHost({ dir, key: generateSecret(), rules })
  await host.rooms.create('shop')
  const server = http.createServer()
  host.attach(server, { path: '/db' })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const line = await startProxy((server.address() as AddressInfo).port, 300)
  async function stop(): Promise<void> {
    await host.close()
    line.close()
    server.close().closeAllConnections()
  }
  return { host, line, url: `http://${line.address}/db`, stop }
}

const views18 = () =>
  bundleWith(react18, `export { libraries } from './test/other-browsers/integrations/fields-views.ts'`)

for (const library of ['React 18', 'React 19', 'Vue']) {
  test(`an input of ${library} stores what is typed @everywhere`, async ({ newTab, serve }, info) => {
    const isOld = library === 'React 18'
    test.skip(isOld && process.env.DEEP !== '1')
    const scripts = isOld ? { '/views.js': Buffer.from(await views18()) } : {}
    const tab = await newTab(await serve(startPageServer({ scripts })))
    const { host, line, url, stop } = await startShop(info.outputPath('rooms'))
    try {
      const page = tab.module<typeof import('./fields-page.ts')>('../other-browsers/integrations/fields-page.ts')
      const item = (id: string) => host.use('shop', db => db.collections.items.get(id))
      const edit = (id: string, change: object) => host.use('shop', db => db.collections.items.update(id, change))
      await host.use('shop', db => db.collections.items.put({ id: 'taken', name: 'Oat m bar' }))
      await page.start(url)
      for (const id of ['a draft', 'a mutator', 'a direct write'] as const) {
        const poll = <T>(read: () => Promise<T>) => expect.poll(read, { intervals: [50] })
        const isStored = async (text: string): Promise<void> => {
          await poll(() => item(id)).toMatchObject({ name: text.replace('|', '').trim() })
          await poll(page.seen).toEqual({ text, error: '', isInvalid: 'false', drafts: 0, lost: [] })
        }
        await host.use('shop', db => db.collections.items.put({ id, name: 'Oat bar' }))
        await page.mount(library, id, isOld ? '/views.js' : undefined)
        await page.show(id)
        await poll(page.seen).toHaveProperty('text')

        await test.step(`${id}: through a taken name, while another device edits another field`, async () => {
          await page.select(3)
          let likes = 0
          for (const keys of [' m', 'il', 'k ch', 'ip']) {
            await Promise.all([page.type(keys), edit(id, { likes: increment(1) })])
            likes++
          }
          await isStored('Oat milk chip| bar')
          expect(await item(id)).toMatchObject({ likes })
        })

        await test.step(`${id}: a pause after a space that the schema trims`, async () => {
          await page.select(17)
          await page.type(' ', 1800)
          await page.type('2')
          await isStored('Oat milk chip bar 2|')
        })

        await test.step(`${id}: an empty name, and one that is taken`, async () => {
          await page.select(0, 19)
          await page.type('\b')
          await poll(page.seen).toMatchObject({ text: '|', error: 'VALIDATION', isInvalid: 'true' })
          await page.type('Oat m bar', 20)
          await poll(page.seen).toMatchObject({ text: 'Oat m bar|', error: 'UNIQUE' })
          await page.type('s')
          await isStored('Oat m bars|')
        })

        await test.step(`${id}: another device edits the same text`, async () => {
          await page.select(3)
          await edit(id, { name: 'Hot Oat m bars' })
          await isStored('Hot Oat| m bars')
          await page.type(` ${id}`, 20)
          await isStored(`Hot Oat ${id}| m bars`)
        })
      }
      // Before the cut, which Firefox reports like an uncaught error.
      expect(tab.printed.filter(line => /uncaught|Warning|warn|useField/.test(line))).toEqual([])

      await test.step('offline, a text leaves one draft', async () => {
        line.close()
        await expect.poll(page.health).toBe('no-quorum')
        await page.mount(library, 'a draft', isOld ? '/views.js' : undefined)
        await page.show('taken')
        await expect.poll(page.seen).toHaveProperty('text')
        await page.select(3)
        await page.type(' and a long list of nuts', 100)
        await expect.poll(page.seen).toMatchObject({ text: 'Oat and a long list of nuts| m bar', drafts: 1 })
      })
    } finally {
      await stop()
    }
  })
}
