/** A database with drafts that wait until the test lets them be sent. */
import { onTestFinished } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import type { CollectionDefinitions, Live, Mutators } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

/** Each call of `start` is another run of the app, on the same data and outbox. */
export async function offlineDevice<const C extends CollectionDefinitions, M>(
  definitions: C,
  mutators: Mutators<M, C>,
) {
  const shared: Core = await openLoneCore()
  onTestFinished(() => shared.close())
  const core = new Proxy(shared, {
    get(target, name: keyof Core) {
      const value = name === 'close' ? async () => {} : target[name]
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  const directory = createMemoryDirectory()
  return async function start(wrap = (outbox: Outbox) => outbox, release = definitions) {
    const db = createDatabase<C, M>(core, undefined, {
      collections: collectionLayer(release),
      live: createLivePage,
    })
    const outbox = await openFileOutbox(directory, nodeRandom)
    const { promise: online, resolve: connect } = withResolver()
    const exclusively = outbox.exclusively.bind(outbox)
    outbox.exclusively = work => online.then(() => exclusively(work))
    await openDrafts(db, { core, outbox: wrap(outbox), mutators, random: nodeRandom })
    onTestFinished(() => db.close())
    return { db, connect, outbox, core }
  }
}

function withResolver(): { readonly promise: Promise<void>; readonly resolve: () => void } {
  let resolve = (): void => {}
  const promise = new Promise<void>(done => {
    resolve = done
  })
  return { promise, resolve }
}

/** Resolves with the first value of the result that passes the test. */
export function shownBy<T>(live: Live<T>, passes: (value: T) => boolean): Promise<T> {
  return new Promise(resolve => {
    const stop = live.subscribe(value => {
      if (value === undefined || !passes(value)) return
      resolve(value)
      queueMicrotask(() => stop())
    })
  })
}
