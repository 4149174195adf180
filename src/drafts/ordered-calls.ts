/** A set of drafts in the order of their serials. Those that are not stored yet come last. */
import type { Call } from './draft.ts'

export class OrderedCalls {
  private readonly stored: Call[] = []
  private readonly unstored = new Set<Call>()
  private list: readonly Call[] | undefined

  get size(): number {
    return this.stored.length + this.unstored.size
  }

  /** The same array until the set changes. */
  get all(): readonly Call[] {
    this.list ??= this.stored.concat([...this.unstored])
    return this.list
  }

  /** Call it again when the draft has got its serial. */
  add(call: Call): void {
    this.list = undefined
    if (call.stored === undefined) return void this.unstored.add(call)
    this.unstored.delete(call)
    const at = this.indexOf(call.stored.serial)
    if (this.stored[at] !== call) this.stored.splice(at, 0, call)
  }

  delete(call: Call): void {
    this.list = undefined
    if (this.unstored.delete(call) || call.stored === undefined) return
    const at = this.indexOf(call.stored.serial)
    if (this.stored[at] === call) this.stored.splice(at, 1)
  }

  /** Of the first draft with at least this serial. */
  private indexOf(serial: number): number {
    let [low, high] = [0, this.stored.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.stored[middle]!.stored!.serial < serial) low = middle + 1
      else high = middle
    }
    return low
  }
}
