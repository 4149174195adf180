/**
 * `npm run bench -- SUITE [options]`: reads the arguments, runs the suite and prints its results.
 */

import { appendFileSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { runAll, runList, runNames } from './all.ts'
import { browserNames, endTurn } from './app/browsers.ts'
import { appCaseNames, appEngineNames, reportApp } from './app.ts'
import { documentCaseNames, documentEngineNames, endDocuments, reportDocuments } from './documents.ts'
import { endEndurance, enduranceCaseNames, enduranceEngineNames, runEndurance } from './endurance.ts'
import { endGuests, guestCaseNames, guestEngineNames, runGuests } from './guests.ts'
import { endHost, hostCaseNames, hostEngineNames, reportHost } from './host.ts'
import { migrationCaseNames, migrationEngineNames, reportMigration } from './migration.ts'
import { queryCaseNames, reportQueries } from './queries.ts'
import { endReplication, replicationEngineNames, runReplication } from './replication.ts'
import { replicationCaseNames } from './replication-cases.ts'
import { table } from './report.ts'
import { reportScale, scaleRecords } from './scale.ts'
import { startEngineNames } from './start/apps.ts'
import { reportStart, startCaseNames } from './start.ts'
import { endRunning, runStorage } from './storage.ts'
import { browserCaseNames, browserEngineNames, endBrowser, runStorageBrowser } from './storage-browser.ts'
import { caseNames } from './storage-cases.ts'
import { engineNames } from './stores/engines.ts'
import { type Outcome, otherEngine, type Report, type SuiteOptions } from './suite-options.ts'
import { reportSync, syncCaseNames, syncEngineNames } from './sync.ts'
import { endThreads, runThreads, threadCaseNames, threadEngineNames } from './threads.ts'
import { reportTraffic, trafficCaseNames, trafficEngineNames } from './traffic.ts'
import { endTransactions, runTransactions, transactionsCaseNames, transactionsEngineNames } from './transactions.ts'
import { wayCaseNames } from './ways/work.ts'
import { runWays, wayNames } from './ways.ts'
import { reportWitnesses, witnessCaseNames, witnessEngineNames } from './witnesses.ts'

interface SuiteBase {
  readonly caseNames: readonly string[]
  readonly engineNames: readonly string[]
  readonly records: number
  readonly seconds: number
  /** Default: 3. */
  readonly rounds?: number
  /**
   * The build of HarmonyDB to measure, relative to the checkout. Empty: the suite bundles the
   * sources.
   */
  readonly modulePath: string
  /** Whether `--other` can add a second build as an engine. */
  readonly takesOther?: true
  /** Default: `records` alone. */
  readonly sizes?: readonly number[]
  end(): void
}

interface SuiteOfRates extends SuiteBase {
  /** What the other engines are compared with. */
  readonly compared: string
  run(options: SuiteOptions): Promise<Outcome>
}

/** It gets all sizes at once, and makes its own tables. */
interface SuiteOfCosts extends SuiteBase {
  report(options: SuiteOptions, sizes: readonly number[]): Promise<Report>
}

type Suite = SuiteOfRates | SuiteOfCosts

const suites: Readonly<Record<string, Suite>> = {
  storage: {
    caseNames,
    engineNames,
    records: 100_000,
    seconds: 1,
    modulePath: 'dist/node/index.js',
    compared: 'HarmonyDB',
    takesOther: true,
    run: runStorage,
    end: endRunning,
  },
  'storage-browser': {
    caseNames: browserCaseNames,
    engineNames: browserEngineNames,
    records: 10_000,
    seconds: 0.3,
    modulePath: 'dist/browser/index.js',
    compared: 'HarmonyDB',
    run: runStorageBrowser,
    end: endBrowser,
  },
  app: {
    caseNames: appCaseNames,
    engineNames: appEngineNames,
    records: 20_000,
    seconds: 4,
    rounds: 5,
    modulePath: 'dist/browser/index.js',
    takesOther: true,
    report: reportApp,
    end: endTurn,
  },
  start: {
    caseNames: startCaseNames,
    engineNames: startEngineNames,
    records: 5_000,
    seconds: 0.5,
    rounds: 5,
    modulePath: 'dist/browser/index.js',
    takesOther: true,
    report: reportStart,
    end: endTurn,
  },
  documents: {
    caseNames: documentCaseNames,
    engineNames: documentEngineNames,
    records: 20_000,
    seconds: 1,
    rounds: 5,
    modulePath: 'dist/node/index.js',
    takesOther: true,
    report: reportDocuments,
    end: endDocuments,
  },
  transactions: {
    caseNames: transactionsCaseNames,
    engineNames: transactionsEngineNames,
    records: 10_000,
    seconds: 2,
    modulePath: 'dist/node/index.js',
    compared: 'HarmonyDB',
    takesOther: true,
    run: runTransactions,
    end: endTransactions,
  },
  ways: {
    caseNames: wayCaseNames,
    engineNames: wayNames,
    records: 5_000,
    seconds: 0.5,
    rounds: 1,
    modulePath: 'dist/node/index.js',
    compared: 'HarmonyDB',
    takesOther: true,
    run: runWays,
    end: endRunning,
  },
  threads: {
    caseNames: threadCaseNames,
    engineNames: threadEngineNames,
    records: 100_000,
    seconds: 1,
    modulePath: '',
    compared: 'the owner',
    run: runThreads,
    end: endThreads,
  },
  replication: {
    caseNames: replicationCaseNames,
    engineNames: replicationEngineNames,
    records: 10_000,
    seconds: 2,
    modulePath: 'dist/node/index.js',
    compared: 'HarmonyDB',
    takesOther: true,
    run: runReplication,
    end: endReplication,
  },
  guests: {
    caseNames: guestCaseNames,
    engineNames: guestEngineNames,
    records: 1_000,
    seconds: 10,
    modulePath: '',
    compared: 'the peer alone',
    run: runGuests,
    end: endGuests,
  },
  host: {
    caseNames: hostCaseNames,
    engineNames: hostEngineNames,
    records: 1_000,
    seconds: 5,
    modulePath: 'dist/node/index.js',
    sizes: [1_000, 10_000],
    report: reportHost,
    end: endHost,
  },
  sync: {
    caseNames: syncCaseNames,
    engineNames: syncEngineNames,
    records: 2_000,
    seconds: 1,
    modulePath: 'dist/node/index.js',
    sizes: [2_000, 20_000],
    report: reportSync,
    end() {},
  },
  traffic: {
    caseNames: trafficCaseNames,
    engineNames: trafficEngineNames,
    records: 5_000,
    seconds: 1,
    rounds: 1,
    modulePath: 'dist/node/index.js',
    report: reportTraffic,
    end() {},
  },
  queries: {
    caseNames: queryCaseNames,
    engineNames: ['harmonydb'],
    records: 20_000,
    seconds: 0.2,
    modulePath: 'dist/node/index.js',
    sizes: [20_000, 200_000],
    report: reportQueries,
    end() {},
  },
  migration: {
    caseNames: migrationCaseNames,
    engineNames: migrationEngineNames,
    records: 100_000,
    seconds: 1,
    rounds: 5,
    modulePath: 'dist/node/index.js',
    report: reportMigration,
    end() {},
  },
  witnesses: {
    caseNames: witnessCaseNames,
    engineNames: witnessEngineNames,
    records: 1000,
    seconds: 4,
    modulePath: 'dist/node/index.js',
    report: reportWitnesses,
    end() {},
  },
  endurance: {
    caseNames: enduranceCaseNames,
    engineNames: enduranceEngineNames,
    records: 100_000,
    seconds: 10,
    rounds: 1,
    modulePath: 'dist/node/index.js',
    compared: 'HarmonyDB',
    run: runEndurance,
    end: endEndurance,
  },
}

/** The defaults of an option with the suites that use them, one a line. */
function defaults(option: 'records' | 'seconds'): string {
  const values = [...new Set(Object.values(suites).map(suite => suite[option]))]
  const namesWith = (value: number): string[] => Object.keys(suites).filter(name => suites[name]![option] === value)
  return values.map(value => `${value} for ${namesWith(value).join(', ')}`).join(`\n${' '.repeat(20)}`)
}

const outDir = 'test-results/benchmarks'

const help = `npm run bench -- SUITE [options]

  storage           HarmonyDB and other embedded stores in Node
  storage-browser   the same in Chromium, each store with its own on-disk profile
  app               a web app with documents in Chromium and Firefox: HarmonyDB, Dexie, sqlite-wasm
  documents         the same documents in Node: HarmonyDB and better-sqlite3
  start             until the first rows of a small app that Vite has built, and what it loads
  transactions      transactions of HarmonyDB, optimistic and with locks, and of other stores
  ways              puts and transactions by keys, collections, a page, a host's calls and a leader
  threads           HarmonyDB's tree in memory, used by one thread and by several (needs no build)
  replication       three nodes of HarmonyDB over WebRTC, and three of etcd: reads, writes, failover
  guests            writes on a peer that also serves 1,000 guests (needs no build)
  host              a host with 1,000 and with 10,000 rooms, and Durable Objects in workerd
  sync              round trips until another device shows an edit, beside Yjs; waiting drafts
  traffic           kB on the line of a device: with a witness, a host or a peer, beside Yjs
  queries           searches and pages by anyOf, with 20,000 and with 200,000 documents
  migration         100,000 documents get a new version: steps for fields, and one function
  witnesses         puts through a witness in Node, and through one on workerd
  endurance         three nodes of HarmonyDB: a follower returns after a long time, or never.
                    Fails if a guarantee is broken
  all               every run that docs/reference/benchmarks.md reports, with the results in a folder

All but threads and guests measure the build in dist/ through its public interface, with durable writes.

  --json            print one JSON line for each case and engine:
                    suite, case, engine, opsPerSecond, p50Ms, p99Ms, and more
  --json-file FILE  also append these lines to a file
  --records N       number of records; repeatable. Default:
                    ${defaults('records')}
  --out DIR         all only: the folder for the results (default: ${outDir})
  --all             measure with 100000 and with 1000000 records
  --scale           storage only: what each operation costs with 100000, 1000000 and 5000000 records,
                    of 100 bytes and (a twentieth as many) of 10 KiB, and how the costs grow.
                    Takes 14 minutes and 5 GiB of memory; choose smaller sizes with --records
  --case NAME       run only this case; repeatable, or --cases NAME,NAME
  --engine NAME     run only this engine; repeatable, or --engines NAME,NAME
  --rounds N        number of rounds, over which medians are taken (default: 3;
                    app, documents and start 5; traffic, endurance, ways and --scale 1)
  --seconds N       time for each case in a round, after its warm-up. Default:
                    ${defaults('seconds')}
  --dir DIR         directory for the data (default: in node_modules/.cache);
                    on a RAM disk, durable writes cost nothing
  --module FILE     the build to measure (default: dist/node/index.js, dist/browser/index.js)
  --other DIR       app, documents, start, storage, transactions, replication, ways: the dist
                    folder of another build, as the engine harmonydb-other
  --browser NAME    app, start: only this browser (${browserNames.join(', ')}); repeatable
  --help            show this help

storage
  Engines: ${engineNames.join(', ')}
    Engines that are not installed are skipped.
    better-sqlite3: npm ci --prefix test/bench/peers
    better-sqlite3-transaction: the puts of 64 callers, combined into transactions
    raw: write and fdatasync in an existing file, the limit of the disk
  Cases: ${caseNames.join(', ')}
    Cases with calls have two rows: NAME-cold for the first 10,000 calls of a new process, and
    NAME-warm after 50,000 more. In --json these are coldOpsPerSecond and opsPerSecond of one line.

storage-browser
  Engines: ${browserEngineNames.join(', ')}
    All but the first two need npm ci --prefix test/bench/browser-peers; else they are skipped.
    sqlite-wasm-transaction, indexeddb-transaction: the puts of 64 callers, combined
  Cases: those of storage without disk and get-8x, and:
    start           time from open to the first answered get, in a new page
    NAME-in-worker  the case called inside the engine's worker instead of from the page
                    (not for start and crash-start)
  Chromium: set CHROMIUM_PATH if it is not in a usual place.

app (not on Windows)
  Engines: ${appEngineNames.join(', ')}
    harmonydb-offline: with offline: true; its rows begin with "offline:"
    harmonydb-shared: with shared tabs in every case; it runs only if it is named
    dexie and sqlite-wasm need npm ci --prefix test/bench/browser-peers; else they are skipped.
  Cases: ${appCaseNames.join(', ')}
    The first five are the time until a page has its first rows.
    first-visit-slow  the browser gets a quarter of the time, and the line has 10 Mbit/s
    longest-task      the longest stall of the page's thread while the documents are stored
    Cases with calls report NAME-cold for the first ones, and NAME-warm for the last.
    --seconds N is the quiet time before reload. Lines of --json have ms and ratio instead of rates.

documents
  Engines: ${documentEngineNames.join(', ')}
    better-sqlite3 needs npm ci --prefix test/bench/peers; else it is skipped.
  Cases: ${documentCaseNames.join(', ')}
    Each has a fixed number of calls, so --seconds has no effect. Lines of --json are those of app.

start (not on Windows)
  Engines: ${startEngineNames.join(', ')}
    floor: a worker that only reads one file. The last two are installed as for app.
  Cases: ${startCaseNames.join(', ')}
    first-visit     at 100 ms and 10 Mbit/s, with the KiB and the scripts that it loads
    local           the same with harmonydb/local
    service-worker  the same with HarmonyDB's service worker, and all that it stores
    member          the same as a member of a host's room, with the service worker
    reload, local-reload, service-worker-reload, member-reload: later reloads of these four
    --seconds N is the quiet time before each reload. Lines of --json are those of app, or have kiB.

transactions
  Engines: ${transactionsEngineNames.join(', ')}
    harmonydb: optimistic, the default
    harmonydb-pessimistic, -wound-wait, -wait-die: with locks, and one of the deadlock policies
    harmonydb-spaces: each transfer is a transaction across two spaces
    harmonydb-follower: callers in the process of a follower
    raw: only a write and a fdatasync for all callers that wait, the limit of the disk
    etcd: compare-and-swap
  Cases: ${transactionsCaseNames.join(', ')}
    increment-N     N callers; a transaction adds one to a counter
    transfer-N      N callers; a transaction takes one from a counter and adds it to another
    NAME-hot        with only 16 counters, so that callers conflict all the time
    three-NAME      on three nodes, cold and warm, as in replication
  Rows are cold and warm, as in storage. runs: how often the function ran for each call.
  retriesPerOp: failed attempts for each committed transaction; waitsPerOp: waits for a lock.

ways
  Engines: ${wayNames.join(', ')}
    They choose the ways, which are rows. The columns are this build, and that of --other.
  Cases: ${wayCaseNames.join(', ')}

threads
  Engines: ${threadEngineNames.join(', ')}
  Cases: ${threadCaseNames.join(', ')}
    put: each thread inserts its share; batch: the owner writes a batch together with the others

replication
  Engines: ${replicationEngineNames.join(', ')}
    harmonydb: callers in the process of the leader
    harmonydb-follower: callers in the process of a follower
    etcd: callers of its JavaScript client (etcd3), connected to the leader.
      It is skipped unless installed (apt-get install etcd-server, or set ETCD_PATH).
  Cases: ${replicationCaseNames.join(', ')}
    put-N, get-N    N callers; reads are linearizable
    add-64          64 callers add to one key; compare it with put-64
    get-local-N     N callers; reads may be stale
    failover-…      the longest time without an acknowledged write when the leader is killed
                    (kill -9), closes (etcd: SIGTERM), or leaves the cluster
    Cases with calls report NAME-cold for new nodes, and NAME-warm after 50,000 calls.

guests
  Engines: ${guestEngineNames.join(', ')}
  Case: ${guestCaseNames.join(', ')}
    64 callers write on a peer that makes 100 more changes a second. With guests: --records N is
    how many follow these changes. 64 of them write, too, as often as the default limits allow.
    opsPerCpuSecond: writes of the callers for each second of processor time of the peer

host (Linux only)
  Engines: ${hostEngineNames.join(', ')}
    workerd is skipped unless installed (npm ci --prefix test/node/cloudflare/packages).
  Cases: ${hostCaseNames.join(', ')}
    --records N is the number of rooms; by default 1000 and 10000. A quick run:
    --records 100 --rounds 1 --seconds 1. Lines of --json have value and unit instead of rates.

sync
  Engines: ${syncEngineNames.join(', ')}
  Cases: ${syncCaseNames.join(', ')}
    backlog           the processor time of --records waiting drafts (link-draft), and of the same
                      writes in transactions of 100 (link-collections)
    The cases from commit on are those of the engines witness and host.
    --seconds has no effect. Lines of --json have roundTrips, loneRoundTrips, processorMs or
    mebibytes instead of rates.

traffic
  Engines: ${trafficEngineNames.join(', ')}
  Cases: ${trafficCaseNames.join(', ')}
    add, new-device   --records documents with three indexes; missed: a tenth more
    type-…            50 keys in a note of 19 kB, and in the caption of a photo of 400 kB
    They are the steps of one story, so all of them run. Lines of --json have bytes.

queries
  Cases: ${queryCaseNames.join(', ')}
    Each asks for 20 documents. Lines of --json have the median time instead of rates.

migration
  Engines: ${migrationEngineNames.join(', ')}
  Cases: ${migrationCaseNames.join(', ')}
    Each also has a line with its processor time. Lines of --json are those of app.

witnesses
  Engines: ${witnessEngineNames.join(', ')}
  Cases: ${witnessCaseNames.join(', ')}
    workerd must be installed (npm ci --prefix test/node/cloudflare/packages).

endurance
  Cases: ${enduranceCaseNames.join(', ')}
    return            a follower returns when the log has been truncated, and gets a snapshot
                      while 64 callers write; its links are cut three times
    return-scattered  the same, with writes all over the data
    dead-follower     a follower never returns; the leader's memory and log must stay bounded

all
  Its cases are these runs. --cases chooses some, and their order. Other options go to each run.
${runList}

Cases
  put-1, put-64     durable puts of new records, from 1 caller and from 64
  bulk-load         all records in durable batches of 1000, eight at a time
  get, get-absent   one caller, random keys that exist, and that do not
  scan-100          100 records in key order, starting at a random key
  ycsb-a … ycsb-f   the YCSB workloads: 64 callers, Zipf-distributed keys, durable writes
  get-8x            like get, with a cache of an eighth of the data (lmdb: no limit)
  crash-start       time from open to the first answered get, after kill -9 (of the browser)
                    while 64 callers wrote
  disk              disk space after loading and closing; the times are those of closing

Keys have 16 bytes, values 100 bytes that compress to about half. Every value read is checked.`

/** A browser that is being killed may still write files, so removing is retried. */
const removing = { recursive: true, force: true, maxRetries: 10 } as const

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

const recordsMax = 10_000_000

export interface Environment {
  /** The checkout. */
  readonly root: string
  readonly childScript: string
  /** A directory for this run alone. */
  readonly scratchDir: string
}

/** @returns The exit status. */
export async function main({ root, childScript, scratchDir }: Environment, args: readonly string[]): Promise<number> {
  const parsed = parse(args)
  if (typeof parsed === 'string') {
    console.error(`${parsed}\nSee npm run bench -- --help`)
    return 2
  }
  if (parsed === undefined) {
    console.log(help)
    return 0
  }
  if (parsed.suite === undefined) {
    const { out, case: _, cases: __, ...given } = parsed.values
    process.once('exit', () => rmSync(scratchDir, removing))
    for (const signal of signals) process.on(signal, () => process.exit(1))
    return runAll(root, parsed.cases ?? runNames, resolve(root, out ?? outDir), given)
  }
  const { values, suite } = parsed
  const progress = (text: string): void => console.error(text)
  const modulePath = resolve(root, values.module ?? suite.modulePath)
  if (values.module === undefined && suite.modulePath !== '') warnIfStale(root, modulePath, progress)
  const dir = values.dir === undefined ? join(scratchDir, 'data') : join(resolve(values.dir), 'harmonydb-bench')
  const onSignal = (): never => {
    suite.end()
    rmSync(dir, removing)
    rmSync(scratchDir, removing)
    process.exit(1)
  }
  for (const signal of signals) process.on(signal, onSignal)
  const options = {
    root,
    childScript,
    modulePath,
    dir,
    otherModulePath: values.other && resolve(values.other, relative('dist', suite.modulePath)),
    browsers: values.browser,
    engines: [...(parsed.engines ?? suite.engineNames), ...(values.other === undefined ? [] : [otherEngine])],
    isChosen: parsed.engines !== undefined,
    cases: parsed.cases ?? suite.caseNames,
    records: 0,
    rounds: parsed.rounds,
    seconds: parsed.seconds,
    progress,
  }
  let [failures, lineCount] = [0, 0]
  const print = (report: Report): void => {
    failures += report.failures
    lineCount += report.lines.length
    if (report.lines.length === 0) return
    const json = report.lines.map(line => JSON.stringify(line)).join('\n')
    if (values['json-file'] !== undefined) appendFileSync(values['json-file'], `${json}\n`)
    console.log(values.json === true ? json : `\n${report.text}`)
  }
  if (values.scale === true) print(await reportScale(options, parsed.records))
  else if ('report' in suite) print(await suite.report(options, parsed.records))
  else {
    for (const records of parsed.records) {
      const outcome = await suite.run({ ...options, records })
      const title = `${records} records, medians of ${parsed.rounds} rounds`
      const legend = `at a ratio of n×, ${suite.compared} is n times as good`
      print({ ...outcome, text: `${title}; ${legend}\n\n${table(outcome.lines)}` })
    }
  }
  rmSync(dir, removing)
  if (lineCount === 0) progress('nothing was measured')
  return failures === 0 && lineCount > 0 ? 0 : 1
}

/** @returns The parsed options (for `all` without a suite), an error, or undefined for `--help`. */
function parse(args: readonly string[]) {
  try {
    const { values, positionals } = parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        json: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
        all: { type: 'boolean' },
        scale: { type: 'boolean' },
        records: { type: 'string', multiple: true },
        case: { type: 'string', multiple: true },
        cases: { type: 'string', multiple: true },
        engine: { type: 'string', multiple: true },
        engines: { type: 'string', multiple: true },
        rounds: { type: 'string' },
        seconds: { type: 'string' },
        dir: { type: 'string' },
        module: { type: 'string' },
        'json-file': { type: 'string' },
        out: { type: 'string' },
        other: { type: 'string' },
        browser: { type: 'string', multiple: true },
      },
    })
    if (values.help === true) return undefined
    const [suiteName] = positionals
    const suiteNames = [...Object.keys(suites), 'all']
    if (suiteName === undefined || positionals.length !== 1) return `name one suite: ${suiteNames.join(', ')}`
    if (!suiteNames.includes(suiteName)) return `there is no suite ${suiteName}; there is: ${suiteNames.join(', ')}`
    const suite = suites[suiteName]
    const cases = listed(values.case, values.cases)
    const known = suite?.caseNames ?? runNames
    for (const name of cases ?? []) {
      if (!known.includes(name)) return `there is no case ${name}; there are: ${known.join(', ')}`
    }
    if (suite === undefined) return { values, suite, cases }
    if (values.out !== undefined) return '--out belongs to the suite all'
    const engines = listed(values.engine, values.engines)
    for (const name of engines ?? []) {
      if (!suite.engineNames.includes(name))
        return `there is no engine ${name}; there are: ${suite.engineNames.join(', ')}`
    }
    if (values.scale === true && suite !== suites['storage']) return '--scale belongs to the suite storage'
    if (values.other !== undefined && suite.takesOther !== true) return `the suite ${suiteName} does not take --other`
    if (values.browser !== undefined && suite.end !== endTurn) return '--browser belongs to the suites app and start'
    for (const name of values.browser ?? []) {
      if (!browserNames.some(browser => browser === name))
        return `there is no browser ${name}; there are: ${browserNames.join(', ')}`
    }
    const own = suite.sizes ?? [suite.records]
    const usual = values.scale === true ? scaleRecords : own
    const records = values.all === true ? [100_000, 1_000_000] : (values.records?.map(Number) ?? usual)
    const rounds = Number(values.rounds ?? (values.scale === true ? 1 : suite.rounds) ?? 3)
    const seconds = Number(values.seconds ?? suite.seconds)
    if (!records.every(n => Number.isInteger(n) && n >= 100 && n <= recordsMax)) {
      return `--records takes whole numbers from 100 to ${recordsMax}`
    }
    if (!Number.isInteger(rounds) || rounds < 1 || rounds > 100) return '--rounds takes a whole number from 1 to 100'
    if (!(seconds >= 0.01 && seconds <= 3600)) return '--seconds takes a number from 0.01 to 3600'
    return { values, suite, cases, engines, records, rounds, seconds }
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  }
}

/** Combines `--case a --case b` and `--cases a,b`. Undefined if neither is given. */
function listed(one: readonly string[] | undefined, many: readonly string[] | undefined): string[] | undefined {
  if (one === undefined && many === undefined) return undefined
  return [...(one ?? []), ...(many ?? []).flatMap(list => list.split(','))]
}

/** Warns if the build is older than the sources, because the build is what is measured. */
function warnIfStale(root: string, modulePath: string, progress: (text: string) => void): void {
  const builtMs = statSync(modulePath, { throwIfNoEntry: false })?.mtimeMs
  if (builtMs === undefined) return
  for (const folder of ['src', 'platform', 'tools', 'integrations']) {
    for (const entry of readdirSync(join(root, folder), { recursive: true, withFileTypes: true })) {
      if (!entry.isFile() || statSync(join(entry.parentPath, entry.name)).mtimeMs <= builtMs) continue
      return progress(`warning: ${folder}/ is newer than the build that is measured; run npm run build`)
    }
  }
}
