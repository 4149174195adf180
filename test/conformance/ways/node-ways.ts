/**
 * Opens the ways in that a Node process has. The browser's are in `test/browser/api/ways-page.ts`.
 */

import { createWeakValues } from '../../../platform/memory/weak-values.ts'
import { openDatabase, openRoom, startSignalingServer } from '../../../platform/node/entry.ts'
import { nodeClock } from '../../../platform/node/host.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import type { RoomOptions } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { shareDecodedBlobs } from '../../../src/kv/encoding/blobs.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { HostMachine } from '../../../tools/runs/hosts/machine.ts'
import { authenticate, startHosted } from '../../node/hosts/hosted-kit.ts'
import { openLoneCore, smallCacheBytes } from '../../support/lone-core.ts'
import { strict } from '../../support/open-rules.ts'
import { serveControl } from '../../support/served-control.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { type App, tasksApp } from './app.ts'
import { appRules, startAppHost } from './app-host.ts'
import { underChangingHolders } from './changing-holder.ts'
import { inRealTime, type Way, type WayName } from './ways.ts'

export { failuresOver, rulesOf } from './suite.ts'

// As `open` does, which some of these ways leave out.
shareDecodedBlobs(() => createWeakValues(nodeClock))

const historyBytes = 1024 * 1024

async function inNode({ collections, mutators } = tasksApp): Promise<Way> {
  const options = { name: 'app', storage: 'memory', cacheBytes: smallCacheBytes, history: {} } as const
  const db = await openDatabase({ ...options, collections, mutators })
  return { name: 'Node', db, elsewhere: db, ...inRealTime, close: () => db.close() }
}

async function onFollower({ collections, mutators } = tasksApp): Promise<Way> {
  const cluster = simulate('ways', { network: { delayMsMin: 20, delayMsMax: 40 } })
  const peers = await cluster.peers(3, { collections, mutators, historyBytes })
  const withRole = (wanted: string) => peers.find(({ db }) => db.cluster.status().role === wanted)!.db
  return {
    name: 'follower',
    db: withRole('follower'),
    elsewhere: withRole('leader'),
    async restart() {
      for (const peer of peers) peer.crash()
      for (const peer of peers) await peer.start()
      await Promise.all(peers.map(peer => peer.enter()))
      return peers[2]!.db
    },
    async newcomer() {
      const peer = cluster.peer('newcomer', { collections, mutators })
      peers.push(peer)
      return { db: await peer.start(), merge: () => peer.enter({ onConflict: 'merge' }) }
    },
    run: work => cluster.run(work),
    pause: ms => sleepIn(cluster, ms),
    async close() {
      for (const peer of peers) peer.crash()
    },
  }
}

/** One of two devices, in a room whose witness votes. */
export async function withWitness(): Promise<Way> {
  const { collections, mutators } = tasksApp
  const cluster = simulate('ways', { network: { delayMsMin: 20, delayMsMax: 40 } })
  const witness = await cluster.addWitness()
  const peers = await cluster.peers(2, { collections, mutators, historyBytes })
  const [founder, other] = peers
  await cluster.run(founder!.db.cluster.setWitness(true))
  return {
    name: 'device with a witness',
    db: other!.db,
    elsewhere: founder!.db,
    run: work => cluster.run(work),
    pause: ms => sleepIn(cluster, ms),
    async close() {
      for (const one of [...peers, witness]) one.crash()
    },
  }
}

async function throughControl({ collections } = tasksApp): Promise<Way> {
  const appOn = (core: Core): App =>
    createDatabase(core, undefined, { collections: collectionLayer(collections, undefined), live: createLivePage })
  const core = await openLoneCore({ historyBytes })
  const served = await serveControl(core)
  const [db, elsewhere] = [appOn(await served.connect()), appOn(core)]
  const close = async (): Promise<void> => {
    await db.close()
    served.close()
    await elsewhere.close()
  }
  return { name: 'control channel', db, elsewhere, ...inRealTime, close }
}

/** The database that `host.use` gives. */
async function inHostedRoom({ collections } = tasksApp): Promise<Way> {
  const cluster = simulate('ways')
  const machine = new HostMachine(cluster, 'host', { rules: { ...strict, version: 1, collections } })
  const host = await cluster.run(machine.start())
  await cluster.run(host.rooms.create('app'))
  const db = (await cluster.run(host.enter('app'))).room.db as unknown as App
  return {
    name: 'hosted room',
    db,
    elsewhere: db,
    async restart() {
      machine.crash()
      return (await (await machine.start()).enter('app')).room.db as unknown as App
    },
    run: work => cluster.run(work),
    pause: ms => sleepIn(cluster, ms),
    close: async () => machine.crash(),
  }
}

/** `held` is what the host's function `add` waits for. */
function heldDrafts() {
  let held = Promise.resolve()
  const holdingDrafts = (work: () => Promise<void>): Promise<void> => {
    held = work()
    return held
  }
  return { held: () => held, holdingDrafts }
}

async function asGuest(name: WayName, rights: Parameters<typeof startAppHost>[0], app = tasksApp): Promise<Way> {
  const { held, holdingDrafts } = heldDrafts()
  const host = await startAppHost(rights, held, app)
  const db = await host.guest(app.mutators, app.collections)
  const users: App[] = []
  const signIn = async (sub: string): Promise<App> => {
    const token = await host.invite({ sub })
    const { collections, mutators } = app
    const cluster = { guest: host.address, token: () => token }
    users.push(await openDatabase({ name: 'user', storage: 'memory', cluster, collections, mutators }))
    return users.at(-1)!
  }
  const close = async (): Promise<void> => {
    await Promise.all(users.map(user => user.close()))
    await host.close()
  }
  return { name, db, elsewhere: host.db as unknown as App, ...inRealTime, holdingDrafts, signIn, close }
}

async function asGuestOfHost(app = tasksApp): Promise<Way> {
  const { collections, mutators } = app
  const { held, holdingDrafts } = heldDrafts()
  const hosted = await startHosted({ ...appRules('wide', held, app), authenticate })
  await hosted.host.rooms.create('app')
  const db = (await hosted.guest('app', {}, { mutators, collections })) as unknown as App
  // The guest holds the room awake.
  const elsewhere = await hosted.host.use('app', own => own as unknown as App)
  const close = async (): Promise<void> => hosted[Symbol.asyncDispose]()
  const signIn = async (user: string) =>
    (await hosted.guest('app', { token: () => `good:${user}` }, { mutators, collections })) as unknown as App
  const restart = (user: App) => hosted.restart().then(() => user)
  return { name: 'guest of a host', db, elsewhere, ...inRealTime, holdingDrafts, signIn, restart, close }
}

/** An owner serves it through a door of a signalling server. */
async function asGuestByLink(app = tasksApp): Promise<Way> {
  const { held, holdingDrafts } = heldDrafts()
  const server = await startSignalingServer({ port: 0 })
  const options = { storage: 'memory', cacheBytes: smallCacheBytes, rules: appRules('wide', held, app) } as const
  const owner = await openRoom({ ...options, via: `${server.url}/signal`, witness: false, onEvent() {} })
  const link = await owner.cluster.guestLink({ as: 'visitor' })
  const db = (await openRoom({ ...options, link, mutators: app.mutators } as unknown as RoomOptions)) as unknown as App
  const close = async (): Promise<void> => {
    await db.close()
    await owner.close()
    await server.close()
  }
  return { name: 'guest by link', db, elsewhere: owner as unknown as App, ...inRealTime, holdingDrafts, close }
}

async function asGuestOfUse(app = tasksApp): Promise<Way> {
  const hosted = await startHosted(appRules('wide', undefined, app))
  await hosted.host.rooms.create('app')
  const elsewhere = await hosted.host.use('app', own => own as unknown as App)
  return new Promise((resolve, reject) => {
    const run = (db: unknown) =>
      new Promise<void>(leave => {
        const close = async (): Promise<void> => {
          leave()
          await hosted[Symbol.asyncDispose]()
        }
        resolve({ name: 'guest of host.use', db: db as App, elsewhere, ...inRealTime, close })
      })
    hosted.host.use('app', run, { as: 'app:ada' }).catch(reject)
  })
}

async function asMemberOfTest(app = tasksApp): Promise<Way> {
  const { held, holdingDrafts } = heldDrafts()
  const test = await testHost(appRules('member', held, app))
  const db = (await test.as('app:ada', { mutators: app.mutators })) as unknown as App
  const elsewhere = test.db as unknown as App
  const signIn = async (user: string) => (await test.as(`app:${user}`, { mutators: app.mutators })) as unknown as App
  return { name: 'member of a test host', db, elsewhere, ...inRealTime, holdingDrafts, signIn, close: test.close }
}

/** Users in the host's own process. */
export const localWays = {
  'guest of host.use': asGuestOfUse,
  'member of a test host': asMemberOfTest,
} satisfies Partial<Record<WayName, () => Promise<Way>>>

export const nodeWays = {
  Node: inNode,
  follower: onFollower,
  'client whose holder changes': (app = tasksApp) => underChangingHolders(historyBytes, app),
  'control channel': throughControl,
  'hosted room': inHostedRoom,
  guest: (app = tasksApp) => asGuest('guest', 'wide', app),
  'guest of a host': asGuestOfHost,
  'guest by link': asGuestByLink,
  'member with a login': (app = tasksApp) => asGuest('member with a login', 'member', app),
  'guest with narrow rights': (app = tasksApp) => asGuest('guest with narrow rights', 'narrow', app),
} satisfies Partial<Record<WayName, () => Promise<Way>>>
