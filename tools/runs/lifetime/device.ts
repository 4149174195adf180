/**
 * A user's device: its storage, its line, its login and its pages. In a browser, tabs share the
 * store through a holder. Otherwise the app is one process, as in Node.
 */
import type { SimulatedDisk } from '../../../platform/simulation/disk/disk.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { DatabaseEvent } from '../../../src/index.ts'
import { SimulatedBrowser, type SimulatedTab } from '../workloads/tabs/browser.ts'
import { type AppDatabase, collectionsOf, jobsOf } from './app.ts'
import { serving } from './audience-rules.ts'
import { type Context, said } from './context.ts'
import { type Course, footingOf, isChanging, withFooting } from './course.ts'
import { Line, type Listener } from './line.ts'
import { idOf, Login } from './login.ts'
import { type OnConflict, type Opening, openMember, openPeer, openRoom, openStore } from './open.ts'
import type { Excuse } from './oracle/excuses.ts'
import type { Edit } from './oracle/history.ts'
import { hasShownData } from './oracle/presence.ts'
import { Page } from './page.ts'
import { Profile } from './profile.ts'
import { addedBy, type Change, type Release } from './releases.ts'

/** Where the app opens its database. `apart`: alone, until it brings its data into the room. */
export type Place =
  | { readonly type: 'alone' | 'apart' }
  | { readonly type: 'link'; readonly link: string }
  | { readonly type: 'host'; readonly user: string; readonly listener: () => Listener | undefined }

interface Running {
  readonly tab: SimulatedTab | undefined
  readonly process: SimulatedProcess
  end(): void
}

export class Device {
  readonly name: string
  readonly line: Line
  readonly login: Login
  place: Place
  /** For the openings from now on. */
  onConflict: OnConflict
  /** What its cache has. */
  release: Release
  /** `busy`: an event closes, freezes or restarts it, and other such events leave it alone. */
  state: 'free' | 'busy' | 'frozen' = 'free'
  /** Until when each disturbance of its pages has lasted. */
  readonly delays = new Map<Excuse, number>()
  course: Course = { type: 'stays' }
  /** A page has heard that the room has another history, and the app has yet to decide. */
  hasConflict = false
  private readonly context: Context
  private readonly process: SimulatedProcess
  private readonly browser: SimulatedBrowser | undefined
  private readonly profile: Profile
  private readonly running = new Map<Page, Running>()
  private readonly counts = { pages: 0, stores: 0, queues: 0, absences: 0, backups: 0, cores: 0 }
  private aheadMs = 0
  /** The latest time that the clock has shown at an edit, and at one before the last restore. */
  private readonly editedMs = { ever: 0, beforeRestore: 0 }
  /** The drafts that were made while the clock was behind the latter, and their successors. */
  private readonly backdated: Edit[] = []

  constructor(context: Context, name: string, place: Place, original?: Device) {
    const { cluster } = context
    const isBrowser = original?.hasTabs ?? cluster.world.random(`kind of ${name}`).chance(0.6)
    this.context = context
    this.name = name
    this.place = place
    this.release = context.published
    this.process = cluster.world.process(name, { kind: isBrowser ? 'tab' : 'node' })
    this.profile = new Profile(cluster.world.process(`${name} profile`))
    this.line = new Line(context, name)
    this.login = new Login(context)
    context.tell(`${name} uses ${isBrowser ? 'a browser' : 'Node'}`)
    if (!isBrowser) return
    this.browser = new SimulatedBrowser(cluster, name)
    this.browser.startPeer = () => this.openStore(this.process)
    this.browser.onError = error => {
      for (const page of this.pages) page.fail(error)
    }
  }

  get pages(): Page[] {
    return [...this.running.keys()]
  }

  get db(): AppDatabase | undefined {
    return this.pages[0]?.db
  }

  get hasTabs(): boolean {
    return this.browser !== undefined
  }

  get disks(): SimulatedDisk[] {
    return [this.process.disk, this.profile.process.disk]
  }

  get isApart(): boolean {
    return this.place.type === 'apart'
  }

  /** Its calls may reach its own data, because a join that fails is taken back. */
  get isOutside(): boolean {
    const cluster = footingOf(this.course) === 'enters' ? this.db?.cluster : undefined
    if (cluster !== undefined && cluster.members().length > 1) this.course = withFooting(this.course, 'stays')
    return this.isApart || footingOf(this.course) === 'enters'
  }

  get hasShownData(): boolean {
    const { history, nowMs } = this.context
    return this.pages.some(({ viewer }) => hasShownData(history, viewer.store, nowMs))
  }

  get isGuest(): boolean {
    return this.place.type === 'host' && this.context.plan.guests?.includes(this.place.user) === true
  }

  get isCutOff(): boolean {
    return this.place.type === 'host' && this.line.state !== 'up'
  }

  get isMergingIntoHost(): boolean {
    return this.place.type === 'host' && this.onConflict === 'merge' && this.line.state !== 'offline'
  }

  get isMergingSlowly(): boolean {
    const { line } = this
    return this.isMergingIntoHost && line.state === 'up' && line.shape.bytesPerMs <= 300
  }

  /** The app has ended that call itself, by a leave, a switch or a cancelled join. */
  isEndedByLeave(error: unknown): boolean {
    return isChanging(this.course) && isHarmonyError(error, 'NOT_MEMBER')
  }

  open(): Page {
    const { context, name, place, release, profile, onConflict, line } = this
    const tab = this.browser?.open()
    const process = tab?.process ?? this.process
    if (!process.running) process.restart()
    const { clock, random } = process.platform
    let end = (): void => {}
    const opening: Opening = {
      clock,
      random,
      profile,
      onConflict,
      isLocal: this.isLocal,
      collections: collectionsOf(release, context.installationOn(name)),
      jobs: jobsOf(context.noteJob),
      ended: new Promise<void>(resolve => {
        end = resolve
      }).then(() => line.closeSocketsOf(clock)),
      store: () => tab?.opened ?? this.openStore(process),
      onEvent: event => this.onEvent(page, event),
    }
    const db =
      place.type === 'host'
        ? openMember(opening, {
            user: idOf(place.user),
            token: () => this.login.token(place.user, clock),
            isOffline: () => line.state === 'offline',
            openSocket: (_, events) => line.connect(clock, place.listener(), events),
          })
        : place.type === 'link' && onConflict === undefined && context.traits.includes('openRoom')
          ? openRoom(opening, place.link, context.traits.includes('guest links') ? serving(process) : undefined)
          : openPeer(opening, place.type === 'link' ? place.link : undefined)
    const page: Page = new Page(context, this, { ...this.nextViewer(), device: name, release }, db)
    // The forked copy of another user refuses the opening.
    db.catch(error => {
      if (page.state.type === 'failed' && place.type === 'host' && isHarmonyError(error, 'ROOM_CONFLICT'))
        this.hasConflict = true
    })
    if (onConflict === 'merge') context.history.merging.add(name)
    this.running.set(page, { tab, process, end })
    this.setClock(this.aheadMs)
    this.excuseBackdated(page)
    context.tell(`  ${page.viewer.name} opens with release ${release.length}${this.isGuest ? ', as a guest' : ''}`)
    return page
  }

  /** Ends pages at once, as a reload does. `lost`: the power fails. */
  kill(pages = this.pages, cache: 'lost' | 'kept' = 'kept'): void {
    for (const page of pages.toReversed()) {
      const running = this.running.get(page)
      if (running === undefined) continue
      this.running.delete(page)
      page.state = { type: 'ended' }
      if (running.tab === undefined) running.process.crash(cache)
      else this.browser!.kill(running.tab, cache)
      running.end()
    }
    if (this.running.size === 0) this.profile.stop(cache)
  }

  async close(): Promise<void> {
    for (const page of this.pages) {
      const { db } = page
      page.state = { type: 'ended' }
      if (db !== undefined) await this.context.within(20_000, db.close()).catch(this.context.failure('call', 'close'))
    }
    this.kill()
  }

  /** @param isWarned Tabs hear of it, and give up the store first. */
  async freeze(ms: number, isWarned: boolean): Promise<void> {
    const frozen = [...this.running.values()]
    this.state = 'frozen'
    for (const { tab, process } of frozen.toReversed()) {
      if (tab === undefined) process.freeze()
      else this.browser![isWarned ? 'freeze' : 'hang'](tab)
    }
    await this.context.sleep(ms)
    for (const { tab, process } of frozen) {
      if (tab === undefined) process.thaw()
      else this.browser!.thaw(tab)
    }
  }

  setClock(aheadMs: number): void {
    this.aheadMs = aheadMs
    for (const { process } of [{ process: this.process }, ...this.running.values()])
      this.context.setClock(process, aheadMs)
    if (aheadMs === 0) this.context.probes.delete(this.noteWrongLeader)
    else this.context.probes.add(this.noteWrongLeader)
  }

  /** A page runs jobs before it has opened, and may lead then. */
  private readonly noteWrongLeader = (): void => {
    const mayLead = ({ db, state }: Page) => state.type === 'opening' || db?.cluster.status().role === 'leader'
    if (this.place.type !== 'host' && this.pages.some(mayLead)) this.context.timeTrustedSinceMs = this.context.nowMs
  }

  onDraft(edit: Edit): void {
    const { context, editedMs, backdated } = this
    const wallMs = context.wallMs + this.aheadMs
    editedMs.ever = Math.max(editedMs.ever, wallMs)
    if (wallMs <= editedMs.beforeRestore || backdated.at(-1)?.queue === edit.queue) backdated.push(edit)
  }

  /**
   * A page cannot tell the backdated drafts that it finds from those of the backup, unless the
   * restored outbox has committed a new draft before.
   */
  private excuseBackdated({ viewer }: Page): void {
    const edits = this.context.history.edits.filter(({ queue }) => queue === viewer.queue)
    if (edits.some(({ outcome }) => outcome?.type === 'committed')) return
    for (const edit of edits)
      if (edit.outcome === undefined && this.backdated.includes(edit)) edit.excuses.add('backdated draft')
  }

  /** While no page runs. */
  moveTo(place: Place): void {
    // The copy of one member replaces that of another.
    if (place.type === 'host' && this.place.type === 'host') this.counts.stores++
    if (place.type === 'apart') this.counts.absences++
    if (this.isApart) this.course = withFooting(this.course, place.type === 'link' ? 'enters' : 'stays')
    this.place = place
  }

  /** While no page runs. */
  wipe(): void {
    for (const disk of this.disks) disk.wipe()
    this.profile.texts = new Map()
    this.counts.stores++
    this.counts.queues++
  }

  /** Copies all storage at one moment. The result puts it back, while no page runs. */
  backUp(): () => void {
    const texts = new Map(this.profile.texts)
    const copies = this.disks.map(disk => {
      const copy = this.context.cluster.world.process(`${this.name} backup ${++this.counts.backups}`).disk
      copy.copyFrom(disk)
      return [disk, copy] as const
    })
    return () => {
      this.wipe()
      this.editedMs.beforeRestore = this.editedMs.ever
      this.profile.texts = texts
      for (const [disk, copy] of copies) disk.copyFrom(copy)
    }
  }

  /** Another device with the same storage. */
  copy(name: string): Device {
    const copy = new Device(this.context, name, this.place, this)
    copy.release = this.release
    copy.profile.texts = new Map(this.profile.texts)
    for (const [at, disk] of copy.disks.entries()) disk.copyFrom(this.disks[at]!)
    return copy
  }

  dispose(): void {
    this.kill()
    this.browser?.dispose()
  }

  /** Half of the apps that stay alone import `harmonydb/local`. */
  private get isLocal(): boolean {
    const { setup, seed } = this.context.plan
    return setup === 'alone' && seed % 2 === 0
  }

  /** Every third time, a holder of the main entry serves a local app, with the same files. */
  private openStore(process: SimulatedProcess) {
    return openStore(process, this.isLocal && ++this.counts.cores % 3 !== 0)
  }

  private nextViewer() {
    const { name, place, release, counts, context } = this
    // A peer keeps its store and its outbox when it joins. A member has others beside them.
    const absence = this.isApart && !context.hasPeers ? counts.absences : ''
    const owner = `${name}/${place.type === 'host' ? place.user : absence}`
    const unknown = Object.entries(addedBy).filter(([change]) => !release.includes(change as Change))
    return {
      name: `${name}'s page ${++counts.pages}`,
      user: place.type === 'host' ? place.user : undefined,
      isGuest: this.isGuest,
      store: `${owner}/${this.isGuest ? `page ${counts.pages}` : counts.stores}`,
      queue: `${owner}/${counts.queues}`,
      hidden: unknown.map(([, register]) => `.${register}`),
      openedMs: context.nowMs,
    }
  }

  private onEvent(page: Page, event: DatabaseEvent): void {
    if (event.type === 'replaced') this.context.notify(this.name)
    if (event.type !== 'error' || page.state.type === 'ended') return
    this.context.tell(`  ${page.viewer.name} hears of ${said(event.error)}`)
    if (event.error.code === 'REFUSED') this.context.history.lostTimers.add(this.name)
    if (event.error.code === 'ROOM_CONFLICT' || event.error.code === 'CORRUPT') this.hasConflict = true
  }
}
