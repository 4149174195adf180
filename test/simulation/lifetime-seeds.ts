/** The seeds of the lifetime simulation that the tests run. */
import { defaultKinds, drawLifetimePlan, type EventKind, type LifetimePlan } from '../../tools/runs/lifetime/plan.ts'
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
  1564, // A member merges a timer into a room that was rolled back since the fork.
  1719, // The disk is full while a member claims its copy.
  1750, // A page closes after the answer to a draft, and before the copy has the commit.
]

const rareWithLogins = [
  397, // A rollback replaces the replica while a live result reads it.
  544, // Two peers exchange photos over narrow lines.
  925, // A newer tab previews an older tab's draft, which is committed meanwhile.
  1495, // A merge is the first commit after a directory was put back.
  1738, // A full disk keeps the commit of a draft from the replica.
]

const rareWithAll = [
  1264, // A rollback replaces the replica between the first read of a page and its watch.
  1757, // A restored device makes drafts below a watermark that a fast clock has left.
]

const rareWithWitness = [
  14, // A peer finds its room while `open` waits for its data to come back.
  43, // A new leader appends the entries again whose loss another device has reported.
  407, // A newcomer asks for a witness while it still looks for its room.
  451, // A device restarts while it follows a recovery.
  1232, // A live document has the same version in a dropped fork and in the room.
  1697, // A recovery meets the log of another one, which never got the vote.
  2055, // A device that was admitted, but never completed its join, must follow a recovery.
  2646, // The disk is full when a merge in the background finds its room.
  3037, // The witness is put back during its removal, and the only voter finds that it has forked.
  3272, // A device sleeps through a recovery and the removal of the witness.
  3502, // A device has a commit that the witness lacks, and hears the witness's next leader.
  3864, // Live results are kept while a fork is dropped.
]

const ofLogins: readonly EventKind[] = ['narrow-line', 'token-slow', 'token-hangs', 'token-throws', 'token-null']
const ofOperators: readonly EventKind[] = [
  'version-rolled-back',
  'host-disk-full',
  'key-change',
  'second-host',
  'host-clock-jump',
  'bucket-unsorted',
  'bucket-moved',
  'restore-rehearsed',
]

const withPaste: readonly EventKind[] = ['paste', 'release', 'kill', 'line-cut', 'host-kill']

/** With more kinds of events, these seeds would draw other plans. */
function pinned(seeds: readonly number[], without: readonly EventKind[]) {
  const events = defaultKinds.filter(kind => !without.includes(kind))
  return (process.env.SEED === undefined ? seeds : []).map(seed => ({
    plan: drawLifetimePlan(seed, { events }),
    flags: `--seed ${seed} --events ${events}`,
  }))
}

/** `flags` repeat the plan with `harmonydb simulate`. */
export const lifetimePlans: readonly { readonly plan: LifetimePlan; readonly flags: string }[] = [
  ...pinned(rare, [...ofLogins, ...ofOperators]),
  ...pinned(rareWithLogins, ofOperators),
  ...pinned(rareWithAll, []),
  ...seedsOf(40, 2000).map(seed => ({ plan: drawLifetimePlan(seed), flags: `--seed ${seed}` })),
  ...seedsOf(6, 300).map(seed => ({
    plan: drawLifetimePlan(seed, { events: withPaste }),
    flags: `--seed ${seed} --events ${withPaste}`,
  })),
  ...[...(process.env.SEED === undefined ? rareWithWitness : []), ...seedsOf(10, 1000)].map(seed => ({
    plan: drawLifetimePlan(seed, { setup: 'witness' }),
    flags: `--seed ${seed} --setup witness`,
  })),
]
