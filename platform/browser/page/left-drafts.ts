/**
 * Sends the drafts that were left behind when a database began to sync.
 *
 * With `cluster: { room }` or `{ host }`, a database has another outbox than it had alone. The
 * former one may still have drafts: a tab has crashed, or a tab of `harmonydb/local` has closed at
 * the join (LOCAL4). They cannot move, because a store counts the executed drafts by their outbox.
 * So this page opens the database once more without `cluster`, as a tab of the former build would
 * have it, until those drafts are gone.
 */
import type { Database, OpenOptions } from '../../../src/api/types.ts'
import { atMost } from '../tabs/at-most.ts'
import { hasDrafts, readMain } from '../tabs/list.ts'
import { storeNameOf } from '../worker/storage/inventory.ts'
import { EarlyWorker } from './launch.ts'
import { type OpenCall, openInPage } from './open.ts'

/** A store that is alone commits a draft within milliseconds, unless it cannot run it. */
const waitMsMax = 5000

/** Resolves once none is pending, or after a few seconds. The sending goes on until `call` ends. */
export async function sendLeftDrafts({ options, opening, source, rooms, tell }: OpenCall): Promise<void> {
  const main = await readMain(options.name)
  if (main === undefined || !(await hasDrafts(storeNameOf(options.name, main.slot)))) return
  // The database may have been deleted meanwhile, and must not be created again.
  if (opening.hasEnded) return

  const { cluster, jobs, actions, onEvent, ...alone } = options
  const prepared = { scripts: source.scripts, rooms, early: new EarlyWorker() }
  const db: Database = await openInPage(alone as OpenOptions, undefined, prepared, () => {})
  const close = (): Promise<void> => db.close().catch(() => {})
  opening.onEnd(() => void close())

  const sent = Promise.withResolvers<unknown>()
  const told = new Set<string>()
  db.drafts.subscribe(drafts => {
    if (drafts === undefined) return
    // The app's own `db.drafts` lacks these. So each opening reports them, until they are
    // dismissed.
    const refused = drafts.filter(({ state }) => state === 'refused')
    for (const draft of refused.filter(({ id }) => !told.has(id))) {
      told.add(draft.id)
      tell?.({ type: 'refused', draft })
    }
    if (drafts.length === refused.length) sent.resolve(drafts.length === 0 && close())
  })
  await atMost(waitMsMax, sent.promise)
}
