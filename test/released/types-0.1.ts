/** Programs written for release 0.1 still compile. `type-relations.ts` explains these checks. */
import * as node from '../../platform/node/entry.ts'
import * as simulation from '../../platform/simulation/entry.ts'
import type * as node01 from './0.1/node.d.ts'
import type * as simulation01 from './0.1/simulation.d.ts'
import type { Expect, Functions, Methods } from './type-relations.ts'

/** The exports of this build, as a program of then sees them. */
export const exported = [
  node satisfies Functions<typeof node01>,
  simulation satisfies Record<keyof typeof simulation01, unknown>,
] as const

/** Error codes and events that a program of then handles. */
export type Known = [
  Expect<node01.ErrorCode, node.ErrorCode>,
  Expect<node01.DatabaseEvent['type'], node.DatabaseEvent['type']>,
  Expect<typeof node.isHarmonyError, (error: unknown, code?: node01.ErrorCode) => boolean>,
]
/** Options that a program of then passes. */
export type Taken = [
  Expect<Omit<node01.OpenOptions, 'onEvent'>, node.OpenOptions>,
  Expect<Omit<simulation01.PeerOptions, 'onEvent'>, simulation.PeerOptions>,
  Expect<node01.JoinOptions, node.JoinOptions>,
  Expect<node01.TransactionOptions, node.TransactionOptions>,
]
/** Objects that a program of then receives and passes on. */
export type Returned = [
  Expect<typeof node.open, (options: string | Omit<node01.OpenOptions, 'onEvent'>) => Promise<node01.Database>>,
  Expect<node.Database, node01.Database>,
  Expect<node.Status, node01.Status>,
  Expect<Methods<simulation.SimulatedCluster>, Omit<Methods<simulation01.SimulatedCluster>, 'peer' | 'peers'>>,
  Expect<simulation.SimulatedPeer['db'], simulation01.SimulatedPeer['db']>,
  Expect<Methods<simulation.SimulatedPeer>, Methods<simulation01.SimulatedPeer>>,
]
