/**
 * A shared tab whose holder is killed during about every third read, write or start of a watch. A
 * holder stays while the tab has a snapshot open, because that would fail by design.
 */
import { simulate } from '../../../platform/simulation/entry.ts'
import { importSource } from '../../../platform/simulation/import-source.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { SimulatedBrowser } from '../../../tools/runs/workloads/tabs/browser.ts'
import { type App, tasksApp } from './app.ts'
import type { Way } from './ways.ts'

export async function underChangingHolders(historyBytes: number, { collections, mutators } = tasksApp): Promise<Way> {
  const cluster = simulate('changing holders')
  const { world } = cluster
  const random = world.random('kills')
  const browser = new SimulatedBrowser(cluster, 'browser', { historyBytes })
  const [tab, other] = [browser.open(), browser.open()]
  const [own, theirs] = await cluster.run(Promise.all([tab.opened, other.opened]))
  let calls = 0
  let snapshots = 0

  async function interrupted<T>(call: T | Promise<T>): Promise<T> {
    let isPending = true
    if (calls++ % 3 === 0)
      world.after(3 * random.unit(), 'a kill', () => isPending && snapshots === 0 && browser.crashWorker('lost'))
    try {
      return await call
    } finally {
      isPending = false
    }
  }

  const core: Core = {
    ...own,
    write: request => interrupted(own.write(request)),
    watch: request => interrupted(own.watch(request)),
    getMany: (keys, options) =>
      options.snapshot === undefined ? interrupted(own.getMany(keys, options)) : own.getMany(keys, options),
  }
  const appOn = (below: Core): App =>
    createDatabase(below, undefined, {
      collections: collectionLayer(collections, undefined),
      live: createLivePage,
      importSource,
    })
  const db = appOn(core)
  const takeSnapshot = db.snapshot.bind(db)
  db.snapshot = async options => {
    snapshots++
    const snapshot = await takeSnapshot(options)
    const release = snapshot.close.bind(snapshot)
    return Object.assign(snapshot, { close: () => release().finally(() => snapshots--) })
  }
  await cluster.run(async () => {
    const { directory, platform } = tab.process
    const outbox = await openFileOutbox(directory, platform.random)
    await openDrafts(db, { core, outbox, mutators, random: platform.random })
  })
  return {
    name: 'client whose holder changes',
    db,
    elsewhere: appOn(theirs),
    run: work => cluster.run(work),
    pause: ms => new Promise(resolve => world.after(ms, 'pause', resolve)),
    async restart() {
      browser.crashWorker('lost')
      return db
    },
    async close() {
      for (const one of [tab, other]) browser.kill(one)
    },
  }
}
