import type { Random } from '../../../src/platform.ts'
import type { Join } from '../signal-wire.ts'

interface Addressed {
  readonly address: string | undefined
}
/** The guests of one address, in the order of their arrival, and what they owe to the relay. */
interface Guests<C> {
  readonly clients: Set<C>
  paidUntilMs: number
}
export declare const isKeeper: ({ room, pass, pipes }: Pick<Join, 'room' | 'pass' | 'pipes'>) => boolean
export declare class Door<C extends Addressed> {
  /** In the order of their arrival. */
  readonly keepers: Set<C>
  private readonly guests
  private readonly salt
  constructor(random: Random)
  add(client: C, keeps: boolean): void
  remove(client: C, nowMs: number): void
  /** Undefined for a keeper. */
  guestsWith(client: C): Guests<C> | undefined
  /** @param place As `keeperPlace` has made it. */
  keeperAt(place: string): C | undefined
  /** Lets keepers share their work fairly among addresses, without learning them. */
  tagOf({ address }: C): string
  /** DOOR2 */
  givesWayTo(arrival: Join & Addressed): C | undefined
}
