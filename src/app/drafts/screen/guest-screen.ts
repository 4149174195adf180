/**
 * The classes that only a guest's screen needs. A client of a host passes them to its drafts, so
 * that the page of a peer does not load them.
 */
import type { DraftsElsewhere } from '../send/channel.ts'
import { GuestResults } from './guest-results.ts'
import { DraftReads } from './known-reads.ts'
import { KnownRows } from './known-rows.ts'
import { Loader } from './loader.ts'

export const guestScreen = { DraftReads, GuestResults, KnownRows, Loader }
export type GuestScreen = typeof guestScreen

export interface ClientOfHost extends DraftsElsewhere {
  readonly screen: GuestScreen
}
