/**
 * Everything that the panels read and do. Each call takes one argument and returns plain JSON. So
 * the same source runs on an app's page, and in `harmonydb inspect` behind HTTP.
 *
 * It uses the database as the app does: a guest sees and changes what the rules allow.
 */
import type { Database } from '../../../src/api/types.ts'
import { keyToText } from '../../../src/kv/database/text/tagged-json.ts'
import { formatKey, formatValue } from '../format.ts'
import { documentsOf, type WithCollections } from './documents.ts'
import { keysOf } from './keys.ts'
import { liveQueriesOf } from './live-queries.ts'
import { type InSpace, insideOf, listedMax } from './place.ts'

export type Source = ReturnType<typeof sourceOf>
export type Answer<Name extends keyof Source> = Awaited<ReturnType<Source[Name]>>

/** @param withCollections Default: the collections with which `db` was opened. */
export function sourceOf(
  db: Database,
  withCollections: (asked: InSpace) => Promise<WithCollections> = async () => ({ db, unchecked: [] }),
) {
  const drafts = () => (insideOf(db).hasDrafts ? (db.drafts.current ?? []) : undefined)
  return {
    ...documentsOf(withCollections),
    ...keysOf(db),
    ...liveQueriesOf(db),

    overview: async () => ({
      status: db.cluster.status(),
      spaces: db.status().spaces.map(({ name }) => [keyToText(name), formatKey(name)] as const),
    }),

    /** Undefined if the database cannot have any. */
    async drafts() {
      const all = drafts()
      const rows = all?.slice(0, listedMax).map(({ id, mutator, args, state, code, reason, wouldBeRefused }) => {
        const foreseen = wouldBeRefused && `${wouldBeRefused.code} on this device's data: ${wouldBeRefused.reason}`
        return { id, mutator, args: formatValue(args, 220), state, reason: code ? `${code}: ${reason}` : foreseen }
      })
      return all && rows && { rows, total: all.length }
    },

    async changeDraft({ id, change }: { readonly id: string; readonly change: 'withdraw' | 'dismiss' }) {
      await drafts()
        ?.find(draft => draft.id === id)
        ?.[change]()
    },

    async timers() {
      const [timers, isPaused] = await Promise.all([db.timers.list({ limit: listedMax }), db.timers.isPaused()])
      const rows = timers.map(timer => ({ ...timer, args: timer.args === undefined ? '' : formatValue(timer.args) }))
      return { rows, isPaused }
    },

    async changeTimer({ id, change }: { readonly id: string; readonly change: 'retry' | 'delete' }) {
      await (change === 'retry' ? db.timers.retry(id) : db.timers.delete(id))
    },

    pauseTimers: async ({ isPaused }: { readonly isPaused: boolean }) =>
      isPaused ? db.timers.pause() : db.timers.resume(),

    /** Undefined until the first list has come. Reading it does not put this tab on the list. */
    async presence() {
      const { current, error } = db.presence.live<unknown>()
      if (error !== undefined) throw error
      const rows = current?.slice(0, listedMax).map(({ id, who, state }) => ({
        id,
        isOwn: id === db.presence.id,
        who: Object.keys(who.claims).length === 0 ? who.id : `${who.id} ${formatValue(who.claims)}`,
        state: formatValue(state, 400),
      }))
      return current && rows && { rows, total: current.length }
    },

    async room() {
      const { storage, adopted } = db.status()
      return { status: db.cluster.status(), members: db.cluster.members(), storage, adopted }
    },

    diagnose: async () => db.cluster.diagnose(),
    transferLeadership: async ({ to }: { readonly to: string }) => db.cluster.transferLeadership(to),
  }
}
