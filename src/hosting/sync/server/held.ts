/** Something that a host keeps in memory for a client, until it has not been used for a while. */

import { assert } from '../../../base/assert.ts'
import type { Cancel, Clock } from '../../../platform.ts'
import { writeBase } from '../protocol/payload.ts'
import type { MemoryAccount } from './fair/message-memory.ts'

export interface HeldDeps {
  readonly clock: Pick<Clock, 'after'>
  readonly memory: MemoryAccount
}

export class Held<T> {
  value: T | undefined
  private readonly deps: HeldDeps
  private bytes = 0
  private cancel: Cancel | undefined

  constructor(deps: HeldDeps) {
    this.deps = deps
  }

  /** Counts the bytes towards `memoryBytes`, and starts the time anew. */
  set(value: T | undefined, bytes = 0): void {
    assert(value !== undefined || bytes === 0, 'only a value that expires counts as memory')
    this.cancel?.()
    this.deps.memory.add(bytes - this.bytes)
    this.value = value
    this.bytes = bytes
    const drop = (): void => this.set(undefined)
    this.cancel = value === undefined ? undefined : this.deps.clock.after(2 * writeBase.ms, drop, drop)
  }
}
