/** One peer in virtual time, on which a test opens any number of apps. */
import { it } from 'vitest'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { CollectionDefinitions, DatabaseEvent } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey, rowsOf } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { sleepIn } from '../../support/virtual-time.ts'

async function device() {
  const cluster = simulate('device')
  const peer = cluster.peer('a', { historyBytes: 1024 * 1024 })
  await peer.open()
  const core: Core = coreOf(peer)
  const events: DatabaseEvent[] = []
  /** @param replaced Methods of the core, for this app alone. */
  const open = <C extends CollectionDefinitions>(collections: C, replaced?: Partial<Core>) =>
    createDatabase<C>(replaced ? Object.create(core, Object.getOwnPropertyDescriptors(replaced)) : core, undefined, {
      collections: collectionLayer(collections, event => void events.push(event)),
      live: createLivePage,
    })
  const catalog = async () => {
    const row = new EntryReader(await core.getMany([catalogKey], readDefaults))
    row.next()
    return decodeCatalog(row.bytes, row.valueFrom, row.valueTo)
  }
  const stored = async () => (await catalog()).collections[0]!
  const rowsIn = async (number: number): Promise<number> => {
    const range = { ...rowsOf(number), reverse: false, keysOnly: true, limit: 1000, continuation: undefined }
    return (await core.scan({ ...readDefaults, ...range })).entries.count
  }
  const putRow = (key: Uint8Array, value: Uint8Array) =>
    core.write({ ops: [{ type: 'put', key, value }], checks: [], idempotencyKey: undefined, timeoutMs: 1000 })
  const pause = (ms = 1000) => sleepIn(cluster, ms)
  return { cluster, core, events, open, catalog, stored, rowsIn, putRow, pause }
}

export type Device = Awaited<ReturnType<typeof device>>

export const onDevice = (title: string, run: (device: Device) => Promise<void>): void =>
  it(title, async () => {
    const made = await device()
    await made.cluster.run(() => run(made))
  })
