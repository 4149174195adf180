/**
 * The workload `lifetime`: sets up an app and its devices, plays the events of a plan, lets
 * everything settle, and gives the history to the oracle. See
 * docs/internals/simulation.md#the-lifetime-of-an-app.
 */

import { simulate } from '../../../platform/simulation/cluster.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { CellWorld } from '../hosts/cell.ts'
import { HostMachine } from '../hosts/machine.ts'
import { type AppDatabase, readItems, readRoom, sharedNotes, wholeNote } from './app.ts'
import { Audience } from './audience.ts'
import { Bills, readTraces } from './bills.ts'
import { callBefore } from './caller.ts'
import { insertCards, readCards } from './cards.ts'
import { Context, said } from './context.ts'
import { Device, type Place } from './device.ts'
import { diaryOf, entryOf } from './diary.ts'
import { drive, type LifetimeRun } from './drive.ts'
import { bodyOf, essayId } from './essay.ts'
import { appEvents } from './events/app.ts'
import { connectionEvents } from './events/connection.ts'
import { copyEvents } from './events/copy.ts'
import { deviceEvents } from './events/device.ts'
import { hostEvents } from './events/host.ts'
import { importEvents } from './events/import.ts'
import { linkEvents } from './events/link.ts'
import { mistakeEvents } from './events/mistakes.ts'
import { moveEvents, tryOldLinks } from './events/moves.ts'
import { newcomerEvents } from './events/newcomer.ts'
import { ownRoomEvents } from './events/own-room.ts'
import { type Events, occupy } from './events/scene.ts'
import { witnessEvents } from './events/witness.ts'
import { type Limits, repair } from './impatience.ts'
import { badItem, hasItems } from './items.ts'
import { callLedger, insistOnCommit } from './ledger.ts'
import { tickets } from './lookups.ts'
import { via } from './open.ts'
import { isSettled, judge } from './oracle/verdict.ts'
import type { Page } from './page.ts'
import { pay, readTill, waitingOn } from './payments.ts'
import { type AppEvent, deviceNames, hasRelay, kindsWithLookups, type LifeEvent, type LifetimePlan } from './plan.ts'
import { postId } from './post.ts'
import { checkQueries } from './queries.ts'
import { columnsOf, type Fields, type Release, valuesOf, versionsOf } from './releases.ts'
import { runSeats } from './seats/run.ts'
import { Server } from './server.ts'
import { hasTurn, readTicks, takeTurn } from './turns.ts'
import { watch } from './watchful.ts'
import { Witness } from './witness.ts'

const events: Required<Events> = {
  ...appEvents,
  ...deviceEvents,
  ...copyEvents,
  ...importEvents,
  ...connectionEvents,
  ...hostEvents,
  ...linkEvents,
  ...moveEvents,
  ...ownRoomEvents,
  ...newcomerEvents,
  ...mistakeEvents,
  ...witnessEvents,
}

/** The trait, the name of its random stream, and the call. */
const waitingCalls = [
  ['payments', 'payment', pay],
  ['locks', 'turn', takeTurn],
] as const

const lookEveryMs = 1500
/** How long users bear a page that has failed, or that reports a conflict. */
const patienceMs = 5000
/** Longer than any backoff. Each waiting draft adds its own time. */
const settleMs = 150_000

export const runLifetime = (plan: LifetimePlan): Promise<LifetimeRun> =>
  plan.setup === 'seats' ? runSeats(plan) : new Life(plan).run()

class Life {
  private readonly context: Context
  private readonly server: Server | undefined
  private readonly witness: Witness | undefined
  private readonly devices: Device[] = []
  private readonly faults: Record<string, number> = {}
  /** Has recovered from a lost vote. It keeps its data, and the others call `join`. */
  private survivor: Device | undefined
  private audience: Audience | undefined
  private bills: Bills | undefined

  constructor(plan: LifetimePlan) {
    const cell = plan.setup === 'cell' ? new CellWorld(plan.seed) : undefined
    const cluster = cell?.cluster ?? simulate(plan.seed, { network: { relay: hasRelay(plan.seed) } })
    const machines = plan.setup === 'host' ? [new HostMachine(cluster, 'host')] : cell?.machines
    this.context = new Context(plan, cluster)
    this.server = machines && new Server(this.context, machines)
    this.witness = plan.setup === 'witness' ? new Witness(this.context) : undefined
  }

  async run(): Promise<LifetimeRun> {
    const { context, faults } = this
    const { plan, cluster, history } = context
    await drive(context, () => this.live()).catch(context.crash)
    for (const error of this.witness?.machine.errors ?? []) context.crash(error)
    const { edits, screens, restores } = history
    const refusals = edits.filter(({ outcome }) => outcome?.type === 'refused').length
    const calls = history.ledger.filter(({ answer }) => answer !== undefined).length
    const { violations, counts } = judge(history)
    const run = {
      seed: plan.seed,
      setup: plan.setup,
      violations: [...context.crashes, ...violations],
      story: [...context.story],
      faults,
      judged: {
        edits: edits.length,
        refusals,
        screens: screens.filter(one => !one.excuse).length,
        restores: restores.length,
        calls,
      },
      counts,
      virtualMs: cluster.nowMs,
      days: Math.round(context.skippedMs / 86_400_000),
      hash: cluster.hash,
    }
    for (const device of this.devices) device.dispose()
    this.audience?.dispose()
    return run
  }

  private readonly placeOf = (user: string): Place => {
    if (this.server !== undefined) return { type: 'host', user, listener: this.server.listener }
    const { link } = this.context
    return link === undefined ? { type: 'alone' } : { type: 'link', link }
  }

  private get pages(): Page[] {
    return this.devices.flatMap(({ pages }) => pages)
  }

  private get isWatched(): boolean {
    return this.context.hasPeers && this.context.traits.includes('watchful users')
  }

  private async live(): Promise<void> {
    const { context } = this
    await this.setUp()
    if (context.traits.includes('guest links')) this.audience = await Audience.invite(context, this.devices)
    if (context.traits.includes('bills')) this.bills = new Bills(context, this.devices)
    this.watchScreens().catch(context.crash)
    for (const [, name, call] of waitingCalls.filter(([trait]) => context.traits.includes(trait)))
      for (const event of context.plan.schedule)
        callBefore(context, this.devices, event, seededRandom(`${name} ${event.seed}`), call).catch(context.crash)
    await Promise.all([
      ...context.plan.schedule.map(event => this.play(event)),
      this.audience?.play(),
      this.bills?.play(),
    ])
    await this.finish()
    await this.audience?.finish()
  }

  private async setUp(): Promise<void> {
    const { context, devices, witness } = this
    const { setup, seed, schedule } = context.plan
    const movesLater = seed % 7 < 3 && schedule.some(({ kind }) => kind === 'witness-move')
    const isWitnessed = witness !== undefined && !movesLater
    if (context.traits.length > 0) context.tell(`the app has ${context.traits.join(', ')}`)
    await witness?.machine.start()
    await this.server?.setUp()
    for (const name of deviceNames.slice(0, setup === 'alone' ? 1 : seed % 5 === 0 ? 3 : 2)) {
      const device = new Device(context, name, this.placeOf(name))
      devices.push(device)
      const page = device.open()
      await this.settle()
      if (devices.length > 1) continue
      for (const id of sharedNotes) page.type(edit => wholeNote('insert', [], edit, id))
      if (hasItems(context.traits) && context.traits.includes('a bad document'))
        await page.db!.collections.items.insert(badItem)
      if (context.traits.includes('operators')) await page.db!.collections.posts.insert({ id: postId })
      if (context.traits.includes('typists')) await page.db!.collections.essays.insert({ id: essayId })
      if (context.traits.includes('cards')) await insertCards(page.db!)
      if (context.traits.includes('diaries')) await page.db!.collections.diary.insertMany(diaryOf('room'))
      if (this.isWatched || schedule.some(({ kind }) => kindsWithLookups.includes(kind)))
        await page.db!.put(tickets.key, tickets.first)
      await this.settle()
      if (context.hasPeers) context.link = await page.db!.cluster.share({ via, witness: isWitnessed })
      device.place = this.placeOf(name)
    }
    if (isWitnessed) witness.votesSinceMs = context.nowMs
  }

  private async play({ atMs, kind, target, forMs, seed }: LifeEvent): Promise<void> {
    const { context, devices, server, witness, placeOf, faults } = this
    await context.sleep(atMs)
    faults[kind] = (faults[kind] ?? 0) + 1
    context.history.events.add(kind)
    const span = { kind, fromMs: context.nowMs, untilMs: Number.POSITIVE_INFINITY }
    context.history.spans.push(span)
    const device = devices[target % devices.length]!
    if (witness !== undefined) this.useLedger(seed).catch(context.crash)
    await events[kind as AppEvent]({
      kind,
      context,
      devices,
      server,
      witness,
      placeOf,
      device,
      forMs,
      random: seededRandom(seed),
    })
    span.untilMs = context.nowMs
  }

  /** The read follows the commit at once, when another device is most likely to lack it. */
  private async useLedger(seed: number): Promise<void> {
    const { context, devices } = this
    const random = seededRandom(`ledger ${seed}`)
    if (random.chance(0.6)) await callLedger(context, random.pick(devices), 'append')
    await callLedger(context, random.pick(devices), 'read')
  }

  /** Users look at their pages, reload those that have failed, and decide conflicts. */
  private async watchScreens(): Promise<never> {
    const { context } = this
    for (;;) {
      if (this.isWatched) for (const device of this.devices) watch(context, device)
      await context.sleep(lookEveryMs)
      for (const device of this.devices) {
        if (device.state === 'frozen') continue
        for (const page of device.pages) page.look()
        if (device.state !== 'free') continue
        const isGivenUp = ({ state, viewer }: Page) =>
          state.type === 'failed' && context.nowMs - viewer.openedMs > patienceMs
        device.hasConflict ||= device.db?.cluster.status().witness === 'lost'
        if (device.hasConflict && device.course.type !== 'awaits link') this.decideConflict(device).catch(context.crash)
        else if (device.pages.some(isGivenUp)) await occupy({ context, device }, 'tries again', () => device.kill())
      }
    }
  }

  private decideConflict(device: Device): Promise<void> {
    const { context } = this
    const { onConflict } = context
    return occupy({ context, device }, `will end a conflict with ${onConflict}`, async () => {
      await context.sleep(patienceMs)
      context.decide(device.name)
      device.hasConflict = false
      if (this.witness !== undefined && device.db !== undefined) return this.witness.endConflict(device, onConflict)
      if (device === this.survivor || (await this.meetsLostVote(device))) return
      device.onConflict = onConflict
      const { db, place } = device
      // A peer may also decide on the open database. If that fails, its user reloads.
      const reloads = context.plan.seed % 2 === 0 && this.survivor === undefined
      if (db === undefined || place.type !== 'link' || reloads) return device.kill()
      if (onConflict === 'merge') context.history.merging.add(device.name)
      const join = (limits: Limits = {}) => db.cluster.join(place.link, { ...limits, onConflict })
      await repair(context, device, 'the join', join, () =>
        context.within(20_000, join()).catch(error => {
          context.failure('call', 'the join')(error)
          device.kill()
        }),
      )
    })
  }

  /** No join helps if the only voter has forgotten its vote: another peer has to recover first. */
  private async meetsLostVote(device: Device): Promise<boolean> {
    const { db, place, name } = device
    if (db === undefined || place.type !== 'link') return false
    const { self, health, room, waitingFor } = db.cluster.status()
    if (health !== 'no-quorum' || room === undefined) return false
    const { checks } = await db.cluster.diagnose()
    const voter = checks.find(({ step, result }) => step === 'members' && result === 'failed')?.subject
    // An absent voter fails that check, too.
    if (voter === undefined || waitingFor?.some(({ id }) => id === voter)) return false
    if (voter === self || this.survivor !== undefined) return true
    this.survivor = device
    const { context } = this
    context.tell(`${name} recovers, because the voter is an old copy`)
    await db.cluster.recover({ confirmDataLoss: true }).catch(context.failure('call', 'recover'))
    return true
  }

  private async finish(): Promise<void> {
    const { context, server, devices } = this
    const { newest, history } = context
    context.tell('the events end')
    if (server !== undefined && server.release.length < newest.length)
      await server.inTurn('the host gets the newest release', () => server.deploy(newest))
    for (const device of devices) {
      device.release = newest
      if (device.pages.some(({ viewer }) => viewer.release.length < newest.length))
        await occupy({ context, device }, 'gets the newest release', () => device.kill())
    }
    if (!(await this.settle())) return
    if (this.witness !== undefined) {
      // The room has one history again, so nothing excuses the loss of these commits.
      for (const loss of context.forks) loss.untilMs = Math.min(loss.untilMs, context.nowMs - 1)
      for (const device of devices) await insistOnCommit(context, device)
    }
    for (const device of devices) await this.recordConflicts(device)
    await this.bills?.finish()
    // The drafts of a user wait until that user has signed in again.
    for (const device of devices.filter(({ name }) => history.edits.some(e => e.queue.startsWith(`${name}/dee`)))) {
      await occupy({ context, device }, 'is signed in as dee', () => {
        device.kill()
        device.moveTo(this.placeOf('dee'))
      })
      if (!(await this.settle())) return
    }
    // Commits take time to reach all pages, jobs to run, and a dead connection to be noticed.
    let stuck: string[] = []
    // A guest gets a large photo whole with each commit of its note: 20 s on the narrowest line.
    // A peer outside the majority can be as far behind, because no commit has waited for it.
    const withPhotos = history.edits.filter(({ madeMs }) => madeMs >= context.largePhotosSinceMs)
    const backlogMs = context.plan.guests?.length || context.hasPeers ? withPhotos.map(() => 20_000) : []
    for (const waitMs of [2500, 10_000, 60_000, ...backlogMs]) {
      await context.sleep(waitMs)
      if (!(await this.settle())) return
      stuck = await this.recordEnd().then(
        () => [],
        error => [`the room cannot be read: ${said(error)}`],
      )
      if (stuck.length === 0 && isSettled(history)) break
    }
    history.stuck.push(...stuck)
    if (stuck.length === 0) await server?.rehearseRestore()
    await tryOldLinks(context)
  }

  /** A note that a merge lists with `VALIDATION` or `QUOTA` counts as refused, so needs a cause. */
  private async recordConflicts({ name, db }: Device): Promise<void> {
    const { context } = this
    const { newcomer, heldDeletions } = context.history
    const merged = context.history.edits.filter(({ device, isApart }) => device === name && isApart)
    if (db === undefined || (merged.length === 0 && !heldDeletions.some(({ device }) => device === name))) return
    for await (const { collection, id, value, code, message: reason } of db.cluster.conflicts()) {
      if (collection === 'diary' && newcomer?.device === name && value !== undefined) {
        context.tell(`  the entry ${id} is a conflict of a merge, with ${code}`)
        newcomer.conflicts.push({ entry: entryOf(value as Fields), code })
      }
      const edit = merged.find(({ text }) => text === `insert ${id}`)
      if (edit === undefined || (code !== 'VALIDATION' && code !== 'QUOTA')) continue
      const listed = valuesOf(columnsOf(edit.release as Release), `${id}`, value as Fields)
      const migrated = valuesOf(columnsOf(context.newest), `${id}`, value as Fields)
      const hasArguments = Object.entries(edit.writes).every(([at, one]) => (listed[at] ?? migrated[at]) === one)
      context.tell(`  edit ${edit.number} is a conflict of a merge: ${reason}`)
      edit.outcome = { type: 'refused', code, reason, hasArguments, atMs: context.nowMs }
      edit.isConflict = true
    }
  }

  private async recordEnd(): Promise<void> {
    const { context, server, devices } = this
    const read = async (db: AppDatabase) => ({
      ...(await readRoom(db, context.newest, context.traits)),
      ...(await readItems(db, context.traits)),
      diary: context.traits.includes('diaries')
        ? (await db.collections.diary.find({}, { consistency: 'linearizable' })).map(entryOf)
        : undefined,
      essay: context.traits.includes('typists')
        ? bodyOf(
            versionsOf(context.newest, context.traits),
            await db.collections.essays.find({}, { consistency: 'linearizable' }),
          )
        : undefined,
      till: context.traits.includes('payments') ? await readTill(db) : undefined,
      traces: context.traits.includes('bills') ? await readTraces(db) : undefined,
      ticks: context.traits.includes('locks') ? await readTicks(db) : undefined,
      wrong: context.traits.includes('queries') ? await checkQueries(db) : {},
      cards: context.traits.includes('cards') ? await readCards(db, context.isSerial) : undefined,
    })
    const { values, jobRuns, items, stocked, wrong, cards, diary, essay, till, traces, ticks } = await (server?.use(
      read,
    ) ?? context.within(60_000, read(devices[0]!.db!)))
    const room = { ...values, ...wrong, ...cards?.wrong }
    for (const { state } of this.pages)
      if (cards !== undefined && state.type === 'open')
        Object.assign(room, await context.within(60_000, state.view.cards!.faultsAtRest(cards.isShared)))
    context.history.end = {
      room,
      items,
      stocked,
      jobRuns,
      diary,
      essay,
      till,
      traces,
      ticks,
      screens: this.pages.map(({ screen }) => screen!),
    }
  }

  /** Waits until nothing is left to do. Returns false, and records why, if that does not happen. */
  private async settle(): Promise<boolean> {
    const { context } = this
    const stuck = (): string[] => [
      ...this.devices.filter(one => one.hasConflict).map(({ name }) => `${name} has a conflict`),
      ...this.pages
        .filter(page => waitingOn(context, page).length > 0)
        .map(({ viewer }) => `a payment of ${viewer.name} does not end`),
      ...this.pages.filter(page => hasTurn(context, page)).map(({ viewer }) => `a turn of ${viewer.name} does not end`),
      // Two histories can both look healthy while a user's join is under way.
      ...this.devices.filter(one => one.state !== 'free').map(({ name }) => `${name} is busy`),
      ...this.pages.flatMap(page => this.unfinished(page)?.replace(/^/, `${page.viewer.name} `) ?? []),
    ]
    // A photo goes to the leader, to each other device, to a witness, and into its next snapshot.
    const photoBytes = 600_000 * (this.witness === undefined ? 1 : this.devices.length + 2)
    const slowestMs = Math.max(
      ...this.devices.map(({ line }) => 4 * line.shape.roundTripMs + photoBytes / line.shape.bytesPerMs),
    )
    const undecided = context.history.edits.filter(({ outcome }) => outcome === undefined)
    // Each commit may carry such a photo, and a device can only send when it has them all.
    const backlog = context.history.edits.filter(({ madeMs }) => madeMs >= context.largePhotosSinceMs)
    const limitMs = Math.max(settleMs, backlog.length * slowestMs) + undecided.length * slowestMs
    if (await context.until(() => stuck().length === 0, limitMs)) return true
    context.history.stuck.push(...stuck())
    return false
  }

  private unfinished({ db, waiting: [draft], unanswered, state }: Page): string | undefined {
    if (state.type === 'open' && state.view.missing !== undefined) return 'shows nothing'
    if (db === undefined) return state.type === 'failed' ? `fails with ${said(state.error)}` : 'does not open'
    const { health, merge, witness } = db.cluster.status()
    if (health !== (this.placeOf('').type === 'alone' ? 'solo' : 'ok')) return `has the health ${health}`
    if (witness !== undefined && witness !== 'ok') return `has a witness that is ${witness}`
    if (merge !== undefined) return `has a merge that is ${merge}`
    if (unanswered !== undefined) return `gets no answer to edit ${unanswered.number}`
    return draft && `does not send edit ${this.context.drafts.get(draft.id)?.edit.number}`
  }
}
