/**
 * Keeps a tab of `harmonydb/local` out of rooms while a tab of the main entry is its holder
 * (LOCAL4). The tab has no code for them: its drafts, for one, would not follow a merge.
 *
 * The holder may be of release 0.11, which knows no local tabs. So the tab looks for itself, in
 * what every holder tells its clients.
 */
import { readDefaults, timeoutMsDefault } from '../options/options.ts'
import type { StatusSnapshot } from '../ports/ports.ts'
import { replicaRow } from '../rows/backup-rows.ts'
import { onlyOf } from '../rows/own-row.ts'
import type { Connection } from './client.ts'
import type { KnownRoom } from './protocol.ts'

/** Whether the database has been in a room, or a join has begun. */
export const showsRoom = ({ cluster, holding }: StatusSnapshot, known: KnownRoom | undefined): boolean =>
  known !== undefined || cluster.room !== undefined || holding !== 'own'

/**
 * Calls back once the store has the copy of a hosted room. No status shows that, only a row.
 * Resolves after the first look. An error ends the search: the tab's own calls report it.
 */
export async function watchForCopy(connection: Connection, onFound: () => void): Promise<void> {
  const look = async (): Promise<void> => {
    const row = await connection.ask(undefined, 'getMany', [replicaRow], { ...readDefaults, consistency: 'local' })
    if (onlyOf(row) !== undefined) onFound()
  }
  const follow = async (watch: string): Promise<never> => {
    for (;;) await connection.ask(undefined, 'watched', watch).then(look)
  }
  const ranges = [{ from: replicaRow, to: Uint8Array.of(...replicaRow, 0) }]
  try {
    const { watch } = await connection.ask(undefined, 'watch', {
      ranges,
      since: undefined,
      timeoutMs: timeoutMsDefault,
    })
    await look()
    follow(watch).catch(() => {})
  } catch {}
}
