/** Runs the story on one engine. A worker thread has no direct links, so the proxy sees all. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { parentPort, workerData } from 'node:worker_threads'
import { WebSocket, WebSocketServer } from 'ws'
import * as Y from 'yjs'
import type * as harmonydb from '../../../platform/node/entry.ts'
import type * as hosting from '../../../platform/node/hosting/entry.ts'
import { decodeLink, encodeLink } from '../../../src/kv/encoding/link.ts'
import { startProxy } from '../../support/tcp-proxy.ts'
import { collections } from './budget.ts'
import { deviceOf, runStory, type System } from './story.ts'

const { engine, records, modulePath, dir } = workerData
const entry = pathToFileURL(modulePath)
const { openDatabase, startSignalingServer, defineRules, generateSecret }: typeof harmonydb = await import(entry.href)
const openNamed = (name: string, cluster?: harmonydb.HostedOptions) =>
  openDatabase({ name, storage: { dir: join(dir, name) }, collections, offline: true, cluster })

async function listening() {
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { server, ...(await startProxy((server.address() as AddressInfo).port)) }
}

/** Without a witness, the founder stays, and is the other peer of each device. */
async function byLink(witness: boolean): Promise<System> {
  const server = await startSignalingServer({ port: 0, witness: { dir: join(dir, 'witness') } })
  const { address, bytes } = await startProxy(server.port)
  const founder = await openNamed('founder')
  const near = await founder.cluster.share({ via: server.url, witness })
  if (witness) await founder.cluster.setWitness(true).then(() => founder.close())
  const link = encodeLink({ ...decodeLink(near), signaling: [`ws://${address}/signal`] })
  async function open(name: string) {
    const db = await openNamed(name)
    await db.cluster.join(link, { role: witness ? 'auto' : 'learner' })
    while (db.cluster.status().health !== 'ok') await sleep(20)
    return deviceOf(db)
  }
  return { open, bytes, sleep }
}

async function member(): Promise<System> {
  const { createHost }: typeof hosting = await import(new URL('host.js', entry).href)
  const { server, address, bytes } = await listening()
  const authenticate = async (sub: string) => ({ sub, expiresMs: Date.now() + 86_400_000 })
  const rules = defineRules({
    version: 1,
    strict: true,
    collections,
    authenticate,
    access: 'member',
    members: { write: 'allow' },
  })
  const host = await createHost({ dir: join(dir, 'host'), key: generateSecret(), rules, control: false })
  host.attach(server, { path: '/db' })
  await host.rooms.create('budget')
  const room = { host: `http://${address}/db`, room: 'budget' }
  return { open: async name => deviceOf(await openNamed(name, { ...room, token: name })), bytes, sleep }
}

/** It has no indexes and checks nothing, so it shows what the change itself takes. */
async function yjs(): Promise<System> {
  const { server, address, bytes } = await listening()
  const stored = new Y.Doc()
  const documents = { laptop: new Y.Doc(), phone: new Y.Doc() }
  new WebSocketServer({ server }).on('connection', async socket => {
    socket.send(Y.encodeStateAsUpdate(stored, (await once(socket, 'message'))[0]))
    socket.on('message', update => {
      Y.applyUpdate(stored, update as Buffer)
      socket.send('')
    })
  })
  const open: System['open'] = async name => {
    const document = documents[name as keyof typeof documents]
    const [expenses, notes] = [document.getMap('expenses'), document.getMap<Y.Map<Y.Text>>('notes')]
    const socket = new WebSocket(`ws://${address}`)
    await once(socket, 'open')
    socket.send(Y.encodeStateVector(document))
    Y.applyUpdate(document, (await once(socket, 'message'))[0])
    const change = (work: () => void) => {
      document.once('update', update => socket.send(update))
      document.transact(work)
      return once(socket, 'message')
    }
    return {
      add: all => change(() => all.map(({ id, ...fields }) => expenses.set(id, new Y.Map(Object.entries(fields))))),
      count: async () => expenses.size,
      create: ({ id, ...note }) =>
        change(() => notes.set(id, new Y.Map(Object.entries({ ...note, text: new Y.Text(note.text) })))),
      type: (id, text, at) => change(() => notes.get(id)!.get('text')!.insert(at, text[at]!)),
      read: async id => notes.get(id)?.get('text')?.toString(),
      close: async () => socket.close(),
    }
  }
  return { open, bytes, sleep }
}

const systems = { witness: () => byLink(true), peers: () => byLink(false), member, yjs }
parentPort!.postMessage(await runStory(await systems[engine as keyof typeof systems](), records))
