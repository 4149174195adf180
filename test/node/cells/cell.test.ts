/** Three hosts of a cell on real sockets and files. The simulator has the faults. */
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { WebSocket } from 'ws'
import { generateSecret, openDatabase } from '../../../platform/node/entry.ts'
import { createHost, type Host } from '../../../platform/node/hosting/entry.ts'
import type { Rules } from '../../../src/index.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { issuer, newSigner } from '../guests/login-kit.ts'

const key = generateSecret()
const signer = newSigner('key')
const rules: Rules = {
  version: 1,
  strict: true,
  access: () => 'guest',
  logins: { app: { issuer, audience: 'shop', jwks: { keys: [signer.jwk] } } },
  read: () => [['seat']],
}

let folder: TemporaryFolder
const servers: Server[] = []
const hosts: Host[] = []

beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(async () => {
  await Promise.all(hosts.splice(0).map(host => host.close()))
  for (const server of servers.splice(0)) server.close().closeAllConnections()
  folder.remove()
})

async function listen(): Promise<string> {
  const server = createServer((_, response) => response.writeHead(502).end())
  servers.push(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/db`
}

/** A busy machine may stall this process for longer than a call waits for a leader. */
const surely = <T>(call: () => Promise<T>) => expect.poll(call)

describe('a cell of three hosts', () => {
  it('CELL1, CELL2, CELL3: serves a room from any host, refills a new disk, and outlives any host', async () => {
    const cell = [await listen(), await listen(), await listen()]
    const start = async (at: number): Promise<void> => {
      // Each has the list in another order.
      const own = [...cell.slice(at), ...cell.slice(0, at)]
      hosts[at] = await createHost({ dir: folder.in(`${at}`), key, rules, cell: own, onError() {} })
      hosts[at].attach(servers[at]!, { path: '/db' })
    }
    const readiness = (at: number) => fetch(`${cell[at]}/ready`).then(({ status }) => status)
    await start(0)
    await start(1)
    expect([await readiness(0), await readiness(1)]).toEqual([503, 503])
    await start(2)
    for (const at of [0, 1, 2]) await surely(() => readiness(at)).toBe(200)

    const large = new Uint8Array(300_000).map((_, at) => at % 251)
    await hosts[0]!.rooms.create('hall')
    await hosts[1]!.use('hall', db =>
      db.batch([
        { type: 'put', key: ['seat', 1], value: 'ada' },
        { type: 'put', key: 'plan', value: large },
      ]),
    )
    await using guest = await openDatabase({
      name: 'guest',
      cluster: { host: cell[2]!, room: 'hall', token: signer.token() },
    })
    expect(await guest.get(['seat', 1])).toBe('ada')

    await hosts[0]!.close()
    rmSync(folder.in('0'), { recursive: true })
    await surely(() => hosts[1]!.use('hall', db => db.put(['seat', 2], 'bob'))).toBeDefined()
    await start(0)
    await surely(() => readiness(0)).toBe(200)
    await surely(async () => hosts[0]!.stats().cell).toMatchObject({ hostsLinked: 2, roomsBehind: 0 })
    await hosts[1]!.close()
    await surely(() => hosts[0]!.use('hall', db => db.get('plan'))).toEqual(large)
    await surely(() => guest.get(['seat', 2])).toBe('bob')

    // MUX6
    const stranger = new WebSocket(`${cell[0]!.replace('http', 'ws')}/cell`)
    const received: unknown[] = []
    stranger.on('open', () => stranger.send(new Uint8Array(100))).on('message', data => received.push(data))
    await once(stranger, 'close')
    expect(received).toEqual([])
  })

  it('closes while it waits for the other hosts, and fails the calls that wait', async () => {
    const cell = [await listen(), await listen(), await listen()]
    const host = await createHost({ dir: folder.in('0'), key, cell, onError() {} })
    const waiting = expect(host.rooms.list()).rejects.toMatchObject({ code: 'CLOSED' })
    await host.close()
    await waiting
    await expect(host.started).rejects.toMatchObject({ code: 'CLOSED' })
  })

  it.each([
    ['http://127.0.0.1:1', /one host or three/],
    [['http://127.0.0.1:1', 'http://127.0.0.1:2'], /one host or three/],
    [['http://127.0.0.1:1', 'http://127.0.0.1:2', 'ws://127.0.0.1:1/'], /an address twice/],
    [['localhost:1'], /"localhost:1" in cell is no address/],
    [['http://ada:word@127.0.0.1:1'], /no user and no password/],
  ])('refuses the list %j', async (cell, message) => {
    await expect(createHost({ dir: folder.in('0'), key, cell: cell as string[] })).rejects.toThrow(message)
  })
})
