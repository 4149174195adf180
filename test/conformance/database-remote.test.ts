/** The database's rules over a real peer that is called by messages, as in a worker or `serve`. */
import { nodeClock } from '../../platform/node/host.ts'
import { createDatabase } from '../../src/app/assembly/create-database.ts'
import { connectCore } from '../../src/kv/rpc/client.ts'
import type { RpcPort } from '../../src/kv/rpc/protocol.ts'
import { exposeCore } from '../../src/kv/rpc/service.ts'
import { serveControl } from '../support/served-control.ts'
import { openPeer, peerSuites } from './peer-suites.ts'

peerSuites('a peer behind a port', async () => {
  const { port1, port2 } = new MessageChannel()
  exposeCore(port1 as unknown as RpcPort, async () => ({ core: await openPeer(), about: undefined }))
  const { core } = await connectCore(port2 as unknown as RpcPort, { request: {}, clock: nodeClock })
  return createDatabase(core)
})

peerSuites('a peer that is served', async () => {
  const core = await openPeer()
  const served = await serveControl(core)
  return createDatabase(await served.connect(), () => {
    served.close()
    void core.close()
  })
})
