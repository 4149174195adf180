/**
 * A process of the suites with three nodes, controlled by messages: a member of a HarmonyDB cluster
 * together with its callers, or the client of an etcd cluster.
 */
import { mkdirSync } from 'node:fs'
import { etcdClient, etcdGateway } from './clusters/etcd-client.ts'
import { harmonyMember } from './clusters/harmonydb-member.ts'
import { answerRequests } from './clusters/node-process.ts'
import { enduranceHandlers } from './endurance-member.ts'
import { type Turns, turnsOf } from './measure.ts'
import { buffers, Records } from './records.ts'
import { loads, loadWork } from './replication-cases.ts'
import type { Replica, Requests } from './replication-requests.ts'
import { spacesEngine } from './stores/harmonydb-spaces.ts'
import { checkSum, type TransactionsMeasured, transactionTurns } from './transaction-cases.ts'

const batchRows = 100

const loadTurns: Record<string, Turns> = {}
const countingTurns: Record<string, Turns<TransactionsMeasured>> = {}
let replica: Replica
let records: Records | undefined
let writing: Promise<void> | undefined
let ends = false
let lastMs = 0
let longestMs = 0
let since = 0

const recordsOf = (count: number): Records => {
  if (records?.count !== count) records = new Records(count, buffers)
  return records
}

function dataOf(engine: string | undefined): Pick<Replica, 'batch' | 'get'> {
  return (engine === spacesEngine ? replica.inSpaces : undefined) ?? replica
}

/** Resolves when this node can read what was loaded through another one. */
async function loaded(count: number): Promise<Records> {
  const all = recordsOf(count)
  const last = await replica.get(all.key(count - 1))
  all.check(count - 1, last, false)
  return all
}

const handlers: Requests = {
  async open(opening) {
    if (opening.engine === 'harmonydb') {
      mkdirSync(opening.dir, { recursive: true })
      replica = await harmonyMember(opening)
    } else replica = opening.engine === 'etcd' ? etcdClient(opening.host) : etcdGateway(opening.host)
  },
  status: async () => replica.status(),
  async cpuMs() {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1000
  },
  async load(loading) {
    const all = recordsOf(loading.records)
    const { batch } = dataOf(loading.engine)
    for (let from = 0; from < all.count; from += batchRows) {
      const length = Math.min(batchRows, all.count - from)
      await batch(Array.from({ length }, (_, i) => ({ key: all.key(from + i), value: all.value(from + i, 0) })))
    }
  },
  async measure({ name, seed, records: count, ...span }) {
    const all = await loaded(count)
    loadTurns[name] ??= turnsOf(loadWork(name, replica, all, seed), loads[name])
    return loadTurns[name](span)
  },
  async transact({ name, engine, seed, records: count, ...span }) {
    const { lockWaits } = replica
    const store = { transact: replica.transactAs(engine), ...(lockWaits !== undefined && { lockWaits }) }
    const all = await loaded(count)
    const key = `${name} ${engine}`
    countingTurns[key] ??= transactionTurns(name, store, all, seed)
    return countingTurns[key](span)
  },
  checkSum: ({ records: count, increments, engine }) => checkSum(recordsOf(count), dataOf(engine).get, increments),
  async beginWrites(loading) {
    ends = false
    longestMs = 0
    since = 0
    const all = recordsOf(loading.records)
    await replica.put(all.key(0), all.value(0, 0))
    lastMs = performance.now()
    writing = writeOn(all)
  },
  async gap() {
    const gap = { longestMs, since }
    since = 0
    return gap
  },
  async endWrites() {
    ends = true
    await writing
  },
  ...enduranceHandlers(() => {
    if (replica.enduring === undefined) throw new Error('this process is not a member of a HarmonyDB cluster')
    return replica.enduring
  }),
  leave: () => replica.leave(),
  close: async () => void (await replica.close()),
}

async function writeOn(all: Records): Promise<void> {
  for (let n = 0; !ends; n++) {
    const record = n % all.count
    try {
      await replica.put(all.key(record), all.value(record, n))
    } catch {
      // Retry as a client would: the cluster has no leader at the moment.
      await new Promise(resolve => setTimeout(resolve, 2))
      continue
    }
    const nowMs = performance.now()
    longestMs = Math.max(longestMs, nowMs - lastMs)
    lastMs = nowMs
    since++
  }
}

answerRequests(handlers)
