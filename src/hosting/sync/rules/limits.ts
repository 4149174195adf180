/**
 * Defines the limits on what guests and members may cost a host, such as requests a second or bytes
 * a day. It has their defaults, and validates the app's own values (`Rules.guests.limits`,
 * `members.limits`).
 */

import { optionsOf } from '../../../kv/options/option-names.ts'
import { invalid, shown } from '../../../kv/options/options.ts'

const kibibyte = 1024
const mebibyte = 1024 * kibibyte

/** All of them are positive numbers. Behind a reverse proxy all guests share one address. */
export interface GuestLimits {
  /** Requests of one guest, on average and in a burst. */
  readonly requestsPerSecond: number
  readonly requestsBurst: number
  /** Size of a message of a guest. */
  readonly messageBytes: number
  /** What is sent to one guest, on average and in a burst. */
  readonly bytesPerSecond: number
  readonly bytesBurst: number
  /** Writes of one guest, on average and in a burst. */
  readonly writesPerSecond: number
  readonly writesBurst: number
  /** Size of a value that a guest writes. */
  readonly valueBytes: number
  /**
   * What one guest changes in a day, on all hosts together. A member's
   * unfinished uploads may take as much in a day, and twice `messageBytes` at a time. They count
   * towards the size of the room, and take at most half of its free space.
   */
  readonly bytesPerDay: number
  readonly watches: number
  /** Snapshots that one guest holds at a time, and for how long. */
  readonly snapshots: number
  readonly snapshotMs: number
  /** Reads of a rule, and its time. */
  readonly ruleReads: number
  readonly ruleMs: number
  /**
   * How long rules, functions and schemas may compute for one guest, on average and in a burst. The
   * first `turnMs` of each write, or of each run of `read`, is free. Over the limit, a request
   * waits up to three seconds before it fails.
   */
  readonly busyMsPerSecond: number
  readonly busyMsBurst: number
  readonly links: number
  /** One signed-in user's HTTP calls may take at most half of these. */
  readonly linksPerAddress: number
  readonly handshakesPerSecond: number
  /** Memory for the messages of all guests. */
  readonly memoryBytes: number
  /** Writes of all guests at a time. */
  readonly writesInFlight: number
  /** How long guests may keep the event loop busy before peers have their turn. */
  readonly turnMs: number
}

export const defaultLimits: GuestLimits = {
  requestsPerSecond: 20,
  requestsBurst: 100,
  messageBytes: 256 * kibibyte,
  bytesPerSecond: mebibyte,
  bytesBurst: 16 * mebibyte,
  writesPerSecond: 5,
  writesBurst: 20,
  valueBytes: 64 * kibibyte,
  bytesPerDay: 10 * mebibyte,
  watches: 32,
  snapshots: 2,
  snapshotMs: 10_000,
  ruleReads: 100,
  ruleMs: 1_000,
  busyMsPerSecond: 100,
  busyMsBurst: 1_000,
  links: 1_000,
  linksPerAddress: 200,
  handshakesPerSecond: 50,
  memoryBytes: 256 * mebibyte,
  writesInFlight: 256,
  turnMs: 5,
}

const memberDefaults = {
  requestsPerSecond: 500,
  requestsBurst: 2_000,
  messageBytes: mebibyte,
  bytesPerSecond: 8 * mebibyte,
  bytesBurst: 32 * mebibyte,
  writesPerSecond: 50,
  writesBurst: 500,
  valueBytes: 512 * kibibyte,
  bytesPerDay: 1024 * mebibyte,
  watches: 64,
  snapshots: 8,
  busyMsPerSecond: 200,
  busyMsBurst: 2_000,
} satisfies Partial<GuestLimits>

const plenty = 2 ** 30

/** The defaults for users in the host's own process. The app's server sets their pace. */
export const unthrottled = {
  requestsPerSecond: plenty,
  requestsBurst: plenty,
  bytesPerSecond: plenty,
  bytesBurst: plenty,
  writesPerSecond: plenty,
  writesBurst: plenty,
  busyMsPerSecond: plenty,
  busyMsBurst: plenty,
  snapshots: plenty,
} satisfies Partial<MemberLimits>

/**
 * The limits of a user in the host's own process: `remote`, with those in `unthrottled` lifted
 * unless the rules have set them (`given`).
 */
export function localLimitsOf(remote: GuestLimits, given: Partial<GuestLimits> = {}): GuestLimits {
  // A rate and its burst work only together.
  const budgetOf = (name: string): string => name.replace(/PerSecond|Burst/, '')
  const kept = Object.keys(given).map(budgetOf)
  const lifted = Object.entries(unthrottled).filter(([name]) => !kept.includes(budgetOf(name)))
  return { ...remote, ...Object.fromEntries(lifted) }
}

/** What one member may cost (`Rules.members.limits`). The other limits are those of the host. */
export type MemberLimits = Pick<GuestLimits, keyof typeof memberDefaults>

/** Unless it is given, a limit of members is at least that of guests. @throws VALIDATION */
export function memberLimitsOf(guests: GuestLimits, given: Partial<MemberLimits> | undefined): GuestLimits {
  const names = Object.keys(memberDefaults) as (keyof MemberLimits)[]
  const higher = Object.fromEntries(names.map(name => [name, Math.max(guests[name], memberDefaults[name])]))
  return checked({ ...guests, ...higher, ...optionsOf(given, memberDefaults, 'members.limits') }, 'members')
}

/** @throws VALIDATION */
export const limitsOf = (given: Partial<GuestLimits> | undefined): GuestLimits =>
  checked({ ...defaultLimits, ...optionsOf(given, defaultLimits, 'guests.limits') }, 'guests')

function checked(limits: GuestLimits, of: string): GuestLimits {
  for (const [name, value] of Object.entries(limits))
    if (!(typeof value === 'number' && value > 0 && value <= Number.MAX_SAFE_INTEGER))
      throw invalid(`${of}.limits.${name} must be a positive number, not ${shown(value)}`)
  return limits
}
