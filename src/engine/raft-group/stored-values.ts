/** Writes values in the format of `versioned.ts`. Pages only read that format. */
import type { Timestamp } from '../../base/ids.ts'
import { giveBackMemory, takeMemory } from '../../base/spare-memory.ts'
import { format, headBytes, two32 } from './versioned.ts'

const keptBytesMax = 64 * 1024

/**
 * Builds stored values one after the other in a shared buffer, which is cheaper than an array for
 * each. They stay valid until `reset`.
 */
export class StoredValues {
  private buffer: Uint8Array = new Uint8Array(4096)
  /** All of it is `buffer`. A view of it is made in half the time of a `subarray`. */
  private memory = this.buffer.buffer
  private used = 0
  /** Earlier buffers, which views refer to. */
  private readonly full: Uint8Array[] = []

  reset(): void {
    this.used = 0
    if (this.buffer.length > keptBytesMax) {
      giveBackMemory(this.buffer)
      this.buffer = this.full[0]!
      this.memory = this.buffer.buffer
    }
    for (const buffer of this.full) if (buffer !== this.buffer) giveBackMemory(buffer)
    this.full.length = 0
  }

  /** Returns a view of the buffer. */
  make(at: Timestamp, value: Uint8Array): Uint8Array {
    const from = this.used
    const to = from + headBytes + value.length
    if (to > this.buffer.length) {
      this.full.push(this.buffer)
      const wanted = Math.max(keptBytesMax, 2 * this.buffer.length, headBytes + value.length)
      this.buffer = wanted > keptBytesMax ? takeMemory(wanted) : new Uint8Array(wanted)
      this.memory = this.buffer.buffer
      this.used = 0
      return this.make(at, value)
    }
    this.used = to
    const { buffer } = this
    buffer[from] = format
    let low = at % two32
    let high = (at - low) / two32
    for (let i = from + 1; i < from + 5; i++) {
      buffer[i] = low
      low >>>= 8
      buffer[i + 4] = high
      high >>>= 8
    }
    buffer.set(value, from + headBytes)
    return new Uint8Array(this.memory, from, to - from)
  }
}
