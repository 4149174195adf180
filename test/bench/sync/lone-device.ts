/**
 * A device in a worker thread. It has no direct links, so all of its traffic passes the proxy. When
 * the thread is terminated, its socket closes without a farewell, as that of a closed tab does.
 */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import type * as harmonydb from '../../../platform/node/entry.ts'

export type Way = { link: string } | { host: string; room: string; token: string }
export type Calls = typeof calls

const { openDatabase }: typeof harmonydb = await import(workerData.build)
const patient = { timeoutMs: 60_000 }
const keysIn = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at)
let db: harmonydb.Database

const calls = {
  async open(cluster?: Way) {
    db = await openDatabase({ name: 'device', storage: { dir: workerData.dir }, ...(cluster && { cluster }) })
  },
  async share(via: string) {
    const link = await db.cluster.share({ via, witness: true })
    await db.cluster.setWitness(true)
    return link
  },
  async put(from: number, to: number, bytes: number) {
    const ops = keysIn(from, to).map(key => ({ type: 'put' as const, key, value: new Uint8Array(randomBytes(bytes)) }))
    await db.batch(ops, patient)
  },
  async delete(from: number, to: number) {
    await db.batch(
      keysIn(from, to).map(key => ({ type: 'delete' as const, key })),
      patient,
    )
  },
  async expectKeys(count: number) {
    const { length } = await db.scan({}, { keysOnly: true }).toArray()
    if (length !== count) throw new Error(`the device has ${length} keys, not ${count}`)
  },
  async expectFollowing() {
    await sleep(2000)
    const { leader, self } = db.cluster.status()
    if (leader === undefined || leader === self) throw new Error('the device follows no other one')
  },
}

// A rejection ends the thread, and so reaches the caller.
parentPort!.on('message', async ([name, args]: [keyof Calls, unknown[]]) =>
  parentPort!.postMessage(await Reflect.apply(calls[name], calls, args)),
)
