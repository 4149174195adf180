/** Programs written for release 0.4 still compile. `type-relations.ts` explains these checks. */
import * as react from '../../integrations/bindings/react.ts'
import * as vue from '../../integrations/bindings/vue.ts'
import type * as devtools from '../../integrations/devtools/entry.ts'
import * as level from '../../integrations/level/entry.ts'
import type * as vite from '../../integrations/vite/entry.ts'
import type * as browser from '../../platform/browser/page/entry.ts'
import * as node from '../../platform/node/entry.ts'
import * as host from '../../platform/node/hosting/entry.ts'
import * as simulation from '../../platform/simulation/entry.ts'
import type * as browser04 from './0.4/browser.d.ts'
import type * as devtools04 from './0.4/devtools.d.ts'
import type * as host04 from './0.4/host.d.ts'
import type * as level04 from './0.4/level.d.ts'
import type * as node04 from './0.4/node.d.ts'
import type * as react04 from './0.4/react.d.ts'
import type * as simulation04 from './0.4/simulation.d.ts'
import type * as vite04 from './0.4/vite.d.ts'
import type * as vue04 from './0.4/vue.d.ts'
import type { Arguments } from './app.ts'
import type { Collections, Expect, Functions, Methods } from './type-relations.ts'

/** The exports of this build, as a program of then sees them. */
export const exported = [
  node satisfies Omit<Functions<typeof node04>, 'openDatabase' | 'testRules' | 'collection' | 'defineRules'> &
    Record<keyof typeof node04, unknown>,
  host satisfies Record<keyof typeof host04, unknown>,
  simulation satisfies Record<keyof typeof simulation04, unknown>,
  level satisfies Record<keyof typeof level04, unknown>,
  react satisfies Omit<typeof react04, 'useCluster'>,
  vue satisfies Omit<typeof vue04, 'useCluster'>,
] as const

/** Error codes and events that a program of then handles. */
export type Known = [
  Expect<node04.ClusterStatus['witness'], node.ClusterStatus['witness']>,
  Expect<node04.ErrorCode, node.ErrorCode>,
  Expect<node04.DatabaseEvent['type'], node.DatabaseEvent['type']>,
]
/** Options that a program of then passes. */
export type Taken = [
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
