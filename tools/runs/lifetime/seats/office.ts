/**
 * The box office: its devices, their customers, and what the oracle has to know of them. Customers
 * ask all devices for the same seats, so two histories soon sell one twice.
 */
import type { SeededRandom } from '../../../../src/base/random.ts'
import type { Context } from '../context.ts'
import { via } from '../open.ts'
import { type Purchase, SeatHistory, type Side } from '../oracle/seats.ts'
import { Witness } from '../witness.ts'
import { Seller } from './seller.ts'

/** Devices that stay connected for this long have noticed each other, and a restored witness. */
export const noticeMs = 3000
const roundMs = 1000
const names = ['ada', 'bob', 'cy', 'dee', 'eve', 'fay', 'gus', 'hal']

export class Office {
  readonly context: Context
  readonly history = new SeatHistory()
  readonly sellers: Seller[] = []
  readonly witness: Witness | undefined
  private link = ''
  private seats = 0
  /** Since when a device has been of a side, in the same stay. */
  private readonly sojourns = new Map<Seller, { side: Side; stay: object; sinceMs: number; wellSinceMs: number }>()

  constructor(context: Context) {
    this.context = context
    this.witness = context.traits.includes('a witness') ? new Witness(context) : undefined
  }

  async setUp(): Promise<void> {
    const { context, witness } = this
    const random = context.cluster.world.random('box office')
    await witness?.machine.start()
    const first = this.add()
    await first.start('none')
    const { cluster } = first.db!
    const named = { room: 'hall', secret: 'hs1_simulationsimulationsimulation', signaling: via }
    if (first.isByName && witness === undefined) await cluster.join({ ...named, bootstrap: true })
    await first.db!.put('show', 'Tosca')
    this.link = first.link = await cluster.share({ via, witness: witness !== undefined })
    first.openTill()
    this.noteSide(first)
    for (let left = random.between(1, 2); left > 0; left--) await this.add().start()
    await context.until(() => this.isUnited, 60_000)
    this.serve(random).catch(context.crash)
  }

  /** A new device, which is still off. */
  add(): Seller {
    const seller = new Seller(this.context, this.history, names[this.sellers.length] ?? `device ${this.sellers.length}`)
    seller.link = this.link
    this.sellers.push(seller)
    return seller
  }

  get isUnited(): boolean {
    const { sellers } = this
    return sellers.every(({ isWell, status }) => isWell && status!.clusterId === sellers[0]!.status?.clusterId)
  }

  /** The app has asked for the cluster that this device is in. */
  noteSide({ status }: Seller, parent?: Side, inherited: ReadonlySet<Purchase> = new Set()): void {
    const { sides } = this.history
    if (status && !sides.has(status.clusterId))
      sides.set(status.clusterId, { cluster: status.clusterId, parent, inherited })
  }

  /** Customers buy many new seats at once. */
  rush(seller: Seller): void {
    for (let left = 20; left > 0; left--) seller.sell(++this.seats)
  }

  /**
   * A customer asks for a seat that was sold elsewhere, at best one that this device shows as free.
   */
  tempt(seller: Seller, random: SeededRandom): void {
    const sales = this.history.purchases.filter(({ confirmedMs }) => confirmedMs !== undefined)
    const taken = new Set([...seller.shown].map(({ seat }) => seat))
    const free = sales.filter(({ seat }) => !taken.has(seat))
    if (sales.length > 0) seller.sell(random.pick(free.length > 0 ? free : sales).seat)
  }

  private async serve(random: SeededRandom): Promise<never> {
    const { context } = this
    for (;;) {
      this.noteStays()
      this.noteMeetings()
      const seat = ++this.seats
      for (const seller of this.sellers) {
        this.noteSighting(seller).catch(context.crash)
        const later = () => context.sleep(random.below(roundMs))
        if (random.chance(0.7))
          later()
            .then(() => seller.sell(seat))
            .catch(context.crash)
        if (random.chance(0.4))
          later()
            .then(() => this.tempt(seller, random))
            .catch(context.crash)
      }
      await context.sleep(roundMs)
    }
  }

  private noteStays(): void {
    const { nowMs } = this.context
    const isServerUp = this.witness === undefined || this.witness.machine.running !== undefined
    for (const seller of this.sellers) {
      const [side, last] = [seller.side, this.sojourns.get(seller)]
      const isThere = isServerUp && seller.isOnline && seller.status !== undefined && !seller.isBusy
      if (isThere) seller.stay ??= { fromMs: nowMs, untilMs: Number.POSITIVE_INFINITY }
      const { stay } = seller
      if (stay === undefined || side === undefined) this.sojourns.delete(seller)
      else if (last?.stay !== stay || last.side !== side)
        this.sojourns.set(seller, { side, stay, sinceMs: nowMs, wellSinceMs: nowMs })
      else if (!seller.isWell) last.wellSinceMs = nowMs
    }
  }

  /** A side that cannot commit need not be noticed. */
  private noteMeetings(): void {
    const { meetings, sides } = this.history
    const atMs = this.context.nowMs
    for (const [{ name: device, hasConflict }, { side: own, sinceMs }] of this.sojourns)
      for (const { side: other, wellSinceMs } of this.sojourns.values()) {
        // An event does not say which side it means.
        const hasMet = (hasConflict && sides.size === 2) || Math.max(sinceMs, wellSinceMs) + noticeMs <= atMs
        const isNoted = meetings.some(one => one.device === device && one.own === own && one.other === other)
        if (own === other || !hasMet || isNoted) continue
        this.context.tell(`  ${device} of ${own.cluster} has met ${other.cluster}`)
        meetings.push({ device, own, other, atMs })
      }
  }

  private async noteSighting(seller: Seller): Promise<void> {
    const { context, history } = this
    const { stay, isWell } = seller
    if (!(await seller.look()) || stay === undefined || stay !== seller.stay) return
    if (history.restores.length === 0 || context.nowMs < stay.fromMs + noticeMs) return
    const isStored = isWell && seller.isWell
    // With `merge`, the app has decided beforehand.
    if (isStored || seller.options.onConflict === undefined)
      history.sightings.push({ atMs: context.nowMs, sales: seller.shown, stay, isStored })
  }
}
