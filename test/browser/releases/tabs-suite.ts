/**
 * Shared tabs of releases from 0.3 on: this build continues what they have stored, and their real
 * code runs in a tab beside it.
 */
import { randomFillSync } from 'node:crypto'
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import { type TemporaryFolder, temporaryFolder } from '../../node/cli-kit.ts'
import type { Build as NodeBuild } from '../../released/app.ts'
import { boardDifferences } from '../../released/board-content.ts'
import { Site, storedPorts } from '../../released/board-site.ts'
import type { TabOptions } from '../../released/board-tab.ts'
import { serveReleasedTab } from '../../released/browser-build.ts'
import type { HostBuild } from '../../released/builds.ts'
import { hostBuildOf } from '../../released/builds.ts'
import { linesOfBurst, outcomesOfBurst } from '../../released/bursts.ts'
import { putFiles, readFixture } from '../../released/fixture.ts'
import type { StoredTabs } from '../../released/make-tabs.ts'
import { meantRows, shopRules } from '../../released/shop.ts'
import { startProxy } from '../../support/tcp-proxy.ts'
import { callsTo } from '../page-calls.ts'
import type { PageServer } from '../page-server.ts'
import type { Build } from './tabs-page.ts'

const call = callsTo<typeof import('./tabs-page.ts')>('./releases/tabs-page.ts')
const built = <T>(name: string): Promise<T> => import(new URL(`../../../dist/node/${name}.js`, import.meta.url).href)

let server: PageServer
let folder: TemporaryFolder
let site: Site

/** @param stored Is put back first. */
async function start(context: BrowserContext, build: Build, options: TabOptions, stored?: StoredTabs): Promise<Page> {
  const page = await context.newPage()
  await page.goto(server.url)
  if (stored !== undefined) await call(page, 'putBackProfile', stored.profile)
  await call(page, 'start', build, options)
  return page
}

function setUp(release: string): void {
  test.beforeAll(async () => {
    server = await serveReleasedTab(release)
  })
  test.afterAll(() => server.stop())

  test.beforeEach(() => {
    folder = temporaryFolder()
    site = new Site(folder.path)
  })

  test.afterEach(async ({ context }) => {
    await Promise.all(context.pages().map(page => page.close()))
    await site.close()
    folder.remove()
  })
}

export function testStoredTabs(release: string): void {
  test.describe(`stores of release ${release}`, () => {
    setUp(release)

    for (const storage of ['opfs', 'indexeddb'] as const) {
      test(`${storage}: shared tabs are the same peer, in the room of their link`, async ({ context }) => {
        const stored = readFixture<StoredTabs>(release, `${storage}-tabs`)
        site.signal(await site.listen(storedPorts.browser))
        await start(context, 'current', { name: 'own', storage }, stored)
        const client = await start(context, 'current', { name: 'own', storage })
        expect(await call(client, 'self')).toBe(stored.self)
        const laptop = await site.peer(await built<NodeBuild>('index'), 'laptop')
        await laptop.cluster.join(stored.link, { role: 'learner' })
        expect(await boardDifferences(laptop)).toEqual([])
        expect(await call(client, 'run', 'continueBoard')).toEqual([])
      })

      test(`${storage}: a copy opens without its host, and then sends its drafts`, async ({ context }) => {
        const stored = readFixture<StoredTabs>(release, `${storage}-tabs`)
        putFiles(folder.path, stored.files)
        const listener = await site.listen(storedPorts.browser)
        const page = await start(context, 'current', { name: 'ada', storage, host: listener.url }, stored)
        expect(await call(page, 'run', 'boardDifferences')).toEqual([])
        expect(await call(page, 'run', 'waitingDifferences', 'ada')).toEqual([])
        await site.host(await built<HostBuild>('host'), 'host', {}, listener)
        expect(await call(page, 'run', 'sentDifferences', 'ada')).toEqual([])
        expect(await call(page, 'run', 'changeBoard')).toEqual([])
      })

      if (release !== '0.3')
        test(`${storage}: the drafts of a member and a guest keep their generated ids`, async ({ page }) => {
          const { files, profile, screens } = readFixture<Required<StoredTabs>>(release, `${storage}-tabs`)
          putFiles(folder.path, files)
          const listener = await site.listen(storedPorts.browser)
          await site.host(await built<HostBuild>('host'), 'shop', { rules: shopRules }, listener)
          await page.goto(server.url)
          await call(page, 'putBackProfile', profile)
          for (const name of ['cyd', 'guest']) {
            await call(page, 'startShop', { name, storage, host: listener.url })
            expect(await call(page, 'sentShopping')).toEqual({ refused: [], rows: meantRows(screens[name]!, name) })
          }
        })
    }
  })
}

const bothOrders = [
  ['released', 'current'],
  ['current', 'released'],
] as const

export function testTakeover(release: string): void {
  test.describe(`takeovers with release ${release}`, () => {
    setUp(release)

    for (const [first, second] of bothOrders)
      test(`a ${second} tab is the client of a ${first} one, and takes over`, async ({ context }) => {
        const holder = await start(context, first, { name: 'own', storage: 'opfs' })
        const client = await start(context, second, { name: 'own', storage: 'opfs' })
        await call(client, 'run', 'fillBoard')
        await call(client, 'run', 'decideEdits', 'own')
        for (const page of [holder, client]) expect(await call(page, 'run', 'boardDifferences')).toEqual([])
        await call(holder, 'run', 'leaveEdits', 'own')
        await holder.close()
        expect(await call(client, 'run', 'sentDifferences', 'own')).toEqual([])
        expect(await call(client, 'run', 'continueBoard')).toEqual([])
      })
  })
}

export function testMixedTabs(release: string): void {
  test.describe(`tabs of release ${release}`, () => {
    setUp(release)

    test('an outbox knows whether a tab without batches is open', async ({ context }) => {
      const page = await start(context, 'current', { name: 'own', storage: 'opfs' })
      expect(await call(page, 'hasOlderUser', 'own')).toBe(false)
      const other = await start(context, 'released', { name: 'own', storage: 'opfs' })
      expect(await call(page, 'hasOlderUser', 'own')).toBe(release === '0.3')
      await other.close()
      await expect.poll(() => call(page, 'hasOlderUser', 'own')).toBe(false)
    })

    const unknown = release === '0.6' ? 'upsert' : release === '0.7' ? 'editText' : undefined
    if (unknown !== undefined)
      test(`D37 a released tab leaves an ${unknown} in the outbox, for a later tab of this build`, async ({
        context,
      }) => {
        const options = { name: 'own', storage: 'opfs' } as const
        const older = await context.newPage()
        await older.goto(server.url)
        await call(older, 'startReporting', 'released', options)
        const author = await start(context, 'current', options)
        await call(author, 'card', 'left', unknown)
        await author.close()
        await expect.poll(() => call(older, 'reported'), { timeout: 40_000 }).toContain('VERSION_MISMATCH')
        expect([await call(older, 'pendingCount'), await call(older, 'cardCount')]).toEqual([1, 0])
        await start(context, 'current', options)
        await expect.poll(() => call(older, 'cardCount'), { timeout: 40_000 }).toBe(1)
        await expect.poll(() => call(older, 'pendingCount')).toBe(0)
      })

    if (release === '0.6')
      test('WHOLE5 a released client merges through a holder of this build', async ({ context }) => {
        const listener = await site.listen()
        site.signal(listener)
        const line = await site.line(listener, 0)
        const laptop = await site.peer(await built<NodeBuild>('index'), 'laptop')
        await laptop.collections.cards.insert({ id: 'same', title: 'theirs', list: 'own', price: 1 })
        for (let n = 0; n < 6; n++) await laptop.put(['photo', n], randomFillSync(new Uint8Array(200_000)))
        const link = await laptop.cluster.share({ via: `ws://${line.address}/signal` })
        // Without WebRTC, the download stays on the line that the test holds.
        await context.addInitScript(() => {
          RTCPeerConnection.prototype.setRemoteDescription = () => new Promise(() => {})
        })
        const holder = await start(context, 'current', { name: 'own', storage: 'opfs' })
        const client = await start(context, 'released', { name: 'own', storage: 'opfs' })
        const bothShow = (expected: unknown, name: Parameters<typeof call>[1], ...args: unknown[]) =>
          Promise.all([holder, client].map(tab => expect.poll(() => call(tab, name, ...args)).toEqual(expected)))
        const titles = ['theirs', 'mine', 'early', 'late']
        await call(client, 'insert', 'same', 'mine')
        await call(client, 'insert', 'early')
        await bothShow(['mine', 'early'], 'exported', titles)

        line.holdAfter(300_000)
        await call(client, 'join', link, 'merge')
        await expect.poll(line.isHolding).toBe(true)
        await bothShow(expect.stringMatching(/electing|no-quorum/), 'health')
        await call(client, 'insert', 'late')
        for (const tab of [holder, client])
          expect(await call(tab, 'exported', titles, { consistency: 'local' })).toEqual(['mine', 'early'])

        line.release()
        expect(await call(client, 'joined')).toBe('joined')
        await bothShow([], 'draftStates')
        await bothShow(['theirs', 'early', 'late'], 'exported', titles)
        await bothShow('ok', 'health')
      })

    for (const [first, second] of bothOrders) {
      test(`a ${second} tab sends the built-in draft that a ${first} one has left`, async ({ context }) => {
        const staying = await start(context, second, { name: 'own', storage: 'opfs' })
        const author = await start(context, first, { name: 'own', storage: 'opfs' })
        await call(author, 'card', 'left')
        await author.close()
        await expect.poll(() => call(staying, 'cardCount')).toBe(1)
      })

      test(`a ${second} tab takes over from a ${first} one without its site, and has WebRTC`, async ({ context }) => {
        const holder = await start(context, first, { name: 'own', storage: 'opfs' })
        const client = await start(context, second, { name: 'own', storage: 'opfs' })
        const link = await call(client, 'share', site.signal(await site.listen()))
        const hasScript = () => performance.getEntriesByType('resource').some(({ name }) => name.includes('inlined-w'))
        // A client loads its own script only if it cannot talk to that of the holder.
        await expect.poll(() => client.evaluate(hasScript)).toBe(second === 'current' && release === '0.3')
        await client.route('**/inlined-worker*', route => route.abort())
        await holder.close()
        const laptop = await site.peer(await built<NodeBuild>('index'), 'laptop')
        await laptop.cluster.join(link as string, { role: 'learner' })
        await expect.poll(() => laptop.cluster.members().map(member => member.link)).toContain('webrtc')
      })

      for (const ofHost of ['released', 'current']) {
        test(`a ${first} and a ${second} tab send bursts from one outbox to a ${ofHost} host`, async ({ context }) => {
          const listener = await site.listen()
          const hosting = await (ofHost === 'current' ? built<HostBuild>('host') : hostBuildOf(release))
          await (await site.host(hosting, 'host', {}, listener)).rooms.create('home')
          const proxy = await startProxy(Number(new URL(listener.url).port), 20)
          listener.server.once('close', proxy.close)
          const options = { name: 'ada', storage: 'opfs', host: `http://${proxy.address}/db` } as const
          const [holder, client] = [await start(context, first, options), await start(context, second, options)]
          proxy.cutAfter(3)
          expect(await Promise.all([call(holder, 'burst', 'a'), call(client, 'burst', 'b')])).toEqual([
            outcomesOfBurst,
            outcomesOfBurst,
          ])
          expect([await call(holder, 'logOf', 'b'), await call(client, 'logOf', 'a')]).toEqual([
            linesOfBurst,
            linesOfBurst,
          ])

          // What the holder has sent reaches the host only after that tab has closed.
          proxy.hold()
          call(holder, 'burst', 'c').catch(() => {})
          await call(holder, 'kept', 'c')
          await holder.close()
          proxy.release()
          expect(await call(client, 'burst', 'd')).toEqual(outcomesOfBurst)
          expect(await call(client, 'logOf', 'c')).toEqual([...linesOfBurst, 'last'])
          expect(site.errors).toEqual([])
        })
      }

      test(`a member's ${second} tab shows and sends the drafts of a ${first} one`, async ({ context }) => {
        const listener = await site.listen()
        const hosting = await built<HostBuild>('host')
        const host = await site.host(hosting, 'host', {}, listener)
        await host.rooms.create('home')
        const options = { name: 'ada', storage: 'opfs', host: listener.url } as const
        const holder = await start(context, first, options)
        await call(holder, 'run', 'decideEdits', 'ada')
        await host.close()
        await call(holder, 'run', 'leaveEdits', 'ada')
        const client = await start(context, second, options)
        expect(await call(client, 'run', 'waitingDifferences', 'ada')).toEqual([])
        await holder.close()
        await site.host(hosting, 'host', {}, listener)
        expect(await call(client, 'run', 'sentDifferences', 'ada')).toEqual([])
      })
    }
  })
}
