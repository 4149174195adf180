/** The ways into a database, and what each of them does not offer. */
import type { ErrorCode } from '../../../src/base/errors.ts'
import { sleep } from '../../support/waiting.ts'
import type { Ability } from './abilities.ts'
import type { App } from './app.ts'

/** The code with which each missing ability is refused. */
export type Lacks = { readonly [A in Ability]?: ErrorCode }

const guest: Lacks = {
  locks: 'FORBIDDEN',
  // The rules allow one name.
  'room locks of any name': 'FORBIDDEN',
  spaces: 'FORBIDDEN',
  'list of spaces': 'FORBIDDEN',
  'transactions across spaces': 'FORBIDDEN',
  'watches across spaces': 'FORBIDDEN',
  'prepared transactions': 'FORBIDDEN',
  'past states': 'FORBIDDEN',
  'history of a key': 'FORBIDDEN',
  export: 'FORBIDDEN',
  import: 'FORBIDDEN',
  compaction: 'FORBIDDEN',
  scheduling: 'FORBIDDEN',
  timers: 'FORBIDDEN',
  'blocking guests': 'FORBIDDEN',
  'conflicts of a merge': 'FORBIDDEN',
  sharing: 'FORBIDDEN',
  'joining by link': 'FORBIDDEN',
  diagnosis: 'FORBIDDEN',
  'leaving the room': 'FORBIDDEN',
}

/** A member has all data, so it can export them. It can also bring its own along. */
const { export: _, 'conflicts of a merge': __, ...member } = guest

/** No host answers for it. */
const peer: Lacks = { calls: 'VALIDATION' }

/** `harmonydb/local` has no code of rooms (LOCAL3). */
const store: Lacks = {
  ...peer,
  'blocking guests': 'VALIDATION',
  'list of guests': 'VALIDATION',
  diagnosis: 'VALIDATION',
  'conflicts of a merge': 'VALIDATION',
  sharing: 'VALIDATION',
  'joining by link': 'VALIDATION',
  'leaving the room': 'VALIDATION',
}

export const ways = {
  Node: peer,
  worker: peer,
  page: peer,
  'another tab': peer,
  store,
  follower: peer,
  'device with a witness': peer,
  'client whose holder changes': peer,
  'control channel': { ...peer, drafts: 'VALIDATION', 'list of guests': 'VALIDATION', 'joining by link': 'VALIDATION' },
  'hosted room': {
    ...peer,
    drafts: 'VALIDATION',
    spaces: 'VALIDATION',
    'transactions across spaces': 'VALIDATION',
    'watches across spaces': 'VALIDATION',
    'past states': 'VALIDATION',
    'history of a key': 'VALIDATION',
    sharing: 'VALIDATION',
    'joining by link': 'VALIDATION',
    'leaving the room': 'VALIDATION',
  },
  guest,
  'guest of a host': guest,
  'guest by link': guest,
  'guest of host.use': guest,
  // It has no replica.
  'member of a test host': guest,
  'member with a login': member,
  'member in a second tab': member,
  'guest with narrow rights': { ...guest, 'all keys': 'FORBIDDEN', 'all documents': 'FORBIDDEN' },
} as const satisfies Record<string, Lacks>

export type WayName = keyof typeof ways

/** An empty database, reached over one way. */
export interface Way {
  readonly name: WayName
  readonly db: App
  /** The same data over another way, where there is one: the leader, the host or `serve`. */
  readonly elsewhere: App
  /** A simulation advances its time until the work is done. */
  run(work: () => Promise<void>): Promise<void>
  pause(ms: number): Promise<void>
  /** Keeps drafts from being committed until the work is done, where a way can do that. */
  holdingDrafts?(work: () => Promise<void>): Promise<void>
  /** Restarts the processes that store the data. Resolves with the handle that replaces `db`. */
  restart?(db: App): Promise<App>
  /** Opens another handle, as this user of the host. */
  signIn?(user: string): Promise<App>
  /** Opens a database that is alone until it merges its data into the room. */
  newcomer?(): Promise<{ readonly db: App; merge(): Promise<void> }>
  close(): Promise<void>
}

export interface WayRule {
  readonly title: string
  readonly needs?: Ability
  /** The one way that it is about. */
  readonly only?: WayName
  readonly run: (way: Way) => Promise<void> | Promise<Sequel | undefined>
}

/** The rest of a rule, which needs a new, empty database on the same way. */
export type Sequel = (way: Way) => Promise<void>

export const lacksOf = ({ name }: Way): Lacks => ways[name]

export const inRealTime: Pick<Way, 'run' | 'pause'> = {
  run: work => work(),
  pause: sleep,
}

/** Waits until `assert` holds. Throws its last failure if it never does. */
export async function eventually(way: Way, assert: () => void): Promise<void> {
  for (let tries = 0; tries < 2000; tries++) {
    try {
      return assert()
    } catch {
      await way.pause(Math.min(tries, 10))
    }
  }
  assert()
}
