/** A device that sells seats: one process of Node, or one tab with its worker. */
import type { SimulatedProcess } from '../../../../platform/simulation/process.ts'
import type { ClusterStatus, Database, Draft, JoinOptions, Transaction } from '../../../../src/api/types.ts'
import { openDrafts } from '../../../../src/app/drafts/open-drafts.ts'
import { isHarmonyError } from '../../../../src/base/errors.ts'
import type { SeededRandom } from '../../../../src/base/random.ts'
import { assemble, createLivePage, rooms } from '../../../../src/index.ts'
import { decodeLink } from '../../../../src/kv/encoding/link.ts'
import { SimulatedBrowser } from '../../workloads/tabs/browser.ts'
import { type Context, said } from '../context.ts'
import type { Limits } from '../impatience.ts'
import { type OnConflict, openStore, via } from '../open.ts'
import type { Purchase, SeatHistory, Side, Stay } from '../oracle/seats.ts'
import { Profile } from '../profile.ts'

/** A seat's value is the position of its purchase in the history. */
async function sell(tx: Transaction, { seat, purchase }: { seat: number; purchase: number }): Promise<void> {
  if ((await tx.get(['seat', seat])) !== undefined) throw new SoldOut()
  tx.put(['seat', seat], purchase)
}

class SoldOut extends Error {}

interface Shop extends Omit<Database, 'mutate'> {
  readonly mutate: { sell(order: Parameters<typeof sell>[1]): Draft }
}

/** How a page gets into the room: by the option `cluster`, by calling `join`, or not at all. */
export type Entry = 'option' | 'call' | 'none'

interface Page {
  db: Shop | undefined
  /** Customers come once the app has asked for the room. */
  isSelling: boolean
  isLooking: boolean
  end(): void
}

export class Seller {
  readonly name: string
  readonly browser: SimulatedBrowser | undefined
  link = ''
  isByName: boolean
  /** Of its joins from now on. */
  options: { onConflict?: OnConflict; bootstrap?: true }
  /** As `Purchase.situation`. */
  situation: string | undefined
  /** What its last local read has shown. */
  shown: ReadonlySet<Purchase> = new Set()
  stay: Stay | undefined
  /** A scene needs the outcome of its call, so no mishap ends that. */
  isBusy = false
  /** Its page has heard of `ROOM_CONFLICT`. */
  hasConflict = false
  private readonly context: Context
  private readonly history: SeatHistory
  private readonly random: SeededRandom
  private readonly process: SimulatedProcess
  private readonly profile: Profile
  private page: Page | undefined
  private lastSide: Side | undefined
  private outages = 0

  constructor(context: Context, history: SeatHistory, name: string) {
    const { world } = context.cluster
    this.context = context
    this.history = history
    this.name = name
    this.random = world.random(`seller ${name}`)
    const isBrowser = this.random.chance(0.5)
    this.isByName = this.random.chance(0.5)
    this.options = this.usualOptions
    this.process = world.process(name, { kind: isBrowser ? 'tab' : 'node' })
    this.profile = new Profile(world.process(`${name} profile`))
    context.tell(`${name} uses ${isBrowser ? 'a browser' : 'Node'}`)
    if (!isBrowser) return
    this.browser = new SimulatedBrowser(context.cluster, name)
    this.browser.startPeer = () => openStore(this.process)
    this.browser.onError = context.crash
  }

  get usualOptions(): Seller['options'] {
    return this.context.traits.includes('a merge at each start') ? { onConflict: 'merge' } : {}
  }

  get db(): Shop | undefined {
    return this.page?.db
  }

  get status(): ClusterStatus | undefined {
    return this.db?.cluster.status()
  }

  /** The last that it has belonged to. A forked peer has a cluster of its own. */
  get side(): Side | undefined {
    this.lastSide = this.history.sides.get(this.status?.clusterId ?? '') ?? this.lastSide
    return this.lastSide
  }

  get isOn(): boolean {
    return this.page !== undefined
  }

  get isOnline(): boolean {
    return this.outages === 0
  }

  /** It has the data of a room that can commit. */
  get isWell(): boolean {
    const { health, merge, witness = 'ok' } = this.status ?? {}
    return health === 'ok' && merge === undefined && witness === 'ok'
  }

  private get hasDrafts(): boolean {
    return this.context.traits.includes('offline sales')
  }

  private get room() {
    const { room, secret } = decodeLink(this.link)
    const { bootstrap, onConflict } = this.options
    return this.isByName
      ? { room, secret, signaling: via, onConflict, ...(bootstrap && { bootstrap }) }
      : { link: this.link, onConflict }
  }

  /**
   * Resolves once the page is open, or has failed to open. An app with drafts names its room first.
   */
  async start(entry: Entry = this.hasDrafts || this.random.chance(0.7) ? 'option' : 'call'): Promise<void> {
    const { context, process, name } = this
    const tab = this.browser?.open()
    if (tab === undefined && !process.running) process.restart()
    const { clock, random } = (tab?.process ?? process).platform
    let onEnded = (): void => {}
    const ended = new Promise<void>(resolve => {
      onEnded = resolve
    })
    const end = (): void => {
      if (tab === undefined) process.crash('kept')
      else this.browser!.kill(tab)
      onEnded()
    }
    const page: Page = { db: undefined, isSelling: false, isLooking: false, end }
    this.page = page
    this.hasConflict = false
    context.tell(`${name} opens${entry === 'option' ? ` with ${this.described}` : ''}`)
    const open = async (): Promise<void> => {
      const core = await (tab?.opened ?? openStore(process))
      core.events(event => {
        if (event.type !== 'error' || this.page !== page) return
        context.tell(`  ${name} hears of ${said(event.error)}`)
        this.hasConflict ||= event.error.code === 'ROOM_CONFLICT'
      })
      const db = await assemble(core, {
        rooms,
        layers: { collections: undefined, live: createLivePage, random },
        onEvent: undefined,
        cluster: entry === 'option' ? this.room : undefined,
        openDrafts: this.hasDrafts
          ? async db => {
              const outbox = await this.profile.openOutbox('outbox', { clock, ended })
              await openDrafts(db, { core, outbox, mutators: { sell }, offline: true, random, onEvent: undefined })
            }
          : undefined,
      })
      page.db = db as unknown as Shop
      page.isSelling = entry === 'option'
      if (entry === 'call' && this.page === page) void this.join()
    }
    const opening = open().catch(error => {
      this.fail('the opening', error)
      if (this.page === page) this.kill()
    })
    await Promise.race([opening, ended])
  }

  kill(): void {
    this.endStay()
    this.page?.end()
    this.page = undefined
    this.profile.stop('kept')
  }

  /** A sole voter that closes hands its vote on. */
  async close(): Promise<void> {
    this.endStay()
    const { page } = this
    const db = page?.db
    if (page !== undefined) page.db = undefined
    if (db !== undefined && this.browser === undefined) await this.context.within(20_000, db.close())
    this.kill()
  }

  /** Returns the function that ends this outage. */
  goOffline(): () => void {
    const { network } = this.context.cluster.world
    const change = (by: number): void => {
      this.endStay()
      this.outages += by
      this.context.tell(`${this.name} is ${this.isOnline ? 'online' : 'offline'}`)
      if (this.isOnline) network.heal(this.name)
      else network.isolate(this.name)
      network.signaling.setReachable(this.name, this.isOnline)
    }
    change(1)
    return () => change(-1)
  }

  endStay(): void {
    if (this.stay !== undefined) this.stay.untilMs = this.context.nowMs
    this.stay = undefined
  }

  /** Resolves with whether it has succeeded. */
  async join(limits: Limits = {}): Promise<boolean> {
    const { page, context, name } = this
    if (page?.db === undefined) return false
    context.tell(`${name} joins with ${this.described}`)
    this.endStay()
    page.isSelling = true
    try {
      const { cluster } = page.db
      const { link, ...options } = { ...this.room, ...limits }
      await (link === undefined ? cluster.join(options as JoinOptions) : cluster.join(link, options))
      context.tell(`  ${name} has joined`)
      return true
    } catch (error) {
      this.fail('the join', error)
      return false
    }
  }

  /** The first device has created its room without `join`. */
  openTill(): void {
    this.page!.isSelling = true
  }

  sell(seat: number): void {
    const { page, context, history, random, name, situation } = this
    const db = page?.db
    if (db === undefined || !page?.isSelling) return
    const isRepeated = history.purchases.some(one => one.seat === seat && one.confirmedMs !== undefined)
    const made: Purchase = {
      seat,
      device: name,
      madeMs: context.nowMs,
      situation,
      isRepeated,
      side: this.side,
      clusters: [],
      asksMerge: false,
    }
    const notePlace = (): void => {
      made.clusters.push(db.cluster.status().clusterId)
      made.asksMerge ||= this.options.onConflict === 'merge'
    }
    notePlace()
    const order = { seat, purchase: history.purchases.push(made) - 1 }
    const limit = { timeoutMs: random.pick([500, 2000, 2000, 10_000, 10_000, Number.POSITIVE_INFINITY]) }
    const way = random.pick(['transaction', 'put', this.hasDrafts ? 'draft' : 'transaction'] as const)
    const calls = {
      transaction: () => db.transaction(tx => sell(tx, order), limit),
      put: () => db.put(['seat', seat], order.purchase, { ...limit, ifVersion: null }),
      draft: () => db.mutate.sell(order).committed,
    }
    calls[way]().then(
      () => {
        if (this.page !== page) return
        made.confirmedMs = context.nowMs
        notePlace()
        context.tell(`  ${name} sells seat ${seat} by a ${way}, in ${made.clusters[1]}`)
      },
      error => error instanceof SoldOut || isHarmonyError(error) || context.crash(error),
    )
  }

  /** Reads its own copy. Resolves with whether that has succeeded. */
  async look(): Promise<boolean> {
    const { page } = this
    if (page?.db === undefined || page.isLooking) return false
    page.isLooking = true
    const scan = page.db.scan({ prefix: ['seat'] }, { consistency: 'local', timeoutMs: 1000 })
    const rows = await scan.toArray().catch(error => void (isHarmonyError(error) || this.context.crash(error)))
    page.isLooking = false
    if (rows !== undefined) this.shown = new Set(rows.map(({ value }) => this.history.purchases[value as number]!))
    return rows !== undefined
  }

  fail(subject: string, error: unknown): void {
    if (isHarmonyError(error)) this.context.tell(`  ${subject} of ${this.name} fails with ${said(error)}`)
    else this.context.crash(error)
  }

  private get described(): string {
    const { bootstrap, onConflict } = this.options
    return [this.isByName ? "the room's name" : 'the link', bootstrap && 'bootstrap', onConflict]
      .filter(Boolean)
      .join(', ')
  }
}
