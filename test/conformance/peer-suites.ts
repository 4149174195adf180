/** All suites of the database's rules, for one way to reach a real peer. */
import type { Database } from '../../src/api/types.ts'
import { openLoneCore } from '../support/lone-core.ts'
import { acrossSuite } from './across-suite.ts'
import { databaseSuite } from './database-suite.ts'
import { lockingSuite } from './locking-suite.ts'
import { pastSuite } from './past-suite.ts'
import { preparedSuite } from './prepared-suite.ts'
import { transactionSuite } from './transaction-suite.ts'
import { watchAllSuite } from './watch-all-suite.ts'
import { watchSuite } from './watch-suite.ts'

/** It is alone and in memory, and keeps the history that the rules of past versions need. */
export const openPeer = () => openLoneCore({ historyBytes: 1024 * 1024 })

export function peerSuites(peer: string, open: () => Promise<Database>): void {
  acrossSuite(`transactions across spaces over ${peer}`, open)
  databaseSuite(`the database over ${peer}`, open)
  transactionSuite(`transactions over ${peer}`, open)
  lockingSuite(`locks over ${peer}`, open)
  watchSuite(`watching over ${peer}`, open)
  preparedSuite(`prepared transactions over ${peer}`, open)
  pastSuite(`past versions over ${peer}`, open)
  watchAllSuite(`watching several spaces of ${peer}`, open)
}
