/** The simulated devices of one case: the user's pages, and the peer or host that has the data. */
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { type GuestCore, openGuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { Profile } from '../../../tools/runs/lifetime/profile.ts'
import { room } from '../../released/app.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { runDrained } from '../drained-run.ts'
import { GuestWorld } from '../guests/guest-world.ts'
import { ofTab } from '../members/member-run.ts'
import type { Build } from '../releases/mixed-builds.ts'
import type { Role } from './draw/cases.ts'
import type { App } from './model/app.ts'
import { type Handle, mutators } from './paths.ts'
import { collectionsOf, Generator } from './validators.ts'

export interface Page {
  readonly db: Handle
  readonly outbox: Outbox
  /** Keeps the page from sending its drafts, until the returned function is called. */
  hold(): () => void
  /** Ends the hold with which the page was opened. */
  send(): void
  close(): Promise<void>
}

const caseMsMax = 120_000
const cacheBytes = 256 * 1024
export const limits = { requestsPerSecond: 1e4, requestsBurst: 1e4, writesPerSecond: 1e4, writesBurst: 1e4 }

export const isHosted = (role: Role): boolean => role === 'member' || role === 'guest'

/** A build loads some of its code in real time, which does not pass in a simulation. */
export async function preload(build: Build): Promise<void> {
  const app: App = { library: 'zod', shape: { type: 'object', fields: [] }, indexes: {}, convert: one => one }
  await build.collectionLayer(collectionsOf(app, new Generator()) as never).load?.(true)
}

export class Site {
  readonly generator = new Generator()
  /** Another user's database. It reads what is stored, without warming the caches of the page. */
  other!: Handle
  private readonly role: Role
  private readonly cluster = simulate('laws')
  private readonly process = this.cluster.world.process('device')
  private readonly server = this.cluster.peer('server', { cacheBytes })
  private readonly profile = new Profile(this.cluster.world.process('profile'))
  private readonly guests = new GuestWorld(this.cluster, 'laws')
  private readonly declared = new Map<App, unknown>()
  private build: Build
  private store!: Core
  private hasReplica = false
  private rulesVersion = 0

  constructor(role: Role, build: Build) {
    this.role = role
    this.build = build
  }

  run<T>(work: Promise<T>): Promise<T> {
    return runDrained(this.cluster, work, caseMsMax)
  }

  /** Lets a commit or a draft reach every screen. */
  settle(): Promise<void> {
    return this.pause(this.role === 'alone' ? 60 : 250)
  }

  pause(ms: number): Promise<void> {
    return sleepIn(this.cluster, ms)
  }

  async start(app: App): Promise<void> {
    if (this.role !== 'guest') await this.openStore()
    if (this.role !== 'alone') {
      await this.server.start()
      await this.server.enter({ ...room, bootstrap: true })
    }
    if (this.role === 'follower') await this.build.createDatabase(this.store, undefined, {}).cluster.join(room)
    await this.deploy(app)
  }

  /** Gives the host and the other user this release. Only a lone device can change its build. */
  async deploy(app: App, build = this.build): Promise<void> {
    this.guests.leave(this.server)
    await this.other?.close()
    if (build !== this.build) {
      await this.store.close()
      this.process.crash('kept')
      this.process.restart()
      this.build = build
      await this.openStore()
    }
    this.other = this.databaseOn(ofTab(this.role === 'alone' ? this.store : coreOf(this.server)), app, true)
    if (isHosted(this.role)) await this.guests.serve(this.server, this.rulesOf(app), undefined, this.other as never)
  }

  /** Opens a tab. All tabs share one outbox. */
  async open(app: App, held?: 'held'): Promise<Page> {
    const { clock, random } = this.process.platform
    const guest = isHosted(this.role) ? await this.connect() : undefined
    const core = guest ?? ofTab(this.store)
    const db = this.databaseOn(core, app, guest === undefined)
    const outbox = await this.profile.openOutbox('outbox', { clock, ended: new Promise(() => {}) })
    const { exclusively } = outbox
    let released = Promise.resolve()
    outbox.exclusively = work => released.then(() => exclusively(work))
    const hold = (): (() => void) => {
      let release = (): void => {}
      released = new Promise(resolve => {
        release = resolve
      })
      return release
    }
    const send = held ? hold() : () => {}
    await this.build.openDrafts(db, { core, outbox, mutators, random, ...(guest && { elsewhere: draftsOf(guest) }) })
    return { db, outbox, hold, send, close: () => db.close() }
  }

  private async openStore(): Promise<void> {
    const { platform, directory, rendezvous } = this.process
    const options = { platform, directory, storageKind: 'simulation', cacheBytes, rendezvous: () => [rendezvous] }
    this.store = await this.build.openLocalCore(options)
  }

  protected collectionsOf(app: App): never {
    if (!this.declared.has(app)) this.declared.set(app, collectionsOf(app, this.generator))
    return this.declared.get(app) as never
  }

  private databaseOn(core: Core | GuestCore, app: App, isPeer: boolean): Handle {
    const { createDatabase, collectionLayer, createLivePage } = this.build
    const collections = collectionLayer(this.collectionsOf(app), () => {}, isPeer)
    return createDatabase(core, undefined, { collections, live: createLivePage }) as unknown as Handle
  }

  protected rulesOf(app: App): Rules {
    return {
      ...strict,
      version: ++this.rulesVersion,
      collections: this.collectionsOf(app),
      access: () => (this.role === 'member' ? 'member' : 'guest'),
      read: () => ({ things: true }),
      write: { things: { collection: 'things', allow: () => true } },
      calls: withAnyArgs(mutators),
      guests: { limits },
    }
  }

  private connect(): Promise<GuestCore> {
    const { clock, random } = this.process.platform
    return openGuestCore(this.guests.address, new Uint8Array(32), {
      clock,
      random,
      openSocket: (_, events) => this.guests.connect('user', events),
      device: {
        hasReplica: async () => this.hasReplica,
        noteReplica: async () => {
          this.hasReplica = true
        },
        open: host => Replica.open(ofTab(this.store), host),
      },
    })
  }
}
