/**
 * Describes this tab's situation in words, and what works in it. A pure function of what the page
 * knows, so that the banner, the pill and the list of what works always agree.
 */
import type { ClusterStatus } from '../../src/api/types.ts'

/** The page's own state, in addition to what the database reports. */
export type Phase = 'opening' | 'joining' | 'member' | 'leaving' | 'conflict' | 'failed' | 'dead'
export type Tone = 'calm' | 'good' | 'warn' | 'bad'
/** `no-or-wait`: calls wait if an adoption is due, and the status does not tell whether one is. */
export type Works = 'yes' | 'wait' | 'no-or-wait' | 'no'

export interface Situation {
  /** Stable, for tests and styles. */
  readonly name: Phase | ClusterStatus['health'] | 'cut'
  readonly label: string
  readonly tone: Tone
  /** The banner's title; undefined hides the banner. */
  readonly title: string | undefined
  readonly text: string
  readonly local: Works
  readonly linearizable: Works
  readonly writes: Works
}

export interface Known {
  readonly phase: Phase
  readonly cut: boolean
  /** No other member votes, so this one needs none of them to commit. */
  readonly isSoleVoter: boolean
  readonly isInMemory?: boolean
  readonly status: ClusterStatus | undefined
  /** The cause of `conflict` or `failed`. */
  readonly problem: string
}

const all = { local: 'yes', linearizable: 'yes', writes: 'yes' } as const
const none = { local: 'no', linearizable: 'no', writes: 'no' } as const
const localOnly = { local: 'yes', linearizable: 'no', writes: 'no' } as const
const waiting = { local: 'yes', linearizable: 'wait', writes: 'wait' } as const

export function situationOf(known: Known): Situation {
  switch (known.phase) {
    case 'opening':
      return say('opening', 'Opening', 'calm', 'Opening', 'Starting the database in a worker of this tab.', none)
    case 'dead':
      return say(
        'dead',
        'Dead',
        'bad',
        'This peer is dead',
        `Its worker was terminated without warning. The other members notice its silence and, if it was the leader, elect another. Revive it, and it returns ${known.isInMemory ? 'as a new peer, because its data were in memory only' : 'as the same peer with its data'}.`,
        none,
      )
    case 'failed':
      return say('failed', 'Failed', 'bad', 'The database did not open or join', known.problem, outsideRoom(known))
    case 'conflict':
      return say(
        'conflict',
        'Conflict',
        'bad',
        'This tab and the room both hold data',
        `${known.problem} Two databases are never merged silently. This tab continues alone with its own copy; discard that copy to join, or choose another room.`,
        outsideRoom(known),
      )
    case 'leaving':
      return say(
        'leaving',
        'Leaving',
        'calm',
        'Leaving',
        'Transferring leadership and notifying the other members.',
        localOnly,
      )
    case 'joining':
    case 'member':
      return situationOfMember(known)
  }
}

const hasLeader = (status: ClusterStatus | undefined): boolean => status?.health === 'solo' || status?.health === 'ok'

/** A database that has failed to join is still open. */
const outsideRoom = ({ status }: Known) => (status === undefined ? none : hasLeader(status) ? all : localOnly)

function situationOfMember({ phase, cut, isSoleVoter, status }: Known): Situation {
  const health = status?.health
  if (cut && isSoleVoter && hasLeader(status))
    return say(
      'cut',
      'Cut off',
      'warn',
      'This tab is cut off, and still writes',
      'It is the only voter, so it is a majority by itself. Reconnect it and open three tabs: then all three vote, and one that is cut off cannot write.',
      all,
    )
  if (cut && health !== 'left')
    return say(
      'cut',
      'Cut off',
      'bad',
      'This tab is cut off',
      'All traffic to and from the other members is dropped. Local reads still work from this replica; linearizable reads and writes fail with NO_QUORUM. Reconnect this tab and it catches up. The cut spares any replicas of closed tabs that run here.',
      localOnly,
    )
  if (phase === 'joining' && (health === undefined || health === 'electing' || hasLeader(status)))
    return say(
      'joining',
      'Joining',
      'calm',
      'Looking for the room',
      'Looking for members before creating a new cluster. A new tab holds its writes back meanwhile. One with data of its own writes to that copy, which may then conflict with the room’s data.',
      hasLeader(status) ? all : waiting,
    )
  switch (health) {
    case undefined:
      return say('opening', 'Opening', 'calm', 'Opening', 'Starting the database in a worker of this tab.', none)
    case 'left':
      return say(
        'left',
        'Left',
        'warn',
        'This peer has left the cluster',
        'It no longer votes or receives changes. Its copy of the data can still be read here.',
        localOnly,
      )
    case 'no-quorum':
      return say(
        'no-quorum',
        'No quorum',
        'bad',
        'No quorum: this tab cannot reach a majority of the voters',
        'Local reads still work from this replica. Linearizable reads and writes fail with NO_QUORUM until enough voters are back. If they are closed tabs of this browser, an open tab takes over their replicas within seconds, and calls wait for that.',
        { local: 'yes', linearizable: 'no-or-wait', writes: 'no-or-wait' },
      )
    case 'electing':
      return say('electing', 'Electing', 'warn', undefined, '', waiting)
    case 'ok':
      return say('ok', 'Healthy', 'good', undefined, '', all)
    case 'solo':
      return say('solo', 'Alone', 'good', undefined, '', all)
  }
}

function say(
  name: Situation['name'],
  label: string,
  tone: Tone,
  title: string | undefined,
  text: string,
  works: Pick<Situation, 'local' | 'linearizable' | 'writes'>,
): Situation {
  return { name, label, tone, title, text, ...works }
}
