/** Runs work on many items at once, in one pass after the other. */
export class Passes<T> {
  private readonly work: (items: ReadonlySet<T>) => Promise<void>
  private next: Set<T> | undefined
  /** Resolves when the passes so far have ended. */
  settled: Promise<void> = Promise.resolve()

  /** @param work Must not reject. */
  constructor(work: (items: ReadonlySet<T>) => Promise<void>) {
    this.work = work
  }

  add(item: T): void {
    if (this.next !== undefined) return void this.next.add(item)
    const items = new Set([item])
    this.next = items
    void this.after(() => {
      this.next = undefined
      return this.work(items)
    })
  }

  /** Runs other work between two passes. */
  after(work: () => Promise<void>): Promise<void> {
    this.settled = this.settled.then(work)
    return this.settled
  }
}
