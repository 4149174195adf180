/** Programs written for release 0.10 still compile. `type-relations.ts` explains these checks. */
import * as react from '../../integrations/bindings/react.ts'
import * as vue from '../../integrations/bindings/vue.ts'
import type * as devtools from '../../integrations/devtools/entry.ts'
import * as level from '../../integrations/level/entry.ts'
import * as locks from '../../integrations/locks/entry.ts'
import type * as vite from '../../integrations/vite/entry.ts'
import type * as browser from '../../platform/browser/page/entry.ts'
import type * as cloudflare from '../../platform/cloudflare/entry.ts'
import * as node from '../../platform/node/entry.ts'
import * as host from '../../platform/node/hosting/entry.ts'
import * as simulation from '../../platform/simulation/entry.ts'
import type * as browserThen from './0.10/browser.d.ts'
import type * as cloudflareThen from './0.10/cloudflare.d.ts'
import type * as devtoolsThen from './0.10/devtools.d.ts'
import type * as hostThen from './0.10/host.d.ts'
import type * as levelThen from './0.10/level.d.ts'
import type * as locksThen from './0.10/locks.d.ts'
import type * as nodeThen from './0.10/node.d.ts'
import type * as reactThen from './0.10/react.d.ts'
import type * as simulationThen from './0.10/simulation.d.ts'
import type * as viteThen from './0.10/vite.d.ts'
import type * as vueThen from './0.10/vue.d.ts'
import type { Arguments } from './app.ts'
import type { Collections, Expect, Functions, Methods } from './type-relations.ts'

/** The compiler cannot compare generic functions. Their options and results are checked below. */
type Generic = 'openDatabase' | 'openRoom' | 'testRules' | 'collection' | 'defineRules'

/** The exports of this build, as a program of then sees them. */
export const exported = [
  node satisfies Omit<Functions<typeof nodeThen>, Generic> & Record<keyof typeof nodeThen, unknown>,
  host satisfies Record<keyof typeof hostThen, unknown>,
  simulation satisfies Record<keyof typeof simulationThen, unknown>,
  level satisfies Record<keyof typeof levelThen, unknown>,
  locks satisfies Record<keyof typeof locksThen, unknown>,
  react satisfies typeof reactThen,
  vue satisfies typeof vueThen,
] as const

/** Error codes and events that a program of then handles. */
export type Known = [
  Expect<nodeThen.ClusterStatus['witness'], node.ClusterStatus['witness']>,
  Expect<nodeThen.ErrorCode, node.ErrorCode>,
  Expect<nodeThen.DatabaseEvent['type'], node.DatabaseEvent['type']>,
]
/** Options that a program of then passes. */
export type Taken = [
  Expect<Omit<nodeThen.OpenOptions, 'onEvent'>, node.OpenOptions>,
  Expect<Omit<browserThen.OpenOptions, 'onEvent'>, browser.OpenOptions>,
  Expect<Omit<simulationThen.PeerOptions, 'onEvent'>, simulation.PeerOptions>,
  Expect<nodeThen.Rules, node.Rules>,
  Expect<hostThen.HostOptions, host.HostOptions>,
  Expect<Parameters<typeof nodeThen.collection>, Parameters<typeof node.collection>>,
  Expect<levelThen.HarmonyLevelOptions<string, string>, level.HarmonyLevelOptions<string, string>>,
  Expect<Omit<nodeThen.RoomOptions, 'onEvent'>, node.RoomOptions>,
  Expect<locksThen.LockOptions, locks.LockOptions>,
  Expect<cloudflareThen.RoomLimits, cloudflare.RoomLimits>,
]
/** Objects that a program of then receives and passes on. */
export type Returned = [
  Expect<node.Database, nodeThen.Database>,
  Expect<node.Database<Collections, Arguments>, nodeThen.Database<Collections, Arguments>>,
  Expect<host.Host<Collections>, hostThen.Host<Collections>>,
  Expect<keyof typeof browserThen, keyof typeof browser>,
  Expect<typeof devtools, typeof devtoolsThen>,
  Expect<locks.Locks<node.Database>, locksThen.Locks<node.Database>>,
  Expect<keyof typeof cloudflareThen, keyof typeof cloudflare>,
  Expect<keyof cloudflareThen.Room, keyof cloudflare.Room>,
  Expect<typeof vite, typeof viteThen>,
  Expect<Methods<simulation.SimulatedCluster>, Omit<Methods<simulationThen.SimulatedCluster>, 'peer' | 'peers'>>,
  Expect<Methods<simulation.SimulatedPeer>, Methods<simulationThen.SimulatedPeer>>,
]
