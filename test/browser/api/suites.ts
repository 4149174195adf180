/** Runs the conformance suites of the database in a page, through the public entry. */
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import { databaseSuite } from '../../conformance/database-suite.ts'
import { type Opening, reused } from '../../conformance/fresh-databases.ts'
import { lockingSuite } from '../../conformance/locking-suite.ts'
import { pastSuite } from '../../conformance/past-suite.ts'
import { preparedSuite } from '../../conformance/prepared-suite.ts'
import { transactionSuite } from '../../conformance/transaction-suite.ts'
import { watchSuite } from '../../conformance/watch-suite.ts'
import { type Outcome, runAll } from '../vitest-in-page.ts'

let suites = 0
/** A suite opens many databases, and V8 collects garbage whenever one allocates 64 MiB. */
const smallCacheBytes = 4 * 1024 * 1024

const rules = {
  'the database': databaseSuite,
  transactions: (name: string, opened: Opening) => transactionSuite(name, opened, 10, 8),
  locks: (name: string, opened: Opening) => lockingSuite(name, opened, 8),
  'prepared transactions': preparedSuite,
  'past versions': pastSuite,
  watches: watchSuite,
}

export async function suite(
  what: keyof typeof rules,
  storage: 'memory' | 'indexeddb' | 'opfs',
  where: 'worker' | 'page',
): Promise<Outcome[]> {
  const worker = where === 'worker' ? 'auto' : false
  const history = what === 'past versions' ? { history: {} } : {}
  const fresh = () =>
    openDatabase({
      tabs: 'separate',
      name: `suite ${suites++}`,
      storage,
      worker,
      cacheBytes: smallCacheBytes,
      ...history,
    })
  const again = reused(fresh)
  rules[what](`${what}: ${storage}, in the ${where}`, what === 'past versions' ? fresh : again)
  const outcomes = await runAll()
  await again.close()
  return outcomes
}
