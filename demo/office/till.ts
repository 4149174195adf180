/**
 * One till of the box office: what its customer asked for, and what came of it. While it is
 * unplugged, requests are drafts: they wait in the database, also when the page is closed.
 */
import type { Draft } from '../../src/api/types.ts'
import type { PagePeer } from '../page/peer.ts'
import { type Hall, salesIn } from './hall.ts'

export type Outcome =
  | { readonly kind: 'idle' }
  | { readonly kind: 'sold' | 'returned'; readonly seat: number }
  | { readonly kind: 'refused'; readonly seat: number; readonly reason: string }
  /** Another till sold the same seat, and only the last sale counts. */
  | { readonly kind: 'void'; readonly seat: number; readonly holder: string }

export class Till {
  readonly peer: PagePeer<Hall>
  holders: ReadonlyMap<number, string> = new Map()
  /** The confirmed sales that it knows, once it has counted them. `holders` also has its drafts. */
  sold: number | undefined
  /** Sells without looking whether the seat is free, as a database does that merges later. */
  careless = false
  private drafts: readonly Draft[] = []
  private last: Outcome = { kind: 'idle' }
  /** Seats that were sold here without the check. */
  private readonly tickets = new Set<number>()
  /** Ids of drafts that were made while this till was unplugged. */
  private readonly away = new Set<string>()
  private readonly kept = new Set<string>()
  private readonly changed: () => void
  private followed: Hall | undefined

  constructor(peer: PagePeer<Hall>, changed: () => void) {
    this.peer = peer
    this.changed = changed
  }

  get name(): string {
    return this.peer.name
  }

  /** Before it has met the others, it may not know what they have sold. */
  get isInformed(): boolean {
    const { state } = this.peer
    return this.sold !== undefined && (state === 'ready' || state === 'unplugged')
  }

  /** A refusal stays until the customer asks for something else. */
  get outcome(): Outcome {
    const refused = this.drafts.findLast(({ state }) => state === 'refused')
    if (refused === undefined) return this.last
    const when = this.away.has(refused.id) ? ' while you were away' : ''
    return { kind: 'refused', seat: seatOf(refused), reason: `${refused.reason}${when}` }
  }

  /** The seats whose requests are not decided. A closed till has those of its last moment. */
  get undecided(): readonly number[] {
    return this.drafts.filter(({ state }) => state !== 'refused').map(seatOf)
  }

  /** What is asked for here and not decided: `kept` once it is on this device's disk. */
  requestFor(seat: number): 'asked' | 'kept' | undefined {
    const draft = this.drafts.find(one => one.state !== 'refused' && seatOf(one) === seat)
    return draft === undefined ? undefined : this.kept.has(draft.id) ? 'kept' : 'asked'
  }

  /** Buys a free seat, and returns one of its own. */
  press(seat: number): void {
    const { db, state } = this.peer
    if (db === undefined || (state !== 'ready' && state !== 'unplugged') || this.requestFor(seat) !== undefined) return
    this.forget()
    const isOwn = this.holders.get(seat) === this.name
    if (this.careless && this.peer.isOnline && !isOwn) return void this.grab(db, seat)
    const draft = db.mutate[isOwn ? 'giveBack' : 'buy']({ seat, buyer: this.name })
    if (state === 'unplugged') this.away.add(draft.id)
    const keep = (): void => {
      this.kept.add(draft.id)
      this.changed()
    }
    draft.kept.then(keep).catch(() => undefined)
    // The list of drafts has the refusals.
    draft.committed.then(() => this.tell({ kind: isOwn ? 'returned' : 'sold', seat })).catch(() => undefined)
  }

  /** Clears the message of the last request. */
  forget(): void {
    this.last = { kind: 'idle' }
    for (const { state, dismiss } of this.drafts) if (state === 'refused') void dismiss().catch(() => undefined)
  }

  /** Call it after every change of the peer. */
  update(): void {
    const { db } = this.peer
    if (db === undefined || db === this.followed) return
    this.followed = db
    salesIn(db).subscribe(sales => {
      if (sales === undefined || db !== this.peer.db) return
      this.see(new Map(sales.map(({ seat, buyer }) => [seat, buyer])))
      void this.count(db)
    })
    db.drafts.subscribe((drafts = []) => {
      if (db !== this.peer.db) return
      this.drafts = drafts
      this.changed()
      void this.count(db)
    })
  }

  /** Unlike a live result, a direct read shows no drafts. It fails if the till is closed. */
  private async count(db: Hall): Promise<void> {
    this.sold = await db.collections.sales.count({}, { consistency: 'local' }).catch(() => this.sold)
    this.changed()
  }

  private tell(outcome: Outcome): void {
    this.last = outcome
    this.changed()
  }

  private async grab(db: Hall, seat: number): Promise<void> {
    try {
      await db.collections.sales.put({ seat, buyer: this.name })
    } catch {
      return this.tell({ kind: 'refused', seat, reason: 'no leader has confirmed this sale' })
    }
    this.tickets.add(seat)
    this.tell({ kind: 'sold', seat })
    this.see(this.holders)
  }

  private see(holders: ReadonlyMap<number, string>): void {
    this.holders = holders
    for (const seat of this.tickets) {
      const holder = holders.get(seat)
      if (holder === this.name) continue
      this.tickets.delete(seat)
      if (holder !== undefined) this.last = { kind: 'void', seat, holder }
    }
    this.changed()
  }
}

const seatOf = ({ args }: Draft): number => (args as { readonly seat: number }).seat

export const isRefusal = ({ kind }: Outcome): boolean => kind === 'refused' || kind === 'void'
