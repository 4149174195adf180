/** A simulated browser with shared tabs, and the faults that the tests of its rules need. */
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import type { Lifecycle } from '../../../src/engine/cluster/lifecycle/driver.ts'
import { createDatabase, type Database, type RpcPort } from '../../../src/index.ts'
import { SimulatedBrowser, type SimulatedTab } from '../../../tools/runs/workloads/tabs/browser.ts'

export const room = { room: 'tabs', secret: 'hs1_simulationsimulationsimulation' }

export const storeOf = (peer: object) => (coreOf(peer) as unknown as { readonly lifecycle: Lifecycle }).lifecycle.store

/** The present holder's messages no longer reach the tab. */
export function dropAnswers(tab: SimulatedTab): void {
  tab.port!.other.postMessage = () => {}
}

/** Keeps what is posted to the port. @returns A function that sends it, and all that follows. */
export function delay(port: RpcPort): () => void {
  const post = port.postMessage.bind(port)
  const kept: unknown[] = []
  port.postMessage = message => void kept.push(message)
  return () => {
    port.postMessage = post
    for (const message of kept) post(message, [])
  }
}

/** The first tab is the holder. @param machines Other members of the room. */
export async function browserWith(count: number, machines = 0) {
  const cluster = simulate('shared tabs')
  const others: Database[] = []
  for (let n = 0; n < machines; n++) {
    const peer = cluster.peer(`p${n}`)
    others.push(await peer.open())
    await peer.join(room)
  }
  const browser = new SimulatedBrowser(cluster, 'browser')
  const tabs = Array.from({ length: count }, () => browser.open()) as [SimulatedTab, SimulatedTab, SimulatedTab]
  const cores = await cluster.run(Promise.all(tabs.map(tab => tab.opened)))
  const dbs = cores.map(core => createDatabase(core)) as [Database, Database, Database]
  const run = <T>(work: Promise<T>): Promise<T> => cluster.run(work)
  const failure = (call: Promise<unknown>): Promise<unknown> => run(call.catch(error => error))
  /** Kills the holder once it has executed the call. */
  const thenCrash = async (call: Promise<unknown>, meanwhile?: () => Promise<unknown>): Promise<unknown> => {
    const outcome = call.catch(error => error)
    await cluster.advance(500)
    if (meanwhile !== undefined) await run(meanwhile())
    browser.crashWorker()
    return run(outcome)
  }
  const withLostAnswer = (tab: SimulatedTab, call: () => Promise<unknown>, meanwhile?: () => Promise<unknown>) => {
    dropAnswers(tab)
    return thenCrash(call(), meanwhile)
  }
  return { cluster, browser, tabs, dbs, others, run, failure, thenCrash, withLostAnswer }
}
