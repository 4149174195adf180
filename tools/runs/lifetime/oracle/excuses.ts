/**
 * All that the oracle lets pass: errors, refusals, losses and wrong screens. An existing event
 * gains no excuse. `docs/internals/lifetime.md` says how the table is enforced.
 */

export interface Terms {
  /** The errors that it excuses. */
  readonly codes: readonly string[]
  /** It holds only in a run with one of these. Empty: ordinary use can lead to it. */
  readonly events: readonly string[]
  /** From `docs/concepts/promises.md`, without the marks of links. */
  readonly sentence: string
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
    sentence: 'An edit by a chosen id may reach another document, once the first was deleted, lost or refused.',
  },
  'unkept draft': {
    codes: ['ABSENT', 'VALIDATION'],
    events: [],
    sentence: 'A draft may be refused if its page ends before it is kept, and so may later ones for its document.',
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
      'A restore, a replacing import, `recover`, a move with `force` or a lost witness can undo the commits that the remaining copy lacks.',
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
    sentence: 'A device notices on connecting that an old copy was put back, and keeps its data until the app decides.',
  },
  'restored draft': {
    codes: ['COMMIT_UNKNOWN'],
    events: ['device-restored'],
    sentence:
      'A draft that was in the backup of a restored device may be refused with `COMMIT_UNKNOWN`. So may a new draft that changes a document which such a draft is waiting to create.',
  },
  'merged draft': {
    codes: ['COMMIT_UNKNOWN'],
    events: ['directory-put-back', 'room-replaced'],
    sentence:
      'The same holds for an unanswered draft whose commit the host has lost, if a member has merged its result.',
  },
  'backdated draft': {
    codes: ['COMMIT_UNKNOWN'],
    events: ['device-restored'],
    sentence:
      'If the clock of a restored device has moved back, the drafts that it makes before it reaches its room may be refused with `COMMIT_UNKNOWN` in two cases.',
  },
  'copied device': {
    codes: ['COMMIT_UNKNOWN', 'LOCKED'],
    events: ['device-copied'],
    sentence:
      'If one misses the answer to a draft while the other commits, it may get `COMMIT_UNKNOWN`. A call may fail with `LOCKED` while one of them takes a new id.',
  },
  'forgotten answer': {
    codes: ['COMMIT_UNKNOWN'],
    events: ['weeks-pass'],
    sentence:
      'A host forgets its answers after 30 days, so a draft that has missed its answer may then get `COMMIT_UNKNOWN`.',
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
    sentence: 'In a merge after a fork, an edit on one side beats a deletion on the other.',
  },
  'wait for a merge': {
    codes: [],
    events: ['directory-put-back', 'room-replaced', 'new-device', 'sign-out'],
    sentence: '`openDatabase` waits for a merge into a hosted room while that makes progress.',
  },
  'discarded data': {
    codes: [],
    events: ['device-restored', 'recover', 'witness-put-back', 'witness-wiped', 'move-forced'],
    sentence: "`onConflict: 'discard-local'` deletes data, because the app has asked for that.",
  },
  'outdated page': {
    codes: ['VERSION_MISMATCH'],
    events: ['release'],
    sentence: 'An outdated page cannot read a collection that newer code has migrated, also offline.',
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
    sentence: 'A waiting `update` or `put` may be refused if a migration derives another field from it.',
  },
  'wait for a token': {
    codes: [],
    events: [],
    sentence: 'While its host answers, a member waits up to ten seconds for its token, which may name another user.',
  },
  'refused token': {
    codes: ['UNAUTHORIZED'],
    events: ['token-expires', 'token-null', 'token-throws'],
    sentence:
      'If the host answers and refuses the token, `openDatabase` fails with `UNAUTHORIZED`, even on a device with a copy.',
  },
  'copy of the last user': {
    codes: ['UNAUTHORIZED'],
    events: ['other-user'],
    sentence:
      "Without a token by then, the last user's copy opens, and its new drafts are refused if the token is another user's.",
  },
  'drafts of the last user': {
    codes: [],
    events: ['other-user'],
    sentence:
      "They count as the last user's drafts if the page ends before that refusal is stored, or if a backup from before it is restored.",
  },
  'removed user': {
    codes: ['FORBIDDEN'],
    events: ['removal'],
    sentence:
      'A removed user gets `FORBIDDEN`, even for a draft whose answer was lost, and may not see their last commits.',
  },
  'guest without data': {
    codes: ['TIMEOUT', 'UNAUTHORIZED'],
    events: ['room-imported', 'token-expires'],
    sentence: "A guest's live queries may fail during an import, and when its token expires.",
  },
  'full room': {
    codes: ['QUOTA'],
    events: ['room-limit', 'witness-room-full', 'witness-full'],
    sentence: 'A full room refuses writes with `QUOTA`.',
  },
  'failing storage': {
    codes: ['QUOTA', 'STORAGE_LOST'],
    events: ['full-quota', 'storage-error', 'host-disk-full'],
    sentence: 'While storage is full or fails, calls may fail and screens may lag.',
  },
  'frozen page': {
    codes: [],
    events: ['freeze'],
    sentence: 'A page that was frozen needs a moment to catch up.',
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
    sentence:
      'a new peer has found its leader, and is downloading the room for the first time: its drafts appear when that ends',
  },
  'import without quorum': {
    codes: [],
    events: ['import-interrupted', 'large-import'],
    sentence:
      'While a large import exchanges the rows, calls wait, and may fail with `TIMEOUT`. A peer that goes offline just then can read nothing until it is back.',
  },
  'fenced backup': {
    codes: ['LOCKED'],
    events: ['directory-put-back', 'second-host'],
    sentence: 'A backup stops when a second host or an old directory uses its bucket, until the operator decides.',
  },
  'refused restore': {
    codes: ['ABSENT', 'VALIDATION', 'EXISTS'],
    events: ['room-replaced', 'restore-left-over'],
    sentence:
      'A restore to a moment is refused if the backup lacks that moment, its clock was wrong, or a repetition would undo newer commits.',
  },
} as const satisfies Record<string, Terms>

export type Excuse = keyof typeof excuses
export const excuseNames = Object.keys(excuses) as readonly Excuse[]
