/** The far end of the suite `sync`: a host, the leader of a room by link, or a relay for Yjs. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { WebSocketServer } from 'ws'
import type * as harmonydb from '../../../platform/node/entry.ts'
import type * as hosting from '../../../platform/node/hosting/entry.ts'
import { attachSignaling } from '../../../platform/node/signaling/server.ts'
import { decodeLink, encodeLink } from '../../../src/kv/encoding/link.ts'
import { startProxy } from '../../support/tcp-proxy.ts'
import type { SuiteOptions } from '../suite-options.ts'
import type { Target } from './devices.ts'
import { cardCount, collections, fill } from './schema.ts'

export type Served = Awaited<ReturnType<typeof serve>>

/** Devices reach the server through a proxy with this round trip. All limits are the defaults. */
export async function serve(room: Target['room'], roundTripMs: number, options: SuiteOptions) {
  const entry = pathToFileURL(options.modulePath)
  const { defineRules, generateSecret }: typeof harmonydb = await import(entry.href)
  const dir = join(options.dir, crypto.randomUUID())
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const proxy = await startProxy(port, roundTripMs)
  /** @param check Throws if the run is not valid, or has not added the given number of cards. */
  const served = (address: string, parts: { close(): unknown }[], check = async (_added: number) => {}) => ({
    target: { room, address },
    proxy,
    check,
    async stop() {
      for (const part of [...parts, proxy, server]) await part.close()
    },
  })

  if (room === 'yjs') {
    const relay = new WebSocketServer({ server })
    relay.on('connection', sender =>
      sender.on('message', update => {
        for (const client of relay.clients) if (client !== sender) client.send(update)
      }),
    )
    return served(`ws://${proxy.address}`, [relay])
  }

  if (room === 'member') {
    const { createHost }: typeof hosting = await import(new URL('host.js', entry).href)
    const authenticate = async (sub: string) => ({ sub, expiresMs: Date.now() + 86_400_000 })
    const rules = defineRules({
      version: 1,
      strict: true,
      collections,
      authenticate,
      access: 'member',
      members: { write: 'allow' },
    })
    const host = await createHost({ dir, key: generateSecret(), rules })
    host.attach(server, { path: '/db' })
    await host.rooms.create('cards')
    await host.use('cards', fill)
    return served(`http://${proxy.address}/db`, [host])
  }

  const signaling = attachSignaling(server)
  const workerData = { build: entry.href, dir, via: `ws://127.0.0.1:${port}/signal` }
  const leader = new Worker(join(options.childScript, '../sync/leader.mjs'), { workerData })
  const ask = async (request: 'report' | 'close') => {
    leader.postMessage(request)
    return (await once(leader, 'message'))[0]
  }
  const close = () => ask('close').finally(() => leader.terminate())
  const [near] = await once(leader, 'message')
  const far = encodeLink({ ...decodeLink(near), signaling: [`ws://${proxy.address}/signal`] })
  return served(far, [{ close }, signaling], async added => {
    const { isDirect, cards } = await ask('report')
    if (isDirect) throw new Error('a link has gone around the proxy')
    if (cards !== cardCount + added) throw new Error(`the leader has ${cards} cards, not ${cardCount + added}`)
  })
}
