/** Commands that use a running peer, and may wait for their user. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, it, onTestFinished, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { connectControl } from '../../../platform/node/control/client.ts'
import { decodeRefusal, levelHeader } from '../../../platform/node/control/port.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { buildLevel, oldestLevel } from '../../../src/base/levels.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { prepareOrder } from '../../support/prepared-order.ts'
import { serveControl } from '../../support/served-control.ts'
import { until } from '../../support/waiting.ts'

async function serve(idleMs?: number) {
  const core = await openLoneCore()
  const served = await serveControl(core, idleMs)
  onTestFinished(async () => {
    served.close()
    await core.close()
  })
  return { core, ...served }
}

it('an idle command keeps its connection as long as it answers', async () => {
  const { sockets, url } = await serve(200)
  const client = new WebSocket(url, { headers: { authorization: 'Bearer token', [levelHeader]: buildLevel } })
  let pings = 0
  client.on('ping', () => pings++)
  client.on('error', () => {})
  await until(() => pings === 4, 'pings')
  expect(client.readyState).toBe(WebSocket.OPEN)
  client.pause()
  await until(() => sockets[0]?.destroyed === true, 'the end of a client that does not answer')
  client.terminate()
})

it('LEVEL9: a command that is too old or tells no level is told so, and one of the last release is served', async () => {
  const { url } = await serve()
  const headers = { authorization: 'Bearer token' }
  const refusal = { code: 'VERSION_MISMATCH', message: expect.stringContaining('this command is older') }
  for (const level of [{ [levelHeader]: oldestLevel - 1 }, {}]) {
    const [, response] = await once(new WebSocket(url, { headers: { ...headers, ...level } }), 'unexpected-response')
    expect(decodeRefusal(await text(response))).toMatchObject(refusal)
  }
  const last = new WebSocket(url, { headers: { ...headers, [levelHeader]: oldestLevel } })
  onTestFinished(() => last.terminate())
  const [upgrade] = await once(last, 'upgrade')
  expect(upgrade.headers[levelHeader]).toBe(`${buildLevel}`)
})

it('LEVEL9: a command refuses a running peer that is too old', async () => {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  onTestFinished(() => server.close())
  server.on('headers', headers => headers.push(`${levelHeader}: ${oldestLevel - 1}`))
  await once(server, 'listening')
  const url = `ws://127.0.0.1:${(server.address() as AddressInfo).port}/control`
  const refusal = { code: 'VERSION_MISMATCH', message: expect.stringMatching(/running peer is older.*update it/) }
  await expect(connectControl({ url, token: 'token' })).rejects.toMatchObject(refusal)
})

it('a command that replaces a space sees a prepared transaction that another space decides', async () => {
  const { core, connect } = await serve()
  const db = createDatabase(core)
  const { room, file } = await prepareOrder(db)
  const client = createDatabase(await connect())
  const replacing = client.space('room').import(file, { replace: true })
  await expect(replacing).rejects.toMatchObject({ code: 'CONFLICT', message: expect.stringContaining('"order-17"') })
  expect(await client.space('room').prepared.list()).toEqual([])
  expect(await room.get('seat')).toBe('free')
  await client.close()
})

it('the locks of two commands and of the peer itself stay apart, although each counts from 1', async () => {
  const { core, connect } = await serve()
  const all = [core, await connect(), await connect()].map(one => createDatabase(one))
  const order: string[] = []
  const held = await Promise.all(all.map(db => db.begin()))
  await Promise.all(
    held.map(async tx => {
      await tx.get('seat', { forUpdate: true })
      order.push('locked')
      await until(() => core.statusSnapshot().status.locks.waiting === 3 - (order.length + 1) / 2, 'the others to wait')
      order.push('released')
      await tx.rollback()
    }),
  )
  expect(order).toEqual(['locked', 'released', 'locked', 'released', 'locked', 'released'])
})

it('what a command holds ends with its connection, and the peer goes on', async () => {
  const { core, connect, sockets } = await serve()
  const watch = vi.spyOn(core, 'watch')
  const db = createDatabase(await connect())
  await db.space('room').put('seat', 1)
  await db.snapshot()
  await db.space('room').snapshot()
  const watched = db.watch({}).next()
  await (await db.begin()).get('seat', { forUpdate: true })
  const held = () => [core.statusSnapshot().status.locks.spans, core.statusSnapshot().status.snapshots.held]
  await expect.poll(held).not.toContain(0)
  const unwatch = vi.spyOn(await watch.mock.results[0]!.value, 'close')
  sockets[0]!.destroy()
  await expect(watched).rejects.toMatchObject({ code: 'CLOSED' })
  await expect.poll(held).toEqual([0, 0])
  expect(unwatch).toHaveBeenCalledOnce()
  expect(await createDatabase(core).space('room').get('seat')).toBe(1)
})

it('an answer above the size of a frame fails alone', async () => {
  const { connect } = await serve()
  const db = createDatabase(await connect())
  const photo = new Uint8Array(13 * 1024 * 1024)
  await Promise.all([db.put('a', photo), db.put('b', photo)])
  const [both, ...each] = await Promise.allSettled([db.getMany(['a', 'b']), db.get('a'), db.get('b')])
  expect(both).toMatchObject({ reason: { code: 'TOO_LARGE' } })
  expect(each.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled'])
})

it.each([
  ['closes the connection, as earlier builds do', (socket: WebSocket) => socket.close(4400, 'malformed request')],
  ['answers with something unknown', (socket: WebSocket) => socket.send(Uint8Array.of(0))],
])('a command fails with VERSION_MISMATCH if the peer %s', async (_, answer) => {
  const server = new WebSocketServer({ port: 0, host: '127.0.0.1' })
  onTestFinished(() => server.close())
  server.on('connection', socket => socket.on('message', () => answer(socket)))
  await once(server, 'listening')
  const url = `ws://127.0.0.1:${(server.address() as AddressInfo).port}/control`
  await expect(connectControl({ url, token: '' })).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
})
