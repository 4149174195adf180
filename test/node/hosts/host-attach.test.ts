/** HOST7: a host in the servers of apps. It answers below its path, and nothing else changes. */
import { once } from 'node:events'
import http from 'node:http'
import express from 'express'
import fastify from 'fastify'
import { createServer as createVite } from 'vite'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { defineRules } from '../../../platform/node/entry.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { type Hosted, originOf, post, startHosted } from './hosted-kit.ts'

let hosted: Hosted
const servers: http.Server[] = []
beforeAll(async () => {
  const calls = withAnyArgs({ echo: (_: unknown, given: unknown) => ({ given }), health: () => 'a call' })
  hosted = await startHosted(defineRules({ ...strict, version: 1, calls, guests: { limits: { writesBurst: 1_000 } } }))
  await hosted.host.rooms.create('hall')
})
afterAll(async () => {
  await hosted[Symbol.asyncDispose]()
  for (const server of servers) server.close().closeAllConnections()
})

const listening = (server: http.Server): Promise<string> => originOf(servers[servers.push(server) - 1]!)
const textAt = async (url: string, init?: RequestInit): Promise<string> => (await fetch(url, init)).text()

async function expectHostAt(host: string): Promise<void> {
  await using db = await hosted.guest('hall', { host })
  expect(await db.call['echo']!(1)).toEqual({ given: 1 })
  expect((await post(`${host}/rooms/hall/calls/echo`, { a: [1] })).body).toEqual({ given: { a: [1] } })
  expect((await post(`${host}/rooms/hall/calls/health`, {})).body).toBe('a call')
  expect(await (await fetch(`${host}/health`)).json()).toMatchObject({ up: true })
  expect((await fetch(`${host}/ready`)).status).toBe(200)
}

async function firstMessageAt(url: string, protocol?: string): Promise<string> {
  const socket = new WebSocket(url, protocol)
  const [message] = await once(socket, 'message')
  socket.terminate()
  return `${message}`
}

/** As the client of Java sends it. */
const postOfferingHttp2 = (url: string, body: string): Promise<string> =>
  new Promise((resolve, reject) => {
    const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': '' }
    http
      .request(url, { method: 'POST', headers }, async response => resolve((await response.toArray()).join('')))
      .on('error', reject)
      .end(body)
  })

it('node:http: the app keeps its other paths, its bodies and its WebSockets, whenever it adds them', async () => {
  const server = http.createServer()
  const detach = hosted.host.attach(server, { path: '/db/' })
  server.on('request', async (request, response) => response.end(`app ${(await request.toArray()).join('')}`))
  const origin = await listening(server)
  await expectHostAt(`${origin}/db`)
  for (const path of ['/', '/health', '/dbx/health', '/x/db/health']) expect(await textAt(origin + path)).toBe('app ')
  expect((await fetch(`${origin}/db/other`)).status).toBe(404)
  expect(await postOfferingHttp2(`${origin}/form`, 'body')).toBe('app body')

  new WebSocketServer({ server }).on('connection', socket => socket.send('own'))
  expect(await firstMessageAt(`${origin}/socket`)).toBe('own')
  await expectHostAt(`${origin}/db`)
  expect(await postOfferingHttp2(`${origin}/db/rooms/hall/calls/echo`, '2')).toBe('{"given":2}')
  detach()
  expect(await textAt(`${origin}/db/health`)).toBe('app ')
})

it('node:http: at the root it takes only its routes, and `request` and `upgrade` find them behind any path', async () => {
  const atRoot = http.createServer((_, response) => response.end('app'))
  hosted.host.attach(atRoot)
  const origin = await listening(atRoot)
  await expectHostAt(origin)
  for (const path of ['/', '/rooms/hall', '/x/health']) expect(await textAt(origin + path)).toBe('app')

  const { request, upgrade } = hosted.host
  const own = http.createServer((asked, response) => request(asked, response) || response.end('app'))
  const routed = await listening(own.on('upgrade', upgrade))
  await expectHostAt(`${routed}/any/path`)
  expect(await textAt(`${routed}/other`)).toBe('app')
})

it('Express: attached, or as a middleware behind body parsers', async () => {
  const appWith = (...handlers: express.RequestHandler[]) =>
    express()
      .use(express.json(), express.text(), express.urlencoded())
      .use('/db', (_request, _response, next) => next(), ...handlers)
      .use((request, response) => void response.json({ app: request.body }))
  expect(() => hosted.host.attach(appWith())).toThrow('app.listen()')
  const attached = http.createServer(appWith())
  hosted.host.attach(attached, { path: '/db' })
  const parsing = http.createServer(appWith(hosted.host.request)).on('upgrade', hosted.host.upgrade)
  for (const origin of [await listening(attached), await listening(parsing)]) {
    await expectHostAt(`${origin}/db`)
    const echo = `${origin}/db/rooms/hall/calls/echo`
    expect((await post(echo)).body).toEqual({})
    expect((await post(echo, '[1]', { 'content-type': 'text/plain' })).body).toEqual({ given: [1] })
    expect((await post(`${origin}/api`, [1])).body).toEqual({ app: [1] })
  }
  const form = { 'content-type': 'application/x-www-form-urlencoded' }
  expect((await post(`${await originOf(parsing)}/db/rooms/hall/calls/echo`, '[1]', form)).status).toBe(400)
})

it('Fastify: attached, or in a route behind its body parser', async () => {
  const [attached, routing] = [fastify(), fastify()]
  hosted.host.attach(attached.server, { path: '/db' })
  routing.all(
    '/db/*',
    ({ raw, body }, reply) => void hosted.host.request(raw, reply.hijack().raw, { path: '/db', body }),
  )
  routing.server.on('upgrade', hosted.host.upgrade)
  for (const app of [attached, routing]) {
    app.post('/api', async ({ body }) => ({ app: body }))
    await app.ready()
    const origin = await listening(app.server)
    await expectHostAt(`${origin}/db`)
    expect((await post(`${origin}/api`, [1])).body).toEqual({ app: [1] })
  }
})

it("Vite's dev server: its own WebSocket keeps working", async () => {
  const vite = await createVite({
    configFile: false,
    root: hosted.dir,
    logLevel: 'silent',
    optimizeDeps: { noDiscovery: true },
    server: { host: '127.0.0.1', port: 0, watch: null },
    plugins: [
      { name: 'host', configureServer: ({ httpServer }) => void hosted.host.attach(httpServer!, { path: '/db' }) },
    ],
  })
  try {
    await vite.listen()
    const origin = await originOf(vite.httpServer as http.Server)
    await expectHostAt(`${origin}/db`)
    expect(await firstMessageAt(`${origin}/`, 'vite-hmr')).toContain('connected')
    expect((await fetch(`${origin}/@vite/client`, { method: 'HEAD' })).status).toBe(200)
  } finally {
    await vite.close()
  }
})

it('is not ready once it closes, and then leaves its path to the app', async () => {
  const server = http.createServer((request, response) => hosted.host.request(request, response))
  const origin = await listening(server)
  await hosted.host.close()
  expect((await fetch(`${origin}/ready`)).status).toBe(503)
  expect(await post(`${origin}/rooms/hall/calls/echo`)).toMatchObject({ status: 503, body: { retryable: true } })
  expect(await textAt(`${hosted.url}/health`)).toBe('"the app"')
})
