/** The seeds of the lifetime simulation that the tests run. */
import { seedsOf } from '../seeds.ts'

/** Seeds with a meeting that few others have. */
const rare = [
  249, // The copy is replaced, and gets a commit, while drafts are previewed.
  302, // A device makes drafts while it waits for the data of the room into which it merges.
  329, // The room gives an index the number of a collection that only drafts have created.
  382, // A page is frozen during the preview of a draft.
  753, // A page opens during a merge, and its host has an older schema.
  861, // A merging device restarts, and is elected before it has added its data.
  960, // A restored voter is admitted anew, and then loses its leader.
  1022, // A newer tab sends the draft of an older one, which has just stored its base.
  1066, // An outdated page merges its notes.
  1154, // A read of the outbox fails while drafts wait.
  1181, // A draft reaches the host of a cell that is updated last.
  1277, // A host dies after it has answered a draft, and before the copy has the commit.
  1298, // A member merges the effect of another member's draft, whose answer was lost with its commit.
  1750, // A page closes at that moment.
  1564, // A member merges a timer into a room that was rolled back since the fork.
  1719, // The disk is full while a member claims its copy.
]

export const lifetimeSeeds: readonly number[] = [...(process.env.SEED === undefined ? rare : []), ...seedsOf(40, 2000)]
