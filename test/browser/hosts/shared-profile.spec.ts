/** Ada and Bob share one browser profile, and an app that gives all users one database name. */
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import type { Host, HostOptions } from '../../../platform/node/hosting/entry.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'

const root = new URL('../../../', import.meta.url)

/** All tabs share the session, as with a login library. `seen` has all that the tab has shown. */
const html = `<!doctype html><link rel="icon" href="data:,"><script type="module">
import { openDatabase } from '/dist/browser/index.js'
const given = new URLSearchParams(location.search)
const answered = new Promise(resolve => { globalThis.answerLogin = resolve })
async function token() {
  if (given.has('slow')) await answered
  const session = (await cookieStore.get('session'))?.value
  if (session === undefined) throw new Error('login required')
  return session
}
globalThis.seen = new Set()
const cluster = { host: '/db', room: 'home', token, user: given.get('user') }
globalThis.opening = openDatabase({ name: 'app', cluster, offline: true, mutators: { sign() {} } })
globalThis.outcome = opening.then(db => {
  const { id } = db.cluster.status().guest
  db.live(['diary'], state => state.get(['diary', id])).subscribe(text => text && seen.add(text))
  db.drafts.subscribe(drafts => drafts?.forEach(({ args }) => seen.add(args)))
  return id
}, error => error.code + ': ' + error.message)
</script>`

const sign = (tx: Transaction, text: string) => tx.put(['signed', text], tx.who.id)

async function startSite(context: BrowserContext, access: 'member' | 'guest') {
  const { createHost } = (await import(new URL('dist/node/host.js', root).href)) as {
    createHost(options: HostOptions): Promise<Host>
  }
  const dir = await mkdtemp(join(tmpdir(), 'harmonydb-profile-'))
  const host = await createHost({
    dir,
    key: secret,
    rules: {
      version: 1,
      strict: true,
      // These tokens are opaque, so only the host can tell whose they are.
      authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
      access: () => access,
      read: who => [['diary', who.id]],
      calls: withAnyArgs({ sign }),
    },
  })
  await host.rooms.create('home')
  for (const name of ['ada', 'bob'])
    await host.use('home', db => db.put(['diary', `token:${name}`], `diary of ${name}`))
  const server = http.createServer(async ({ url = '' }, response) => {
    const isScript = /^\/dist\/browser\/[\w-]+\.js$/.test(url)
    const body = isScript ? await readFile(new URL(url.slice(1), root)) : html
    response.writeHead(200, { 'content-type': isScript ? 'text/javascript' : 'text/html' }).end(body)
  })
  // The pages still load while the host is unreachable, as they would from a service worker.
  const hostServer = http.createServer()
  host.attach(hostServer, { path: '/db' })
  const sockets = new Set<Socket>()
  let isReachable = true
  server.on('upgrade', (request, socket: Socket, head) => {
    if (!isReachable) return void socket.destroy()
    sockets.add(socket)
    hostServer.emit('upgrade', request, socket, head)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  return {
    async open(query: string): Promise<Page> {
      const page = await context.newPage()
      await page.goto(`${url}?${query}`)
      return page
    },
    signIn: (value: string) => context.addCookies([{ name: 'session', value, url }]),
    signOut: () => context.clearCookies(),
    disconnect(): void {
      isReachable = false
      for (const socket of sockets) socket.destroy()
    },
    reconnect(): void {
      isReachable = true
    },
    /** By its text, the user in whose name each draft has committed. */
    async signed(): Promise<object> {
      const entries = await host.use('home', db => db.scan({ prefix: 'signed' }).toArray())
      return Object.fromEntries(entries.map(({ key, value }) => [key[1], value]))
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await host.close()
      server.close().closeAllConnections()
      await rm(dir, { recursive: true, force: true })
    },
  }
}

const outcomeOf = (page: Page): Promise<string> => page.evaluate('outcome')
const seenIn = (page: Page): Promise<string[]> => page.evaluate('[...seen].sort()')
/** Returns the result, or the code of the error. */
const inPage = (page: Page, run: string): Promise<unknown> =>
  page.evaluate(`opening.then(db => ${run}).catch(error => error.code)`)
const draft = (page: Page, text: string) => inPage(page, `db.mutate.sign('${text}').kept.then(() => 'kept')`)
/** Ends the pause between two attempts to connect. */
const nudge = (page: Page) => page.evaluate(`dispatchEvent(new Event('online'))`)

test('CLI3 a copy opens only for its owner: after a sign-out, with a slow login, and offline', async ({ context }) => {
  await using site = await startSite(context, 'member')
  await site.signIn('ada')
  const first = await site.open('user=token:ada')
  expect(await outcomeOf(first)).toBe('token:ada')
  site.disconnect()
  expect(await draft(first, 'first of ada')).toBe('kept')
  await first.close()

  // Without a network, Ada opens her copy although her login hangs.
  const offline = await site.open('user=token:ada&slow')
  await expect.poll(() => seenIn(offline)).toEqual(['diary of ada', 'first of ada'])
  expect(await draft(offline, 'second of ada')).toBe('kept')
  await offline.close()

  // Bob gets no copy, whether his page names him or not.
  await site.signIn('bob')
  const ofBob = await Promise.all(['user=token:bob', 'user=token:bob&slow', '', 'slow'].map(site.open))
  const outcomes = await Promise.all(ofBob.map(outcomeOf))
  expect(outcomes).toEqual(ofBob.map(() => expect.stringMatching(/^TIMEOUT/)))
  expect(outcomes.map(text => text.includes('cluster.user'))).toEqual([false, false, true, true])
  for (const page of ofBob) await page.close()

  site.reconnect()
  await site.signOut()
  const signedOut = await site.open('')
  expect(await outcomeOf(signedOut)).toMatch(/^UNAUTHORIZED: .*login required; this device has a copy/)
  await signedOut.close()

  // Bob's page waits for his login. Ada's opens meanwhile, and then gets his token.
  await site.signIn('bob')
  const slow = await site.open('slow')
  const stale = await site.open('user=token:ada&slow')
  expect(await outcomeOf(stale)).toBe('token:ada')
  for (const page of [slow, stale]) await page.evaluate('answerLogin()')
  expect(await outcomeOf(slow)).toBe('token:bob')
  await inPage(slow, `db.mutate.sign('of bob').committed`)
  await expect.poll(() => seenIn(slow)).toEqual(['diary of bob', 'of bob'])
  await expect.poll(() => inPage(stale, `db.get(['diary', 'token:bob'])`)).toBe('UNAUTHORIZED')
  expect(await site.signed()).toEqual({ 'of bob': 'token:bob' })
  for (const page of [slow, stale]) await page.close()

  await site.signIn('ada')
  const back = await site.open('user=token:ada')
  await expect
    .poll(site.signed)
    .toEqual({ 'first of ada': 'token:ada', 'second of ada': 'token:ada', 'of bob': 'token:bob' })
  expect((await seenIn(back)).filter(text => text.includes('bob'))).toEqual([])
})

for (const [access, query] of [
  ['member', 'user=token:ada'],
  ['guest', ''],
] as const)
  test(`CLI6 the forgotten tab of a ${access} neither reads nor writes as the next user`, async ({ context }) => {
    await using site = await startSite(context, access)
    await site.signIn('ada')
    const forgotten = await site.open(query)
    await expect.poll(() => seenIn(forgotten)).toEqual(['diary of ada'])
    site.disconnect()
    expect(await draft(forgotten, 'of ada')).toBe('kept')

    await site.signIn('bob')
    site.reconnect()
    await nudge(forgotten)
    const read = (name: string) => `db.get(['diary', 'token:${name}'], { consistency: 'local' })`
    await expect.poll(() => inPage(forgotten, read('ada'))).toBe('UNAUTHORIZED')
    const next = await site.open('user=token:bob')
    await inPage(next, `db.mutate.sign('of bob').committed`)
    for (const run of [read('bob'), `db.call.sign('stray')`, `db.mutate.sign('stray').kept`])
      expect(await inPage(forgotten, run), run).toBe('UNAUTHORIZED')
    expect(await site.signed()).toEqual({ 'of bob': 'token:bob' })
    await expect.poll(() => seenIn(next)).toEqual(['diary of bob', 'of bob'])
    await next.close()

    await site.signIn('ada')
    await nudge(forgotten)
    await expect.poll(site.signed).toEqual({ 'of ada': 'token:ada', 'of bob': 'token:bob' })
    expect(await inPage(forgotten, read('ada'))).toBe('diary of ada')
    expect(await seenIn(forgotten)).toEqual(['diary of ada', 'of ada'])
  })

test('an opening that fails amid a takeover reports its own error, and no deletion', async ({ context }) => {
  await using site = await startSite(context, 'member')
  await site.signIn('ada')
  const holder = await site.open('user=token:ada')
  expect(await outcomeOf(holder)).toBe('token:ada')
  site.disconnect()

  // The next tab's worker never answers, so its takeover is still under way when it gives up.
  await context.addInitScript(() => {
    globalThis.Worker = class extends Worker {
      constructor() {
        super(URL.createObjectURL(new Blob([])))
      }
    }
  })
  const late = await site.open('slow')
  const isLinked = async () => (await navigator.locks.query()).pending!.some(({ name }) => name!.includes('client/'))
  await expect.poll(() => late.evaluate(isLinked)).toBe(true)
  await late.evaluate(() => new Promise(requestAnimationFrame))
  await holder.close()
  expect(await outcomeOf(late)).toMatch(/^TIMEOUT: .*cluster\.user/)
})
