/**
 * Programs written for a release still compile. The compiler checks it here: each function takes
 * the arguments of then, and returns what the program expects. Add the imports and an entry for
 * each release.
 *
 * New versions may add error codes, events, kinds of links and states of a witness. What takes them
 * as arguments, or tells them apart, is checked without them: programs import those types from the
 * package, and get the longer lists.
 */
import * as react from '../../integrations/bindings/react.ts'
import * as vue from '../../integrations/bindings/vue.ts'
import type * as devtools from '../../integrations/devtools/entry.ts'
import * as level from '../../integrations/level/entry.ts'
import type * as vite from '../../integrations/vite/entry.ts'
import type * as browser from '../../platform/browser/page/entry.ts'
import * as node from '../../platform/node/entry.ts'
import * as host from '../../platform/node/hosting/entry.ts'
import * as simulation from '../../platform/simulation/entry.ts'
import type * as node01 from './0.1/node.d.ts'
import type * as simulation01 from './0.1/simulation.d.ts'
import type * as bindings02 from './0.2/bindings.d.ts'
import type * as browser02 from './0.2/browser.d.ts'
import type * as level02 from './0.2/level.d.ts'
import type * as node02 from './0.2/node.d.ts'
import type * as react02 from './0.2/react.d.ts'
import type * as simulation02 from './0.2/simulation.d.ts'
import type * as vue02 from './0.2/vue.d.ts'
import type * as browser03 from './0.3/browser.d.ts'
import type * as devtools03 from './0.3/devtools.d.ts'
import type * as host03 from './0.3/host.d.ts'
import type * as level03 from './0.3/level.d.ts'
import type * as node03 from './0.3/node.d.ts'
import type * as react03 from './0.3/react.d.ts'
import type * as simulation03 from './0.3/simulation.d.ts'
import type * as vite03 from './0.3/vite.d.ts'
import type * as vue03 from './0.3/vue.d.ts'
import type * as browser04 from './0.4/browser.d.ts'
import type * as devtools04 from './0.4/devtools.d.ts'
import type * as host04 from './0.4/host.d.ts'
import type * as level04 from './0.4/level.d.ts'
import type * as node04 from './0.4/node.d.ts'
import type * as react04 from './0.4/react.d.ts'
import type * as simulation04 from './0.4/simulation.d.ts'
import type * as vite04 from './0.4/vite.d.ts'
import type * as vue04 from './0.4/vue.d.ts'
import type { Arguments, collections } from './app.ts'

/** The exports of this build, as the programs of each release see them. */
export const released = {
  '0.1': [node satisfies Functions<typeof node01>, simulation satisfies Record<keyof typeof simulation01, unknown>],
  '0.2': [
    node satisfies Omit<Functions<typeof node02>, 'collection' | 'defineRules'> & Record<keyof typeof node02, unknown>,
    simulation satisfies Record<keyof typeof simulation02, unknown>,
    level satisfies Record<keyof typeof level02, unknown>,
    react satisfies Omit<typeof react02, 'useCluster'>,
    vue satisfies Omit<typeof vue02, 'useCluster'>,
  ],
  '0.3': [
    node satisfies Omit<Functions<typeof node03>, 'openDatabase' | 'collection' | 'defineRules'> &
      Record<keyof typeof node03, unknown>,
    host satisfies Record<keyof typeof host03, unknown>,
    simulation satisfies Record<keyof typeof simulation03, unknown>,
    level satisfies Record<keyof typeof level03, unknown>,
    react satisfies typeof react03,
    vue satisfies typeof vue03,
  ],
  '0.4': [
    node satisfies Omit<Functions<typeof node04>, 'openDatabase' | 'testRules' | 'collection' | 'defineRules'> &
      Record<keyof typeof node04, unknown>,
    host satisfies Record<keyof typeof host04, unknown>,
    simulation satisfies Record<keyof typeof simulation04, unknown>,
    level satisfies Record<keyof typeof level04, unknown>,
    react satisfies Omit<typeof react04, 'useCluster'>,
    vue satisfies Omit<typeof vue04, 'useCluster'>,
  ],
} as const

type Functions<T> = Omit<T, 'open' | 'isHarmonyError'>

/** Error codes and events that a program of then handles. */
export type Known = [
  Expect<node01.ErrorCode, node.ErrorCode>,
  Expect<node01.DatabaseEvent['type'], node.DatabaseEvent['type']>,
  Expect<typeof node.isHarmonyError, (error: unknown, code?: node01.ErrorCode) => boolean>,
  Expect<node02.ErrorCode, node.ErrorCode>,
  Expect<node02.DatabaseEvent['type'], node.DatabaseEvent['type']>,
  Expect<node02.Member['link'], node.Member['link']>,
  Expect<node03.ErrorCode, node.ErrorCode>,
  Expect<node03.DatabaseEvent['type'], node.DatabaseEvent['type']>,
  Expect<node04.ClusterStatus['witness'], node.ClusterStatus['witness']>,
  Expect<node04.ErrorCode, node.ErrorCode>,
  Expect<node04.DatabaseEvent['type'], node.DatabaseEvent['type']>,
]
/** Options that a program of then passes. */
export type Taken = [
  Expect<Omit<node01.OpenOptions, 'onEvent'>, node.OpenOptions>,
  Expect<Omit<simulation01.PeerOptions, 'onEvent'>, simulation.PeerOptions>,
  Expect<node01.JoinOptions, node.JoinOptions>,
  Expect<node01.TransactionOptions, node.TransactionOptions>,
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
  Expect<Omit<node03.OpenOptions, 'onEvent'>, node.OpenOptions>,
  Expect<Omit<browser03.OpenOptions, 'onEvent'>, browser.OpenOptions>,
  Expect<Omit<simulation03.PeerOptions, 'onEvent'>, simulation.PeerOptions>,
  Expect<node03.Rules, node.Rules>,
  Expect<host03.HostOptions, host.HostOptions>,
  Expect<Parameters<typeof node03.collection>, Parameters<typeof node.collection>>,
  Expect<level03.HarmonyLevelOptions<string, string>, level.HarmonyLevelOptions<string, string>>,
  Expect<Omit<node04.OpenOptions, 'onEvent' | 'actions'>, node.OpenOptions>,
  Expect<Omit<browser04.OpenOptions, 'onEvent' | 'actions'>, browser.OpenOptions>,
  Expect<Omit<simulation04.PeerOptions, 'onEvent' | 'actions'>, simulation.PeerOptions>,
  Expect<Omit<node04.Rules, 'actions'>, node.Rules>,
  Expect<Omit<host04.HostOptions, 'rules'>, Omit<host.HostOptions, 'rules'>>,
  Expect<Parameters<typeof node04.collection>, Parameters<typeof node.collection>>,
  Expect<level04.HarmonyLevelOptions<string, string>, level.HarmonyLevelOptions<string, string>>,
]
/** Objects that a program of then receives and passes on. */
export type Returned = [
  Expect<typeof node.open, (options: string | Omit<node01.OpenOptions, 'onEvent'>) => Promise<node01.Database>>,
  Expect<node.Database, node01.Database>,
  Expect<node.Status, node01.Status>,
  Expect<Methods<simulation.SimulatedCluster>, Omit<Methods<simulation01.SimulatedCluster>, 'peer' | 'peers'>>,
  Expect<simulation.SimulatedPeer['db'], simulation01.SimulatedPeer['db']>,
  Expect<Methods<simulation.SimulatedPeer>, Methods<simulation01.SimulatedPeer>>,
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
  Expect<node.Database, node03.Database>,
  Expect<node.Database<Collections, Arguments>, node03.Database<Collections, Arguments>>,
  Expect<host.Host<Collections>, host03.Host<Collections>>,
  Expect<keyof typeof browser03, keyof typeof browser>,
  Expect<typeof devtools, typeof devtools03>,
  Expect<typeof vite, typeof vite03>,
  Expect<Methods<simulation.SimulatedCluster>, Omit<Methods<simulation03.SimulatedCluster>, 'peer' | 'peers'>>,
  Expect<Methods<simulation.SimulatedPeer>, Methods<simulation03.SimulatedPeer>>,
  Expect<node.Database, Omit<node04.Database, 'cluster'>>,
  Expect<node.Database['cluster'], Omit<node04.Database['cluster'], 'status' | 'subscribe'>>,
  Expect<node.ClusterStatus, Omit<node04.ClusterStatus, 'witness'>>,
  Expect<node.Database<Collections, Arguments>, Omit<node04.Database<Collections, Arguments>, 'cluster'>>,
  Expect<host.Host<Collections>, Omit<host04.Host<Collections>, 'use'>>,
  Expect<keyof typeof browser04, keyof typeof browser>,
  Expect<typeof devtools, typeof devtools04>,
  Expect<typeof vite, typeof vite04>,
  Expect<Methods<simulation.SimulatedCluster>, Omit<Methods<simulation04.SimulatedCluster>, 'peer' | 'peers'>>,
  Expect<Methods<simulation.SimulatedPeer>, Methods<simulation04.SimulatedPeer>>,
]
/** Its `members` may have any kind of link. */
type AnyLink<T extends { members: unknown }> = Omit<T, 'members'> & {
  readonly members: T['members'] extends () => unknown ? () => FormerMember[] : readonly FormerMember[]
}
type FormerMember = Omit<node02.Member, 'link'>
type FormerListener = (status: node02.ClusterStatus, members: FormerMember[]) => void
type Collections = typeof collections
type Expect<Given extends Wanted, Wanted> = [Given, Wanted]
/**
 * The methods of a class, without their results: the compiler tells classes with private members
 * apart, even if they are equal.
 */
type Methods<T> = {
  [Name in keyof T as T[Name] extends (...args: never) => unknown ? Name : never]: T[Name] extends (
    ...args: infer Arguments
  ) => unknown
    ? (...args: Arguments) => unknown
    : never
}
