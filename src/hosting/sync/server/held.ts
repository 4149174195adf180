/** Something that a host keeps in memory for a client, until it has not been used for a while. */

import { assert } from '../../../base/assert.ts'
import type { Cancel, Clock } from '../../../platform.ts'
import { writeBase } from '../protocol/payload.ts'
import type { MemoryAccount } from './fair/message-memory.ts'

export interface HeldHost {
  readonly clock: Pick<Clock, 'after'>
  readonly memory: MemoryAccount
}

export class Held<T> {
  value: T | undefined
  private readonly host: HeldHost
  private bytes = 0
  private cancel: Cancel | undefined

  constructor(host: HeldHost) {
    this.host = host
  }

  /** Counts the bytes towards `memoryBytes`, and starts the time anew. */
  set(value: T | undefined, bytes = 0): void {
    assert(value !== undefined || bytes === 0, 'only a value that expires counts as memory')
    this.cancel?.()
    this.host.memory.add(bytes - this.bytes)
    this.value = value
    this.bytes = bytes
    const drop = (): void => this.set(undefined)
    this.cancel = value === undefined ? undefined : this.host.clock.after(2 * writeBase.ms, drop, drop)
  }
}
