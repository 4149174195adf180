/**
 * Items by ascending number, of which the lowest are usually removed first: requests under way. A
 * `Map` with thousands of insertions and deletions a second keeps allocating new tables, and V8
 * links each from the one before. Their contents outlive the young generation, and collecting them
 * costs many times as much.
 */
export class SerialWindow<T> {
  /**
   * items[i] has the number `first + i`; undefined if removed or never added. All items before
   * `head` are removed.
   */
  private items: (T | undefined)[] = []
  private first = 0
  private head = 0
  size = 0

  /** `serial` must not be in the window. It is usually greater than all added before. */
  add(serial: number, item: T): void {
    if (this.size === 0) this.restart(serial)
    for (; serial < this.first; this.first--) this.items.unshift(undefined)
    while (this.first + this.items.length < serial) this.items.push(undefined)
    this.items[serial - this.first] = item
    this.head = Math.min(this.head, serial - this.first)
    this.size++
  }

  get(serial: number): T | undefined {
    // V8 would look a negative index up as a name, which is slow.
    return serial < this.first ? undefined : this.items[serial - this.first]
  }

  /** @returns Whether the item was there. */
  delete(serial: number): boolean {
    const at = serial - this.first
    if (this.items[at] === undefined) return false
    this.items[at] = undefined
    this.size--
    if (at === this.head) this.advance()
    return true
  }

  /** Undefined if the window is empty. */
  get firstSerial(): number | undefined {
    return this.size === 0 ? undefined : this.first + this.head
  }

  /** Ascending; skips items that are deleted during the iteration. */
  *[Symbol.iterator](): Generator<T> {
    for (let serial = this.first + this.head; serial < this.first + this.items.length; serial++) {
      const item = this.get(serial)
      if (item !== undefined) yield item
    }
  }

  private advance(): void {
    while (this.head < this.items.length && this.items[this.head] === undefined) this.head++
    if (this.head < goneMax || this.head * 2 < this.items.length) return
    this.first += this.head
    this.items.splice(0, this.head)
    this.head = 0
  }

  private restart(serial: number): void {
    this.items = []
    this.first = serial
    this.head = 0
  }
}

const goneMax = 1024
