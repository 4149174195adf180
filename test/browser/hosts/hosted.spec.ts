/** A page in a room of a host that is attached to the page's own server. */
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, type Page, test } from '@playwright/test'
import type { Host, HostOptions } from '../../../platform/node/hosting/entry.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { strict } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'

const root = new URL('../../../', import.meta.url)
const html = `<!doctype html><link rel="icon" href="data:,"><script type="module">
import { openDatabase } from '/dist/browser/index.js'
globalThis.opening = openDatabase({ name: 'app', cluster: { host: '/db', room: 'hall', create: true } })
</script>`

async function add(tx: Transaction): Promise<string> {
  const count = ((await tx.get<number>('count')) ?? 0) + 1
  tx.put('count', count)
  return `${tx.who.room} ${count}`
}

const inPage = (page: Page, run: string): Promise<unknown> => page.evaluate(`opening.then(db => ${run})`)

test('a page creates its room, calls it, and gets the result of a draft that another tab has sent', async ({
  context,
}) => {
  const { createHost } = (await import(new URL('dist/node/host.js', root).href)) as {
    createHost(options: HostOptions): Promise<Host>
  }
  const dir = await mkdtemp(join(tmpdir(), 'harmonydb-hosted-'))
  const rules = { ...strict, version: 1, create: () => true, calls: { add: { args: null, run: add } } }
  const host = await createHost({ dir, key: secret, rules })
  const server = http.createServer(async ({ url = '' }, response) => {
    const isScript = /^\/dist\/browser\/[\w-]+\.js$/.test(url)
    const body = isScript ? await readFile(new URL(url.slice(1), root)) : html
    response.writeHead(200, { 'content-type': isScript ? 'text/javascript' : 'text/html' }).end(body)
  })
  host.attach(server, { path: '/db' })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  try {
    const [first, second] = [await context.newPage(), await context.newPage()]
    let cut: (() => Promise<void>) | undefined
    await first.routeWebSocket(/\/guest$/, socket => {
      if (cut !== undefined) return void socket.close()
      socket.connectToServer()
      cut = () => socket.close()
    })
    for (const page of [first, second]) await page.goto(`http://127.0.0.1:${port}/`)
    expect(await inPage(first, 'db.call.add()')).toBe('hall 1')
    expect(await inPage(second, 'db.mutate.add().committed')).toMatchObject({ result: 'hall 2' })

    await cut?.()
    await expect.poll(() => inPage(first, 'db.cluster.status().health')).toBe('no-quorum')
    expect(await inPage(first, 'db.mutate.add().committed')).toMatchObject({ result: 'hall 3' })

    // Another origin, with a header that needs a preflight.
    await second.goto(`http://localhost:${port}/db/health`)
    const request = `{ method: 'POST', headers: { 'idempotency-key': crypto.randomUUID() } }`
    const called = `fetch('http://127.0.0.1:${port}/db/rooms/hall/calls/add', ${request}).then(answer => answer.json())`
    expect(await second.evaluate(called)).toBe('hall 4')
  } finally {
    await host.close()
    server.close().closeAllConnections()
    await rm(dir, { recursive: true, force: true })
  }
})
