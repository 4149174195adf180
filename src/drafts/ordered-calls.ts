/** A set of drafts in the order of their serials. Those that are not stored yet come last. */
import type { Call } from './draft.ts'

export interface Serial {
  readonly stored: { readonly serial: number } | undefined
}

const serialOf = ({ stored }: Serial): number => stored?.serial ?? Number.MAX_SAFE_INTEGER

export const inSerialOrder = <D extends Serial>(drafts: Iterable<D>): D[] =>
  [...drafts].sort((a, b) => serialOf(a) - serialOf(b))

export class OrderedCalls {
  private readonly calls = new Set<Call>()
  private list: readonly Call[] | undefined

  get size(): number {
    return this.calls.size
  }

  /** The same array until the set changes. */
  get all(): readonly Call[] {
    this.list ??= inSerialOrder(this.calls)
    return this.list
  }

  /** The one that was added first. It needs no sorting. */
  get oldest(): Call | undefined {
    return this.calls.values().next().value
  }

  has(call: Call): boolean {
    return this.calls.has(call)
  }

  /** Call it again when the draft has got its serial. */
  add(call: Call): void {
    this.calls.add(call)
    this.list = undefined
  }

  delete(call: Call): void {
    if (this.calls.delete(call)) this.list = undefined
  }
}
