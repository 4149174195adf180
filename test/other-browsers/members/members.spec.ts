/** Members with a login, on the board of `board-app.ts`. */
import { cp, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { Host } from '../../../platform/node/hosting/entry.ts'
import { asJavaScript, root } from '../../manual/markdown.ts'
import { newSigner } from '../../node/guests/login-kit.ts'
import { secret } from '../../support/room-secret.ts'
import { boardPage, boardServer } from '../board-app.ts'
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'

const [serverText, pageText] = [asJavaScript(boardServer), asJavaScript(boardPage)]
const signer = newSigner('one')

const html = `<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,">
<script type="importmap">{ "imports": { "harmonydb": "/dist/browser/index.js" } }</script>
<script type="module">
if (navigator.serviceWorker.controller === null) {
  await navigator.serviceWorker.register('/cache.js')
  await navigator.serviceWorker.ready
}
import('/page.js').catch(error => { document.body.innerHTML = '<p>' + (error.code ?? error) + '</p>' })
</script>`

const serviceWorker = (paths: readonly string[]): string => `
oninstall = event => event.waitUntil(caches.open('app').then(cache => cache.addAll(${JSON.stringify(paths)})))
onfetch = event => event.respondWith(caches.match(event.request).then(found => found ?? fetch(event.request)))`

/** While it is down, no byte passes: neither of the database, nor of scripts or tokens. */
class Network {
  private readonly sockets = new Set<Socket>()
  private isDown = false

  carry(server: http.Server): void {
    server.prependListener('connection', socket => (this.isDown ? socket.destroy() : this.sockets.add(socket)))
  }

  set(state: 'up' | 'down'): void {
    this.isDown = state === 'down'
    if (this.isDown) for (const socket of this.sockets) socket.destroy()
  }
}

async function urlOf(server: http.Server): Promise<string> {
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** An origin at which this user has signed in. It stands for the user's device. */
async function siteOf(user: string, hostUrl: string, network: Network) {
  const scripts = (await readdir(`${root}dist/browser`)).filter(name => name.endsWith('.js'))
  const files = new Map([
    ['/', html],
    ['/page.js', pageText.replace('https://app.example', hostUrl).replace('USER', user)],
  ])
  for (const name of scripts) files.set(`/dist/browser/${name}`, await readFile(`${root}dist/browser/${name}`, 'utf8'))
  files.set('/cache.js', serviceWorker([...files.keys()]))
  const server = http.createServer(({ url = '' }, response) => {
    const body = url === '/token' ? signer.token({ sub: user, aud: 'boards' }) : files.get(url)
    const type = url === '/' ? 'text/html' : 'text/javascript'
    response.writeHead(body === undefined ? 404 : 200, { 'content-type': type, 'cache-control': 'no-store' }).end(body)
  })
  network.carry(server)
  return { url: `${await urlOf(server)}/`, stop: () => server.close().closeAllConnections() }
}

async function startServer(folder: string) {
  const text = serverText
    .replace("'https://login.example/jwks'", JSON.stringify({ keys: [signer.jwk] }))
    .replace("'./rooms'", JSON.stringify(`${folder}/rooms`))
    .replace('process.env.HARMONYDB_HOST_KEY', JSON.stringify(secret))
    .replace('server.listen(8080)', '')
  await mkdir(folder, { recursive: true })
  await writeFile(`${folder}/server.mjs`, text)
  return (await import(`${folder}/server.mjs`)) as { server: http.Server; host: Host }
}

const shows = (tab: Tab, status: string, ...cards: string[]) =>
  expect.poll(() => tab.texts('p, li')).toEqual([status, ...cards])

async function press(tab: Tab, button: string, text = ''): Promise<void> {
  await tab.run(text => void Object.assign(document.querySelector('input')!, { value: text }), text)
  await tab.press(button)
}

test('a board is created, edited offline, shared and taken away @chromium', async ({ newTab, serve }, info) => {
  const network = new Network()
  const { server, host } = await startServer(info.outputPath('server'))
  network.carry(server)
  const hostUrl = await urlOf(server)
  try {
    const adaUrl = await serve(siteOf('ada', hostUrl, network))
    const first = await newTab(adaUrl)
    await shows(first, 'online')
    await press(first, 'Add', 'one')
    await shows(first, 'online', 'one')

    network.set('down')
    await shows(first, 'offline', 'one')
    await press(first, 'Add', 'two')
    await shows(first, 'offline', 'one', 'two')
    await first.reload()
    await shows(first, 'offline', 'one', 'two')
    const ada = await newTab(adaUrl)
    await shows(ada, 'offline', 'one', 'two')
    await press(ada, 'Add', 'three')
    await shows(first, 'offline', 'one', 'two', 'three')

    network.set('up')
    for (const tab of [first, ada]) await tab.run(() => void dispatchEvent(new Event('online')))
    for (const tab of [first, ada]) await shows(tab, 'online', 'one', 'two', 'three')
    // The other tab takes over the store.
    await first.close()
    const bob = await newTab(await serve(siteOf('bob', hostUrl, network)))
    await shows(bob, 'FORBIDDEN')
    await press(ada, 'Invite', 'bob')
    await press(ada, 'Add', 'four')
    const all = ['one', 'two', 'three', 'four']
    await expect.poll(() => host.use('plans', db => db.get(['role', 'app:bob']))).toBe('editor')
    await bob.reload()
    await shows(bob, 'online', ...all)
    await press(bob, 'Add', 'five')
    all.push('five')
    await shows(ada, 'online', ...all)

    await press(ada, 'Remove', 'bob')
    await shows(bob, 'removed', ...all)
    await press(ada, 'Add', 'secret')
    await press(bob, 'Add', 'refused')
    await bob.reload()
    await shows(bob, 'removed', ...all)
    await shows(ada, 'online', ...all, 'secret')
    await press(bob, 'Forget')
    await expect
      .poll(() => bob.run(() => indexedDB.databases()))
      .not.toContainEqual(expect.objectContaining({ name: expect.stringContaining('harmonydb/plans/') }))
    await bob.reload()
    await shows(bob, 'FORBIDDEN')
  } finally {
    await host.close()
    network.set('down')
    server.close()
  }
})

test('two tabs keep what their host has lost, and the drafts of a deleted room @chromium', async ({
  newTab,
  serve,
}, info) => {
  const network = new Network()
  let { server, host } = await startServer(info.outputPath('first'))
  const hostUrl = await urlOf(server)
  const stop = async (): Promise<void> => {
    await host.close()
    server.close().closeAllConnections()
  }
  const startFromFirst = async (name: string): Promise<void> => {
    await stop()
    await cp(info.outputPath('first/rooms'), info.outputPath(name, 'rooms'), { recursive: true })
    ;({ server, host } = await startServer(info.outputPath(name)))
    network.carry(server.listen(Number(new URL(hostUrl).port), '127.0.0.1'))
  }
  const lists = (tab: Tab, drafts: string) => expect.poll(() => tab.run(() => document.title)).toBe(drafts)
  const cards = () => host.use('plans', async db => (await db.scan({ prefix: 'card' }).toArray()).length)
  try {
    const url = await serve(siteOf('ada', hostUrl, network))
    const first = await newTab(url)
    await shows(first, 'online')
    await startFromFirst('second')
    const second = await newTab(url)
    await shows(second, 'online')
    await press(second, 'Add', 'lost')
    await shows(first, 'online', 'lost')
    await lists(second, '')

    await startFromFirst('third')
    await second.reload()
    await shows(second, 'offline', 'lost')
    await press(second, 'Add', 'waiting')
    await shows(first, 'offline', 'lost', 'waiting')
    await second.run(() => sessionStorage.setItem('onConflict', 'merge'))
    await second.reload()
    await expect.poll(cards).toBe(2)
    for (const tab of [first, second]) await shows(tab, 'online', 'lost', 'waiting')

    await host.rooms.delete('plans')
    await press(first, 'Add', 'late')
    for (const tab of [first, second]) await lists(tab, 'refused')
    await second.reload()
    await shows(second, 'online')
    await lists(second, 'refused')
  } finally {
    await stop()
  }
})
