/** What a store asks of the code of rooms. `network.ts` implements it. */
import type { recoverStore } from '../../recovery/lost-majority.ts'

export interface Network {
  /** Makes a store the only member of a new cluster, after the majority was lost for good. */
  readonly recoverStore: typeof recoverStore
}
