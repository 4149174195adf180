/** A set of drafts in the order of their serials. Those that are not stored yet come last. */

export interface Serial {
  readonly stored: { readonly serial: number } | undefined
}

export const serialOf = ({ stored }: Serial): number => stored?.serial ?? Number.MAX_SAFE_INTEGER

export const inSerialOrder = <D extends Serial>(drafts: Iterable<D>): D[] =>
  [...drafts].sort((a, b) => serialOf(a) - serialOf(b))

export class Ordered<D extends Serial> {
  /** In the order of `add`, which needs no sorting. */
  readonly added = new Set<D>()
  private list: readonly D[] | undefined

  get size(): number {
    return this.added.size
  }

  /** The same array until the set changes. */
  get all(): readonly D[] {
    this.list ??= inSerialOrder(this.added)
    return this.list
  }

  /** Call it again when the draft has got its serial. */
  add(draft: D): void {
    this.added.add(draft)
    this.list = undefined
  }

  delete(draft: D): void {
    if (this.added.delete(draft)) this.list = undefined
  }
}
