/**
 * All that the oracle lets pass: errors, refusals, losses and wrong screens. An existing event
 * gains no excuse. `docs/internals/simulation.md#the-lifetime-of-an-app` says how the table is
 * enforced.
 *
 * Apart from the two rows for locks, only these excuses were granted to existing events:
 *
 * - A witness fills up amid a committed import. The mend needs a new level.
 * - A merge into a `full room` gives way to a draft that frees space, even if that draft is refused
 *   later. Otherwise no draft could free space (`full-room.ts`).
 *
 * An event that puts storage back records a *loss*. The edits since the copy may be gone from the
 * room, but a page may drop them only after its device was told. The only refusal that a loss
 * excuses by itself is COMMIT_UNKNOWN.
 *
 * In these places the oracle is more lenient than the manual:
 *
 * - After `recover` or a wiped witness, no earlier commit has to survive. Once peers report a fork,
 *   no later edit has to, because either side may yield. A move with `force` counts as both.
 * - During `import-interrupted`, the screens of all peers may lag, also with a quorum.
 * - From its `leave` until it has merged back, a device only has to show that it has data.
 * - The error of a call is judged by its code and the events of the run, and not by its time.
 * - In a run with a wrong clock, no job has to run, whichever clock has scheduled it.
 * - The typists' text is judged only in the room, in the end. A word may stand there twice, or
 *   although a user has deleted it.
 * - A lost lock is excused by an event of the last ten seconds, whichever device that has hit.
 * - If a member merges back another user's call that its host has lost, a repetition may take
 *   effect again, because a replica has only the idempotency keys of its own user.
 * - `error` events are reports, and need no excuse.
 *
 * A run counts an excuse only if the oracle finds a new violation without it. If
 * `HARMONYDB_TEST_COUNTS` names a file, `lifetime.test.ts` appends each seed's counts as JSON.
 */

export interface Terms {
  /** The errors that it excuses. */
  readonly codes: readonly string[]
  /** It holds only in a run with one of these. Empty: ordinary use can lead to it. */
  readonly events: readonly string[]
  /** From `docs/start/promises.md`, without link marks. */
  readonly sentence: string
  /** From the same page, if it says in another place what the excuse means for a merge. */
  readonly sentenceOnMerges?: string
}

export const excuses = {
  'failed call': {
    codes: ['TIMEOUT', 'NO_QUORUM', 'COMMIT_UNKNOWN', 'CLOSED', 'CONFLICT'],
    events: [],
    sentence: 'A call fails if it gets no answer in time, loses a race, or its database closes.',
  },
  'conflicting edit': {
    codes: ['ABSENT', 'EXISTS', 'REFUSED'],
    events: [],
    sentence: 'A write is refused if its document is gone, its id is taken, or its mutator throws.',
  },
  'doubted draft': {
    codes: [],
    events: [],
    sentence: 'A draft that would be refused is not shown.',
  },
  'reused id': {
    codes: [],
    events: [],
    sentence: 'An edit may reach another document with that id, once the first was deleted, lost or refused.',
  },
  'unkept draft': {
    codes: ['ABSENT'],
    events: [],
    sentence: 'A draft may be refused if its page ends before `kept` resolves, and so may later ones for its document.',
  },
  'lost commits': {
    codes: [],
    events: [
      'device-restored',
      'recover',
      'witness-put-back',
      'witness-wiped',
      'directory-put-back',
      'room-replaced',
      'room-imported',
      'import-interrupted',
      'large-import',
      'move-forced',
    ],
    sentence:
      'A restore, an import with `replace`, `recover`, a move to a new room with `force` or a lost witness can undo the commits that the remaining copy lacks.',
  },
  'lost drafts': {
    codes: [],
    events: ['eviction', 'device-restored'],
    sentence: 'A device that is wiped or restored loses the drafts that it has not sent.',
  },
  fork: {
    codes: ['ROOM_CONFLICT'],
    events: [
      'device-restored',
      'recover',
      'witness-put-back',
      'witness-wiped',
      'directory-put-back',
      'room-replaced',
      'move-forced',
    ],
    sentence:
      'A device notices on connecting that an old copy was put back, and keeps its data until the app decides which side to keep.',
  },
  'restored draft': {
    codes: ['COMMIT_UNKNOWN'],
    events: ['device-restored'],
    sentence:
      'On a restored device, drafts from its backup may get `COMMIT_UNKNOWN`, and in rare cases so may new ones.',
  },
  'merged draft': {
    codes: ['COMMIT_UNKNOWN'],
    events: ['directory-put-back', 'room-replaced'],
    sentence:
      'If you put back an older host and a member merges, a draft that was sent but not answered may get `COMMIT_UNKNOWN`.',
  },
  'backdated draft': {
    codes: ['COMMIT_UNKNOWN'],
    events: ['device-restored'],
    sentence:
      'On a restored device, drafts from its backup may get `COMMIT_UNKNOWN`, and in rare cases so may new ones.',
  },
  'copied device': {
    codes: ['COMMIT_UNKNOWN', 'LOCKED'],
    events: ['device-copied'],
    sentence:
      'On a copied device and its original, drafts may get `COMMIT_UNKNOWN`, and calls may briefly fail with `LOCKED`.',
  },
  'forgotten answer': {
    codes: ['COMMIT_UNKNOWN'],
    events: ['weeks-pass'],
    sentence: 'After 30 days away from its host, a draft that was sent but not answered may get `COMMIT_UNKNOWN`.',
  },
  'partial merge': {
    codes: [],
    events: [
      'device-restored',
      'recover',
      'witness-put-back',
      'witness-wiped',
      'directory-put-back',
      'room-replaced',
      'new-device',
      'sign-out',
      'new-link',
      'move-interrupted',
      'move-forced',
      'leave-and-share',
      'join-interrupted',
    ],
    sentence: 'A merge adds documents one by one, and reports the documents and timers that it cannot add.',
  },
  'edit beats deletion': {
    codes: [],
    events: [
      'device-restored',
      'recover',
      'witness-put-back',
      'witness-wiped',
      'directory-put-back',
      'room-replaced',
      'move-forced',
    ],
    sentence: 'In a merge after a fork, an edit on one side beats a deletion on the other',
  },
  'wait for a merge': {
    codes: [],
    events: ['directory-put-back', 'room-replaced', 'new-device', 'sign-out'],
    sentence: '`openDatabase` waits for a merge into a hosted room while that makes progress.',
  },
  'discarded data': {
    codes: [],
    events: ['device-restored', 'recover', 'witness-put-back', 'witness-wiped', 'move-forced', 'newcomer'],
    sentence: "`onConflict: 'discard-local'` deletes the device's data.",
  },
  'outdated page': {
    codes: ['VERSION_MISMATCH'],
    events: ['release'],
    sentence:
      'A page that still runs your old code cannot read a collection that newer code has migrated, even offline.',
  },
  'older schema': {
    codes: ['VALIDATION', 'FORBIDDEN'],
    events: ['release', 'release-rolled-back'],
    sentence:
      'A host or tab with an older schema refuses what that schema lacks, and may not show the drafts of newer code.',
  },
  'migrated update': {
    codes: ['VALIDATION'],
    events: ['release'],
    sentence:
      'A waiting `update` or `put` may be refused if a migration derives another field from it, or converts a field whose value the draft could not record.',
  },
  'refused token': {
    codes: ['UNAUTHORIZED'],
    events: ['token-expires', 'token-null', 'token-throws'],
    sentence: 'If the host refuses the token, `openDatabase` fails with `UNAUTHORIZED`, even on a device with a copy.',
  },
  'removed user': {
    codes: ['FORBIDDEN'],
    events: ['removal'],
    sentence:
      'A user whom you remove from a room gets `FORBIDDEN`, even for a draft that may have committed, and may not see their last commits.',
  },
  'guest without data': {
    codes: ['TIMEOUT', 'UNAUTHORIZED'],
    events: ['room-imported', 'token-expires'],
    sentence: "A guest's live queries may fail during an import, and when its token expires.",
  },
  'full room': {
    codes: ['QUOTA'],
    events: ['room-limit', 'witness-room-full', 'witness-full'],
    sentence: 'A room that has reached its size limit refuses writes with `QUOTA`.',
    sentenceOnMerges:
      'If one of those frees space, the merge stops waiting, even if that draft is refused later. It adds what fits, and the rest become conflicts with the code `QUOTA`, which keep their values.',
  },
  'failing storage': {
    codes: ['QUOTA', 'STORAGE_LOST'],
    events: ['full-quota', 'storage-error', 'host-disk-full'],
    sentence: 'While storage is full or fails, calls may fail and screens may lag.',
  },
  'frozen page': {
    codes: [],
    events: ['freeze'],
    sentence: 'A page that the browser had frozen needs a moment to catch up.',
  },
  'power failure': {
    codes: [],
    events: ['power-failure'],
    sentence:
      'After a power failure, a peer of a room may hide the commits of its last second until it finds a leader.',
  },
  'wrong clock': {
    codes: [],
    events: ['wrong-clock', 'host-clock-jump'],
    sentence: 'A job that was scheduled by a clock that is ahead runs late.',
  },
  'first download': {
    codes: [],
    events: [],
    sentence: "Drafts that you make during a peer's first download appear only when it ends.",
  },
  'import without quorum': {
    codes: [],
    events: ['import-interrupted', 'large-import'],
    sentence:
      'While a large import exchanges the rows, calls wait, and may fail with `TIMEOUT`. A peer that goes offline just then can read nothing until it is back.',
  },
  'import on a full witness': {
    codes: [],
    events: ['large-import'],
    sentence: 'If a witness fills up during that exchange, no device can read until the witness has space again.',
  },
  'expired export': {
    codes: ['SNAPSHOT_TOO_OLD'],
    events: [],
    sentence: 'An export fails if its snapshot expires, as when a join or a merge replaces the data.',
  },
  'fenced backup': {
    codes: ['LOCKED'],
    events: ['directory-put-back', 'second-host'],
    sentence:
      "A host's backup stops when a second host or an old directory uses its bucket, until you decide which is right.",
  },
  'refused restore': {
    codes: ['ABSENT', 'VALIDATION', 'EXISTS'],
    events: ['room-replaced', 'restore-left-over'],
    sentence:
      'A restore to a moment is refused if the backup lacks that moment, its clock was wrong, or a repetition would undo newer commits.',
  },
  'lost lock': {
    codes: ['ABORTED'],
    events: [
      // The holder is frozen or cut off. A release can come with an outage.
      'freeze',
      'offline',
      'slow-line',
      'narrow-line',
      'silent-line',
      'tunnels',
      'short-spells',
      'release',
      // Its storage fails, or its user may no longer write.
      'full-quota',
      'storage-error',
      'sign-out',
      'other-user',
      'removal',
      // The room's voter or server is away, or cannot store anything.
      'close',
      'kill',
      'power-failure',
      'host-restart',
      'host-kill',
      'host-disk-full',
      'witness-kill',
      'never-together',
      // The data are replaced.
      'device-restored',
      'recover',
      'import-interrupted',
      'large-import',
      'directory-put-back',
      'room-replaced',
      'room-imported',
      'witness-put-back',
      'witness-wiped',
      'new-link',
      'move-interrupted',
      'move-forced',
      'leave-and-share',
    ],
    sentence:
      'A holder loses its lock if it cannot confirm it for some seconds, if its storage fails, or if its data are replaced.',
  },
  'token of a merge': {
    codes: [],
    events: [
      'device-restored',
      'recover',
      'witness-put-back',
      'witness-wiped',
      'directory-put-back',
      'room-replaced',
      'new-device',
      'move-forced',
      'leave-and-share',
    ],
    sentence: 'The tokens that a lock has given out before a merge do not compare with those of the room.',
  },
  'seat of a merge': {
    codes: [],
    events: ['late-device', 'failed-join', 'recovery', 'two-recoveries', 'witness-restored'],
    sentence: "A device that joins with `onConflict: 'merge'` commits alone until it has found its room.",
  },
  'seat of a second room': {
    codes: [],
    events: ['late-device'],
    sentence: 'A new device that passes `bootstrap: true` while no member is online creates the room again.',
  },
  'seat of a recovery': {
    codes: [],
    events: ['recovery', 'two-recoveries', 'witness-restored'],
    sentence: 'A device that has not met the recovered side may go on committing, and that side lacks its commits.',
  },
  'seat of a restore': {
    codes: [],
    events: ['witness-restored'],
    sentence: 'A restored witness cannot know of commits that only absent devices have.',
  },
} as const satisfies Record<string, Terms>

export type Excuse = keyof typeof excuses
export const excuseNames = Object.keys(excuses) as readonly Excuse[]
