/** A space keeps every rule of the database: over a real peer, in this realm and behind a port. */
import { nodeClock } from '../../platform/node/host.ts'
import type { Database } from '../../src/api/types.ts'
import { createDatabase } from '../../src/app/assembly/create-database.ts'
import { connectCore } from '../../src/kv/rpc/client.ts'
import type { RpcPort } from '../../src/kv/rpc/protocol.ts'
import { exposeCore } from '../../src/kv/rpc/service.ts'
import { openLoneCore } from '../support/lone-core.ts'
import { databaseSuite } from './database-suite.ts'
import { lockingSuite } from './locking-suite.ts'
import { pastSuite } from './past-suite.ts'
import { preparedSuite } from './prepared-suite.ts'
import { transactionSuite } from './transaction-suite.ts'
import { watchSuite } from './watch-suite.ts'

/** The database, with the data of one of its spaces instead of its own. */
function spaceOf(db: Database): Database {
  const space = db.space(['of', 'rules'])
  return new Proxy(db, {
    get(target, name) {
      const source = name in space ? space : target
      const value: unknown = Reflect.get(source, name, source)
      return typeof value === 'function' ? value.bind(source) : value
    },
  })
}

const historyBytes = 1024 * 1024
const here = async () => spaceOf(createDatabase(await openLoneCore({ historyBytes })))
const behindPort = async () => {
  const { port1, port2 } = new MessageChannel()
  exposeCore(port1 as unknown as RpcPort, async () => ({ core: await openLoneCore(), about: undefined }))
  const { core } = await connectCore(port2 as unknown as RpcPort, { request: {}, clock: nodeClock })
  return spaceOf(createDatabase(core))
}

databaseSuite('a space', here)
databaseSuite('a space behind a port', behindPort)
transactionSuite('transactions in a space', here)
lockingSuite('locks in a space', here)
watchSuite('watching a space', here)
watchSuite('watching a space behind a port', behindPort)
preparedSuite('prepared transactions in a space', here)
pastSuite('past versions of a space', here)
