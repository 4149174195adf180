/**
 * The trait `guest links`: a player and a spectator, who have only guest links. The devices serve
 * them between all their mishaps. The player cheers by drafts, both show the list of cheers, and
 * the spectator's link is revoked in the middle of the run. `oracle/audience.ts` judges that.
 */
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import type { Database, Draft } from '../../../src/api/types.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { linkAccess } from '../../../src/hosting/links/link-guest.ts'
import { type Context, codeOf } from './context.ts'
import type { Device } from './device.ts'
import { type Opening, openMember, openStore } from './open.ts'
import type { AudienceRecord } from './oracle/history.ts'
import { Profile } from './profile.ts'

const settleMs = 150_000

class Guest {
  db: Database | undefined
  /** The list that it shows. */
  shown: readonly number[] | undefined
  private readonly context: Context
  private readonly name: 'player' | 'spectator'
  private readonly link: string
  private readonly process: SimulatedProcess
  private readonly profile: Profile
  private end = (): void => {}

  constructor(context: Context, name: Guest['name'], link: string) {
    this.context = context
    this.name = name
    this.link = link
    this.process = context.cluster.world.process(name)
    this.profile = new Profile(context.cluster.world.process(`${name} profile`))
  }

  async open(): Promise<void> {
    const { context, name, process, profile } = this
    this.kill()
    process.restart()
    const { clock, random } = process.platform
    const { rendezvous } = process
    const opening: Opening = {
      clock,
      random,
      profile,
      onConflict: undefined,
      collections: {},
      ended: new Promise<void>(resolve => {
        this.end = resolve
      }),
      store: () => openStore(process),
      onEvent() {},
    }
    const link = linkAccess(this.link, { clock, random, rendezvous: () => rendezvous, note: undefined })
    const db = (await openMember(opening, link, { link, mutators: { cheer() {} } })) as unknown as Database
    this.db = db
    const onList = (list: readonly number[] | undefined): void => {
      this.shown = list
      if (list !== undefined) context.history.audience!.screens.push({ guest: name, list })
    }
    db.live(['cheers'], async state => (await state.get<number[]>('cheers')) ?? []).subscribe(onList)
  }

  cheer(number: number): Draft | undefined {
    return (this.db?.mutate as { cheer(args: object): Draft } | undefined)?.cheer({ number })
  }

  kill(): void {
    this.db = undefined
    this.shown = undefined
    if (this.process.running) this.process.crash('kept')
    this.profile.stop('kept')
    this.end()
  }
}

export class Audience {
  private readonly context: Context
  private readonly devices: readonly Device[]
  private readonly record: AudienceRecord = { cheers: [], screens: [], revokedMs: undefined, end: undefined }
  private readonly player: Guest
  private readonly spectator: Guest
  private readonly spectatorLink: string

  private constructor(context: Context, devices: readonly Device[], player: string, spectator: string) {
    this.context = context
    this.devices = devices
    this.player = new Guest(context, 'player', player)
    this.spectator = new Guest(context, 'spectator', spectator)
    this.spectatorLink = spectator
    context.history.audience = this.record
  }

  /** The first device has made the room without `openRoom`, so the last one makes the links. */
  static async invite(context: Context, devices: readonly Device[]): Promise<Audience> {
    const { cluster } = devices.at(-1)!.db!
    const player = await cluster.guestLink({ as: 'user', name: 'player' })
    const audience = new Audience(context, devices, player, await cluster.guestLink({ as: 'reader' }))
    await audience.player.open()
    await audience.spectator.open()
    return audience
  }

  /** Acts at the times of the plan's events. */
  async play(): Promise<void> {
    const { context, player, spectator, record } = this
    const { schedule } = context.plan
    const startMs = context.nowMs
    for (const [at, { atMs, seed }] of schedule.entries()) {
      await context.sleep(Math.max(0, startMs + atMs - context.nowMs))
      const random = seededRandom(`audience ${seed}`)
      if (at === Math.floor(schedule.length / 2)) this.revoke().catch(context.crash)
      if (random.chance(0.1)) await this.reload(player)
      if (random.chance(0.1)) await this.reload(spectator)
      // The oracle knows no such cheer.
      if (random.chance(0.1)) spectator.cheer(-1)
      if (random.chance(0.5)) await this.cheer()
    }
    context.tell(`the player has cheered ${record.cheers.length} times`)
  }

  /** Call it when the devices have settled. */
  async finish(): Promise<void> {
    const { context, player, spectator, record } = this
    // In another history, the links and the revocation may be gone.
    if (!context.history.isSingle || context.history.stuck.length > 0) return
    const expect = async (what: string, holds: () => boolean) =>
      (await context.until(holds, settleMs)) || context.history.stuck.push(what)
    await expect("the spectator's link cannot be revoked", () => record.revokedMs !== undefined)
    if (player.db === undefined) await this.reload(player)
    const last = await this.cheer()
    await expect('the player does not see its last cheer', () => player.shown?.at(-1) === last)
    const isOut = () => spectator.db === undefined || spectator.db.cluster.status().health === 'left'
    await expect('the spectator does not hear of its revocation', isOut)
    record.end = await context.within(
      60_000,
      this.devices[0]!.db!.get<number[]>('cheers', { consistency: 'linearizable' }),
    )
    context.tell(`the room has ${record.end?.length} cheers`)
  }

  dispose(): void {
    this.player.kill()
    this.spectator.kill()
  }

  private async cheer(): Promise<number | undefined> {
    const { context, record } = this
    const draft = this.player.cheer(record.cheers.length)
    if (draft === undefined) return undefined
    const number = record.cheers.push({ madeMs: context.nowMs }) - 1
    await draft.kept
    return number
  }

  private async reload(guest: Guest): Promise<void> {
    const { context } = this
    await guest.open().catch(error => {
      const isRevoked = guest === this.spectator && codeOf(error) === 'UNAUTHORIZED'
      if (!isRevoked) context.failure('page', 'the opening of a guest link')(error)
    })
  }

  /** The devices take turns, until one is able to. */
  private async revoke(): Promise<void> {
    const { context, devices, record } = this
    for (let turn = 0; record.revokedMs === undefined; await context.sleep(1000)) {
      const { db, name, state } = devices[turn++ % devices.length]!
      if (db === undefined || state !== 'free') continue
      const code = await context.within(15_000, db.cluster.revoke(this.spectatorLink)).catch(codeOf)
      if (code !== undefined) continue
      record.revokedMs = context.nowMs
      context.tell(`${name} has revoked the spectator's link`)
    }
  }
}
