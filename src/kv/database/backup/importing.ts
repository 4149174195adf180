/** What one call of `import` works on: its destination, its options, and its platform. */
import type { AbortSignalLike, ImportProgress } from '../../../api/types.ts'
import type { HarmonyError } from '../../../base/errors.ts'
import type { Random } from '../../../platform.ts'
import type { CrossSpace, Data, Preparing, Reserving, Spaces, Witnessing } from '../../ports/ports.ts'
import type { DeclaredCollection } from '../layers/collection-layer.ts'
import type { RequireLevel } from '../writes/require-level.ts'
import type { OpenSpool } from './spool.ts'

export type ImportingDatabase = Data & Spaces & CrossSpace & Witnessing & Reserving

export interface Importing {
  readonly core: Data & Preparing
  /** The encoded name of `core`; empty for the database itself. */
  readonly space: Uint8Array
  readonly database: ImportingDatabase
  /** The database, if the file may have several spaces. */
  readonly whole: ImportingDatabase | undefined
  /**
   * The timeline of the data when `import` was called. If the peer drops them to join a room, the
   * import must neither delete the room's data nor mix the file into them. Undefined if the peer
   * had no data and could not store any yet: the timeline of the first answer then counts.
   */
  readonly lineage: string | undefined
  readonly declared: readonly DeclaredCollection[]
  readonly requireLevel: RequireLevel
  readonly replace: boolean
  readonly signal: AbortSignalLike | undefined
  readonly onProgress: ((progress: ImportProgress) => void) | undefined
  readonly spool: OpenSpool | undefined
  readonly random: Random | undefined
  /** The error for all further calls; undefined while the database is open. */
  readonly ended: () => HarmonyError | undefined
}
