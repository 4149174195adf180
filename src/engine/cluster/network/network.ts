/**
 * What makes a store a peer of a room. The store imports none of this code, and gets it as
 * `PeerOptions.network`.
 */
import { recoverStore } from '../../recovery/lost-majority.ts'
import type { Network } from './verbs.ts'

export type { Network }

export const network: Network = { recoverStore }
