/** Offers a core to commands, as `serve` does. */
import { once } from 'node:events'
import http from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { connectControl } from '../../platform/node/control/client.ts'
import { attachControl } from '../../platform/node/control/server.ts'
import type { Core } from '../../src/kv/ports/ports.ts'

export interface ServedControl {
  readonly url: string
  readonly sockets: readonly Socket[]
  connect(): Promise<Core>
  close(): void
}

export async function serveControl(core: Core, idleMs?: number, token = 'token'): Promise<ServedControl> {
  const server = http.createServer().listen(0, '127.0.0.1')
  const sockets: Socket[] = []
  server.on('connection', socket => sockets.push(socket))
  await once(server, 'listening')
  const control = attachControl(server, token, () => ({ core }), idleMs)
  const url = `ws://127.0.0.1:${(server.address() as AddressInfo).port}/control`
  return {
    url,
    sockets,
    connect: async () => (await connectControl({ url, token }))!,
    close() {
      control.close()
      server.close()
    },
  }
}
