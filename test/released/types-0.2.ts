/** Programs written for release 0.2 still compile. `type-relations.ts` explains these checks. */
import * as react from '../../integrations/bindings/react.ts'
import * as vue from '../../integrations/bindings/vue.ts'
import * as level from '../../integrations/level/entry.ts'
import type * as browser from '../../platform/browser/page/entry.ts'
import * as node from '../../platform/node/entry.ts'
import * as simulation from '../../platform/simulation/entry.ts'
import type * as bindings02 from './0.2/bindings.d.ts'
import type * as browser02 from './0.2/browser.d.ts'
import type * as level02 from './0.2/level.d.ts'
import type * as node02 from './0.2/node.d.ts'
import type * as react02 from './0.2/react.d.ts'
import type * as simulation02 from './0.2/simulation.d.ts'
import type * as vue02 from './0.2/vue.d.ts'
import type { Arguments } from './app.ts'
import type { Collections, Expect, Functions, Methods } from './type-relations.ts'

/** The exports of this build, as a program of then sees them. */
export const exported = [
  node satisfies Omit<Functions<typeof node02>, 'collection' | 'defineRules'> & Record<keyof typeof node02, unknown>,
  simulation satisfies Record<keyof typeof simulation02, unknown>,
  level satisfies Record<keyof typeof level02, unknown>,
  react satisfies Omit<typeof react02, 'useCluster'>,
  vue satisfies Omit<typeof vue02, 'useCluster'>,
] as const

/** Error codes and events that a program of then handles. */
export type Known = [
  Expect<node02.ErrorCode, node.ErrorCode>,
  Expect<node02.DatabaseEvent['type'], node.DatabaseEvent['type']>,
  Expect<node02.Member['link'], node.Member['link']>,
]
/** Options that a program of then passes. */
export type Taken = [
  Expect<Omit<node02.OpenOptions, 'onEvent'>, node.OpenOptions>,
  Expect<Omit<simulation02.PeerOptions, 'onEvent'>, simulation.PeerOptions>,
  Expect<node02.JoinOptions, node.JoinOptions>,
  Expect<node02.GuestOptions, node.GuestOptions>,
  Expect<node02.TransactionOptions, node.TransactionOptions>,
  // Rules may get wider options. `defineRules` returns its argument, which only a host reads.
  Expect<Parameters<typeof node02.defineRules>, Parameters<typeof node.defineRules>>,
  Expect<node02.RulesTest, node.RulesTest>,
  Expect<level02.HarmonyLevelOptions<string, string>, level.HarmonyLevelOptions<string, string>>,
  Expect<Parameters<typeof node02.collection>, Parameters<typeof node.collection>>,
]
/** Objects that a program of then receives and passes on. */
export type Returned = [
  Expect<node.Database, Omit<node02.Database, 'cluster'>>,
  Expect<node.Database<Collections, Arguments>, Omit<node02.Database<Collections, Arguments>, 'cluster'>>,
  Expect<node.Database['cluster'], AnyLink<Omit<node02.Database['cluster'], 'subscribe'>>>,
  Expect<node.Database['cluster']['subscribe'], (listener: FormerListener) => () => void>,
  Expect<typeof react.useCluster, (db: node.Database) => AnyLink<ReturnType<typeof react02.useCluster>>>,
  Expect<ReturnType<typeof vue.useCluster>['value'], AnyLink<ReturnType<typeof vue02.useCluster>['value']>>,
  Expect<node.Transaction<Collections>, node02.Transaction<Collections>>,
  Expect<node.Document<Collections['people']>, node02.Document<Collections['people']>>,
  Expect<node.Status, node02.Status>,
  Expect<node.Live<number>, bindings02.L<number>>,
  Expect<keyof typeof browser02, keyof typeof browser>,
  Expect<Methods<simulation.SimulatedCluster>, Omit<Methods<simulation02.SimulatedCluster>, 'peer' | 'peers'>>,
  Expect<Methods<simulation.SimulatedPeer>, Methods<simulation02.SimulatedPeer>>,
]
/** Its `members` may have any kind of link. */
type AnyLink<T extends { members: unknown }> = Omit<T, 'members'> & {
  readonly members: T['members'] extends () => unknown ? () => FormerMember[] : readonly FormerMember[]
}
type FormerMember = Omit<node02.Member, 'link'>
type FormerListener = (status: node02.ClusterStatus, members: FormerMember[]) => void
