/** What tabs do and say while their signalling server is down or full, or their page lacks TLS. */
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import { startSignalingServer } from '../../../platform/node/signaling/server.ts'
import { secret } from '../../support/room-secret.ts'
import { type ProgramSite, serveProgram } from '../program-site.ts'

const program = `
  import { openDatabase } from 'harmonydb'
  globalThis.told = []
  globalThis.start = async options => {
    globalThis.db = await openDatabase({ name: 'shop', ...options })
    db.cluster.subscribe(({ signalingDown = false }) => told.at(-1) === signalingDown || told.push(signalingDown))
  }`

test.use({
  launchOptions: async ({ launchOptions }, use) => {
    await use({
      ...launchOptions,
      args: [...(launchOptions.args ?? []), '--host-resolver-rules=MAP phone.test 127.0.0.1'],
    })
  },
})

let site: ProgramSite
test.beforeAll(async () => {
  site = await serveProgram(program)
})
test.afterAll(() => site.stop())

async function tab(context: BrowserContext, warnings: string[] = [], url = site.url): Promise<Page> {
  const page = await context.newPage()
  page.on('console', message => message.text().startsWith('HarmonyDB') && warnings.push(message.text()))
  await page.goto(url)
  await expect(page).toHaveTitle('done')
  return page
}

const run = (page: Page, name: string, ...args: unknown[]): Promise<unknown> =>
  page.evaluate(`${name}(...${JSON.stringify(args)})`)

async function stoppedServer() {
  const server = await startSignalingServer({ port: 0 })
  await server.close()
  return server
}

test('all tabs of a database show an outage of signalling, and its end', async ({ context }) => {
  const { url, port } = await stoppedServer()
  const tabs = [await tab(context), await tab(context)]
  for (const page of tabs) await run(page, 'start')
  await run(tabs[1]!, 'db.cluster.share', { via: url })
  for (const page of tabs) await expect.poll(() => page.evaluate('told')).toEqual([false, true])
  const server = await startSignalingServer({ port })
  for (const page of tabs) await expect.poll(() => page.evaluate('told')).toEqual([false, true, false])
  await server.close()
})

test('REACH6 a tab creates a room only without signalling, or if told to at a server that answers', async ({
  context,
}) => {
  const [down, up] = [await stoppedServer(), await startSignalingServer({ port: 0 })]
  async function join(room: string, options: object): Promise<string> {
    const page = await tab(context)
    await run(page, 'start', { name: room, tabs: 'separate' })
    const outcome = await run(page, 'db.cluster.join', { room, secret, ...options }).then(() => 'joined', String)
    await run(page, 'db.close')
    return outcome
  }
  const outcomes = await Promise.all([
    join('no server', {}),
    join('one is up', { signaling: [down.url, up.url], bootstrap: true }),
    join('returns', { signaling: up.url, bootstrap: true }).then(() => join('returns', { signaling: down.url })),
    join('not asked for', { signaling: up.url, timeoutMs: 4000 }),
    join('unseen', { signaling: down.url, bootstrap: true, timeoutMs: 4000 }),
  ])
  const refusals = [/was not joined.*bootstrap: true/, /was not joined.*Signalling is down/]
  expect(outcomes).toEqual(['joined', 'joined', 'joined', ...refusals.map(text => expect.stringMatching(text))])
  await up.close()
})

test('ROOM1 a tab creates no room that a closed database of another name has', async ({ context }) => {
  const room = { room: 'shop', secret }
  const [first, second] = [await tab(context), await tab(context)]
  await run(first, 'start', { name: 'old', cluster: room })
  await run(first, 'db.put', 'seat', 'ada')
  await run(first, 'db.close')
  await run(second, 'start', { name: 'new' })
  await expect(run(second, 'db.cluster.join', { ...room, timeoutMs: 2500 })).rejects.toThrow(/was not joined/)
  const joining = run(second, 'db.cluster.join', room)
  await run(first, 'start', { name: 'old', cluster: room })
  await joining
  expect(await run(second, 'db.get', 'seat')).toBe('ada')
})

test('REACH6 a tab that is turned away from a full room creates none', async ({ browser, context }) => {
  const server = await startSignalingServer({ port: 0, connectionsPerRoomMax: 1 })
  const join = { room: 'full', secret, signaling: server.url, bootstrap: true }
  const other = await browser.newContext()
  const [first, late] = [await tab(other), await tab(context)]
  await run(first, 'start', { cluster: join })
  await run(late, 'start')
  await expect(run(late, 'db.cluster.join', { ...join, timeoutMs: 5000 })).rejects.toThrow(/the room is full/)
  await other.close()
  await server.close()
})

test('a page of plain HTTP is told to use HTTPS, and works in memory', async ({ context }) => {
  const page = await tab(context, [], site.url.replace('127.0.0.1', 'phone.test'))
  for (const options of [{}, { tabs: 'separate' }, { worker: false }, { storage: 'indexeddb' }, { storage: 'opfs' }])
    await expect(run(page, 'start', options), JSON.stringify(options)).rejects.toThrow(/over https or from localhost/)
  await run(page, 'start', { storage: 'memory' })
  await run(page, 'db.put', 'a', 1)
  expect(await run(page, 'db.get', 'a')).toBe(1)
})

test('each tab warns once of a join in the background that gives up its room', async ({ context, browser }) => {
  const server = await startSignalingServer({ port: 0 })
  await using others = await browser.newContext()
  const creator = await tab(others)
  await run(creator, 'start')
  await run(creator, 'db.put', 'seat', 'ada')
  const cluster = await run(creator, 'db.cluster.share', { via: server.url })
  const warnings: string[][] = [[], [], []]
  const holder = await tab(context, warnings[0])
  await run(holder, 'start')
  await run(holder, 'db.put', 'theme', 'dark')
  for (const own of warnings.slice(1)) {
    await run(await tab(context, own), 'start', { cluster })
    await expect.poll(() => own, { timeout: 20_000 }).not.toEqual([])
  }
  await expect(run(holder, 'db.put', 'theme', 'light')).rejects.toThrow(/join has failed/)
  await run(holder, 'db.cluster.leave')
  await run(holder, 'db.put', 'theme', 'light')
  expect(warnings).toEqual(warnings.map(() => [expect.stringMatching(/not joined its room: .*holds another database/)]))
  await server.close()
})
