/** The database's rules over a real peer in this realm, alone and in memory. */
import { nodeClock } from '../../platform/node/host.ts'
import { createDatabase } from '../../src/app/assembly/create-database.ts'
import { connectCore } from '../../src/kv/rpc/client.ts'
import type { RpcPort } from '../../src/kv/rpc/protocol.ts'
import { exposeCore } from '../../src/kv/rpc/service.ts'
import { openLoneCore } from '../support/lone-core.ts'
import { serveControl } from '../support/served-control.ts'
import { acrossSuite } from './across-suite.ts'
import { databaseSuite } from './database-suite.ts'
import { lockingSuite } from './locking-suite.ts'
import { pastSuite } from './past-suite.ts'
import { preparedSuite } from './prepared-suite.ts'
import { transactionSuite } from './transaction-suite.ts'
import { watchAllSuite } from './watch-all-suite.ts'
import { watchSuite } from './watch-suite.ts'

const historyBytes = 1024 * 1024

const here = async () => createDatabase(await openLoneCore({ historyBytes }))
const behindPort = async () => {
  const { port1, port2 } = new MessageChannel()
  exposeCore(port1 as unknown as RpcPort, async () => ({
    core: await openLoneCore({ historyBytes }),
    about: undefined,
  }))
  const { core } = await connectCore(port2 as unknown as RpcPort, { request: {}, clock: nodeClock })
  return createDatabase(core)
}

const throughServe = async () => {
  const core = await openLoneCore({ historyBytes })
  const served = await serveControl(core)
  return createDatabase(await served.connect(), () => {
    served.close()
    void core.close()
  })
}

acrossSuite('transactions across spaces over a peer', here)
acrossSuite('transactions across spaces over a peer behind a port', behindPort)
acrossSuite('transactions across spaces over a peer that is served', throughServe)
databaseSuite('the database over a peer', here)
databaseSuite('the database over a peer behind a port', behindPort)
databaseSuite('the database over a peer that is served', throughServe)
transactionSuite('transactions over a peer', here)
transactionSuite('transactions over a peer behind a port', behindPort)
transactionSuite('transactions over a peer that is served', throughServe)
lockingSuite('locks over a peer', here)
lockingSuite('locks over a peer behind a port', behindPort)
lockingSuite('locks over a peer that is served', throughServe)
watchSuite('watching over a peer', here)
watchSuite('watching over a peer behind a port', behindPort)
watchSuite('watching over a peer that is served', throughServe)
preparedSuite('prepared transactions over a peer', here)
preparedSuite('prepared transactions over a peer behind a port', behindPort)
preparedSuite('prepared transactions over a peer that is served', throughServe)
pastSuite('past versions over a peer', here)
pastSuite('past versions over a peer behind a port', behindPort)
pastSuite('past versions over a peer that is served', throughServe)
watchAllSuite('watching several spaces of a peer', here)
watchAllSuite('watching several spaces of a peer behind a port', behindPort)
watchAllSuite('watching several spaces of a peer that is served', throughServe)
