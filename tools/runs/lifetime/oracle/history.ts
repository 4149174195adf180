/**
 * What the users of a lifetime run did and saw. Data are *registers*, such as `a.title`, which keep
 * their names and values over all schemas. Times are virtual milliseconds.
 */

import type { Excuse } from './excuses.ts'
import type { JobStart } from './timers.ts'

/** A missing register is absent. */
export type Values = Readonly<Record<string, number | undefined>>

/** A document that users know by its name, whatever its id is. */
export interface Item {
  readonly id: string
  /** Begins with the number of the edit that has inserted it. */
  readonly name: string
  /** The number of its last edit. */
  readonly mark: number
  /** What the schema has computed from the input of that edit. */
  readonly details: string
}

/** The item that an edit means. */
export interface Aim {
  readonly type: 'insert' | 'update' | 'delete'
  readonly name: string
  /** Undefined: the schema generates it. */
  readonly id?: string
}

/** A draft, or a write that was sent at once. */
export interface Edit {
  /** Grows with each edit of the run. */
  readonly number: number
  /** The call, for reports. */
  readonly text: string
  readonly device: string
  readonly page?: Viewer
  /** Signed in on its page. */
  readonly user: string | undefined
  /** The edits of one queue take effect in order. A restored device has a new one. */
  readonly queue: string
  readonly writes: Values
  readonly aim: Aim | undefined
  /** The changes of the app that its page had. */
  readonly release: readonly string[]
  /** It was made outside of the room, and gets there by a merge. */
  readonly isApart: boolean
  readonly madeMs: number
  /** Until then it cannot have taken effect, because its device had no network. */
  exposedMs: number
  keptMs?: number
  /** The first that its user has heard. */
  outcome?: Outcome
  /** The results that pages have got for its draft. */
  results?: readonly unknown[]
  /** Its refusal is a conflict of a merge, which its device lists in the end. */
  isConflict?: boolean
  /** What the events so far have granted it. */
  readonly excuses: Set<Excuse>
}

export const described = ({ number, device, text, outcome }: Edit): string =>
  `edit ${number} of ${device} (${text}; ${outcome?.type ?? 'kept'})`

/** It is committed, or it was kept and its user has not heard that it failed. */
export const isMeant = ({ keptMs, outcome }: Edit): boolean =>
  outcome === undefined ? keptMs !== undefined : outcome.type === 'committed'

/** A change of the app whose steps compute a field of a note from several others. */
export interface Derivation {
  readonly change: string
  /** A field that no user edits is no register. */
  readonly inputs: readonly string[]
}

/** The registers of the inputs that an edit writes. */
export const inputsOf = ({ writes }: Edit, { inputs }: Derivation): string[] =>
  Object.keys(writes).filter(register => inputs.includes(register.split('.')[1]!))

/** Whether an update from before the derivation gives some of its inputs, but not all. */
export function lacksInput(edit: Edit, derivation: Derivation): boolean {
  if (edit.release.includes(derivation.change) || !edit.text.includes('update of')) return false
  const given = inputsOf(edit, derivation).length
  return given > 0 && given < derivation.inputs.length
}

/** Users put only the shared notes, `a` and `b`, which are always stored. */
const changeOfStoredNote = /^draft (update of|of a photo)|^(put|draft upsert of) [ab]$/

/**
 * Whether a draft from before one of these `convertDocument` steps changes a stored document.
 * Inserts, deletions, mutators and the upsert of a new note have to pass them.
 */
export const crossesConversion = ({ release, aim, text }: Edit, conversions: readonly string[]): boolean =>
  (aim?.type === 'update' || changeOfStoredNote.test(text)) && conversions.some(change => !release.includes(change))

export type Outcome = { readonly atMs: number } & (
  | { readonly type: 'committed' | 'withdrawn' }
  | { readonly type: 'refused'; readonly code: string; readonly reason: string; readonly hasArguments: boolean }
  /** The draft was not stored, or the write has timed out. */
  | { readonly type: 'unknown' }
)

/** An open database. */
export interface Viewer {
  readonly name: string
  readonly device: string
  readonly user: string | undefined
  readonly isGuest: boolean
  /**
   * The data on the device that it reads. An eviction, a restore or another user gives new ones. A
   * guest has its own in each page.
   */
  readonly store: string
  readonly queue: string
  readonly release: readonly string[]
  /** The last parts of the names of the registers that its schema lacks. */
  readonly hidden: readonly string[]
  readonly openedMs: number
}

/** Until then, a page need not open or keep up. */
export interface Delay {
  readonly excuse: Excuse
  readonly untilMs: number
}

/** An error that a user or the operator has got, other than the refusal of a draft. */
export interface Failure {
  /** `page`: an opening or an edit. `call`: any other call of a device. */
  readonly of: 'page' | 'export' | 'call' | 'host' | 'restore' | 'backup'
  readonly code: string
  readonly text: string
  readonly edit?: Edit | undefined
}

/** The live results of a page at one moment. */
export interface Screen {
  readonly viewer: Viewer
  readonly atMs: number
  /** A text says why it shows nothing. */
  readonly shown: Values | string
  readonly items: readonly Item[]
  /** Of the error that it shows. */
  readonly code: string | undefined
  /** Why it may show an error, or other data than those of its user. */
  readonly excuse: Excuse | undefined
  readonly delays: readonly Delay[]
  /** Numbers of the drafts that are listed with `wouldBeRefused`. */
  readonly doubted: readonly number[]
  readonly isMerging: boolean
  /** Its device has left the room, and may still show what it has written elsewhere. */
  readonly isAway: boolean
}

/** The answer to a read or a transaction that has looked for data which no user deletes. */
export interface Lookup {
  readonly viewer: Viewer
  readonly call: string
  readonly madeMs: number
  readonly atMs: number
  readonly isFound: boolean
}

/** An export that has succeeded. */
export interface Backup {
  readonly viewer: Viewer
  readonly call: string
  readonly madeMs: number
  readonly atMs: number
  /** The ids of the notes on the screen when it began. */
  readonly shown: readonly string[]
  /** Its documents, as `collection/id`. */
  readonly has: readonly string[]
  /** It has asked for `linearizable`, so it may lack what a merge has yet to add. */
  readonly isOfRoom: boolean
  /** The status named a room before and after it. */
  readonly isInRoom: boolean
  /** Its device may still have data that are not the room's. */
  readonly hasOwnData: boolean
}

/** A page has reported `ok`. The answer is that of a local read for what every copy has. */
export interface Report {
  readonly viewer: Viewer
  readonly atMs: number
  readonly answer: 'found' | 'nothing' | 'no answer'
}

/** Of the diary. */
export interface Entry {
  readonly id: string
  readonly author: 'room' | 'newcomer'
  /** Of its edit, or 0. */
  readonly mark: number
}

export interface DiaryEdit {
  readonly type: 'update' | 'delete'
  readonly seen: Entry
  readonly mark: number
  isKept: boolean
}

/** A new device, and what its user has done during its join. */
export interface Newcomer {
  readonly device: string
  readonly way: 'empty' | 'merge' | 'discard-local'
  /** The ids that both diaries have, and those that only one has. */
  readonly days: readonly string[]
  readonly albums: Readonly<Record<Entry['author'], readonly string[]>>
  /** When its app first asked to join. */
  fromMs: number
  /** From then on, a join may have failed and left the room. */
  givenUpMs?: number
  readonly edits: DiaryEdit[]
  /** The transactions that have counted a ticket, and whether they have found the counter. */
  readonly tickets: { readonly isFound: boolean; readonly atMs: number }[]
  /** The ids of the entries whose direct insert has succeeded. */
  readonly written: string[]
  /** The entries that it lists in the end as conflicts of its merge. */
  readonly conflicts: { readonly entry: Entry; readonly code: string }[]
}

/** What a user has done in one field of the essay. Each word is typed once in a run. */
export interface Typing {
  readonly typed: Set<string>
  readonly deleted: Set<string>
  /** Its drafts, each with all words of its text. */
  readonly saves: { readonly edit: Edit; readonly words: ReadonlySet<string> }[]
}

/** Storage was wiped or put back, so what happened in this time may be gone. */
export interface Loss {
  readonly fromMs: number
  readonly atMs: number
  /** Two histories go on until an app has decided between them. */
  untilMs: number
  /** Only the outbox of this device is concerned. Undefined: the room. */
  readonly device?: string
}

/**
 * A transaction that appends its position in `History.ledger` to a list, or a read of that list.
 */
export interface LedgerCall {
  readonly type: 'append' | 'read'
  readonly device: string
  readonly madeMs: number
  answer?: { readonly list: readonly number[]; readonly atMs: number }
  /** Its error says that it had no effect. */
  isRefused?: boolean
}

/** Of one run of a payment's function. */
export interface Receipt {
  /** The position of its payment in `History.payments`. */
  readonly payment: number
  readonly run: number
  /** The count of all payments, with this one. */
  readonly place: number
}

/** A transaction without a time limit. It has no end if its page was killed first. */
export interface Payment {
  readonly viewer: Viewer
  readonly madeMs: number
  end?:
    | { readonly type: 'paid'; readonly receipt: Receipt; readonly atMs: number }
    | {
        readonly type: 'failed'
        readonly code: string
        readonly maybeCommitted: boolean
        /** The app has closed the database, or left or moved the room. */
        readonly isByApp: boolean
        /** The kinds of the events that had begun by then. */
        readonly events: readonly string[]
      }
}

/** What the payments have written. */
export interface Till {
  readonly count: number
  readonly receipts: readonly Receipt[]
}

/** The result of a call that pays a bill. */
export interface Paid {
  /** All of it, as a text. */
  readonly result: string
  /** Undefined if the function has found an earlier payment, and so has written nothing. */
  readonly trace: string | undefined
}

/** One call of a bill. It has no answer if it has failed, or if its page was killed first. */
export interface Attempt {
  readonly page: string
  readonly madeMs: number
  answer?: Paid & { readonly atMs: number }
  /** Its error says that it had no effect. */
  isRefused?: boolean
}

/** The calls with one idempotency key. */
export interface Bill {
  /** Of its first call. */
  readonly device: string
  readonly user: string | undefined
  /** Its first call was made outside of the room, and gets there by a merge. */
  readonly isApart: boolean
  readonly attempts: Attempt[]
}

/** What the calls of the bills have written. */
export type Traces = readonly { readonly bill: number; readonly trace: string }[]

/** A request for the lock. It has no end if its page was killed first. */
export interface Turn {
  readonly viewer: Viewer
  /** Once the lock was granted. */
  token?: string
  end?: { readonly type: 'done' | 'failed' } | { readonly type: 'lost'; readonly atMs: number }
}

/** What the room has in the end, and what the pages that report `ok` show then. */
export interface End {
  readonly room: Values
  readonly items: readonly Item[]
  /** The names of the items that committed mutators have inserted. */
  readonly stocked: readonly string[]
  readonly screens: readonly Screen[]
  /** How often the job of an order has run, unless that is once. */
  readonly jobRuns: Values
  readonly essay?: string | undefined
  readonly diary?: readonly Entry[] | undefined
  readonly till?: Till | undefined
  readonly traces?: Traces | undefined
  /** For each tick of the clock, the position of its turn in `History.turns`. */
  readonly ticks?: readonly number[] | undefined
}

/** What the holders of guest links have done and seen. */
export interface AudienceRecord {
  /** The drafts of the player, by their numbers. */
  readonly cheers: { readonly madeMs: number }[]
  readonly screens: { readonly guest: 'player' | 'spectator'; readonly list: readonly number[] }[]
  /** When the revocation of the spectator's link has returned. */
  revokedMs: number | undefined
  /** The cheers in the room, after all have settled. */
  end: readonly number[] | undefined
}

export class History {
  /** The kinds of the events that have begun. */
  readonly events = new Set<string>()
  /**
   * When each event began and ended. One that still runs has no finite end. A narrow line counts
   * again whenever it is jammed, but only for its `device`.
   */
  readonly spans: { readonly kind: string; readonly device?: string; readonly fromMs: number; untilMs: number }[] = []
  /** The released changes whose version has `convertDocument`. */
  readonly conversions: string[] = []
  readonly derivations: Derivation[] = []
  readonly failures: Failure[] = []
  /** By the number of an edit, the user in whose name a host first ran it. */
  readonly senders = new Map<number, string>()
  /** The devices that were copied, and their copies. */
  readonly copies = new Set<string>()
  readonly ledger: LedgerCall[] = []
  readonly payments: Payment[] = []
  readonly bills: Bill[] = []
  readonly turns: Turn[] = []
  readonly edits: Edit[] = []
  readonly typings: Typing[] = []
  readonly screens: Screen[] = []
  readonly lookups: Lookup[] = []
  readonly backups: Backup[] = []
  readonly reports: Report[] = []
  newcomer: Newcomer | undefined
  audience: AudienceRecord | undefined
  readonly losses: Loss[] = []
  readonly jobStarts: JobStart[] = []
  /** The ids of the notes that a user has deleted in a room of their own. */
  readonly deletedElsewhere = new Set<string>()
  /** Made after a move, and committed before their device had the new link. */
  readonly inOldRoom = new Set<Edit>()
  /** The peers whose app has chosen `discard-local`. */
  readonly discarding = new Set<string>()
  /** A device has heard that its history was replaced, or its app has asked for that. */
  readonly notices: { readonly device: string; readonly atMs: number }[] = []
  /**
   * Drafts whose commit their page reported after its user's removal, when it gets no more data.
   */
  readonly afterRemoval = new Set<Edit>()
  /** The devices that were told of timers which their merge could not return. */
  readonly lostTimers = new Set<string>()
  /** The devices whose app has opened or joined with `onConflict: 'merge'`. */
  readonly merging = new Set<string>()
  /** While its merge was adding to a full room, a page has listed a pending deletion. */
  readonly heldDeletions: { readonly device: string; readonly atMs: number }[] = []
  /** A call of the storage of this device has failed. */
  readonly storageErrors: { readonly device: string; readonly atMs: number }[] = []
  /** Of peers in a room. They sync that an entry is committed up to a second after they show it. */
  readonly powerFailures: { readonly device: string; readonly atMs: number }[] = []
  end: End | undefined
  /** What was still stuck long after the last fault. */
  readonly stuck: string[] = []
  /** Mistakes of the operator that went unreported, or have cost a commit. */
  readonly silences: string[] = []
  /** Restores from the bucket while the hosts reported nothing unsent. A text is an error. */
  readonly restores: { readonly room: Values; readonly restored: Values | string }[] = []

  /** No merge and no loss has given the room a second history. */
  get isSingle(): boolean {
    return this.merging.size === 0 && this.losses.every(({ device }) => device !== undefined)
  }
}
