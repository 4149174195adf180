/** Programs written for release 0.3 still compile. `type-relations.ts` explains these checks. */
import * as react from '../../integrations/bindings/react.ts'
import * as vue from '../../integrations/bindings/vue.ts'
import type * as devtools from '../../integrations/devtools/entry.ts'
import * as level from '../../integrations/level/entry.ts'
import type * as vite from '../../integrations/vite/entry.ts'
import type * as browser from '../../platform/browser/page/entry.ts'
import * as node from '../../platform/node/entry.ts'
import * as host from '../../platform/node/hosting/entry.ts'
import * as simulation from '../../platform/simulation/entry.ts'
import type * as browser03 from './0.3/browser.d.ts'
import type * as devtools03 from './0.3/devtools.d.ts'
import type * as host03 from './0.3/host.d.ts'
import type * as level03 from './0.3/level.d.ts'
import type * as node03 from './0.3/node.d.ts'
import type * as react03 from './0.3/react.d.ts'
import type * as simulation03 from './0.3/simulation.d.ts'
import type * as vite03 from './0.3/vite.d.ts'
import type * as vue03 from './0.3/vue.d.ts'
import type { Arguments } from './app.ts'
import type { Collections, Expect, Functions, Methods } from './type-relations.ts'

/** The exports of this build, as a program of then sees them. */
export const exported = [
  node satisfies Omit<Functions<typeof node03>, 'openDatabase' | 'collection' | 'defineRules'> &
    Record<keyof typeof node03, unknown>,
  host satisfies Record<keyof typeof host03, unknown>,
  simulation satisfies Record<keyof typeof simulation03, unknown>,
  level satisfies Record<keyof typeof level03, unknown>,
  react satisfies typeof react03,
  vue satisfies typeof vue03,
] as const

/** Error codes and events that a program of then handles. */
export type Known = [
  Expect<node03.ErrorCode, node.ErrorCode>,
  Expect<node03.DatabaseEvent['type'], node.DatabaseEvent['type']>,
]
/** Options that a program of then passes. */
export type Taken = [
  Expect<Omit<node03.OpenOptions, 'onEvent'>, node.OpenOptions>,
  Expect<Omit<browser03.OpenOptions, 'onEvent'>, browser.OpenOptions>,
  Expect<Omit<simulation03.PeerOptions, 'onEvent'>, simulation.PeerOptions>,
  Expect<node03.Rules, node.Rules>,
  Expect<host03.HostOptions, host.HostOptions>,
  Expect<Parameters<typeof node03.collection>, Parameters<typeof node.collection>>,
  Expect<level03.HarmonyLevelOptions<string, string>, level.HarmonyLevelOptions<string, string>>,
]
/** Objects that a program of then receives and passes on. */
export type Returned = [
  Expect<node.Database, node03.Database>,
  Expect<node.Database<Collections, Arguments>, node03.Database<Collections, Arguments>>,
  Expect<host.Host<Collections>, host03.Host<Collections>>,
  Expect<keyof typeof browser03, keyof typeof browser>,
  Expect<typeof devtools, typeof devtools03>,
  Expect<typeof vite, typeof vite03>,
  Expect<Methods<simulation.SimulatedCluster>, Omit<Methods<simulation03.SimulatedCluster>, 'peer' | 'peers'>>,
  Expect<Methods<simulation.SimulatedPeer>, Methods<simulation03.SimulatedPeer>>,
]
