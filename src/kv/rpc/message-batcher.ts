/**
 * Batches the calls or answers that are posted within a few microtasks into one message. A message
 * costs both threads far more than its content does. Without batching, a page that writes and shows
 * the result would need four messages for each commit.
 */
import type { RpcPort, Transferable } from './protocol.ts'

/**
 * A message is sent after this many microtasks without another item. The calls that one answer
 * triggers are spread over several microtasks, because they go through promises.
 */
const quietStepsMax = 16
/** A long loop of calls must not keep the other side waiting until it ends. */
const itemsMax = 64

export class MessageBatcher<T> {
  private readonly port: RpcPort
  private readonly messageOf: (items: readonly T[]) => unknown
  private readonly fail: (item: T, error: unknown) => void
  private items: T[] = []
  private buffers: Transferable[] = []
  private quietSteps = 0
  private isWaiting = false

  /** @param fail Called for an item that the port refuses: it cannot be cloned, or is too large. */
  constructor(port: RpcPort, messageOf: (items: readonly T[]) => unknown, fail: (item: T, error: unknown) => void) {
    this.port = port
    this.messageOf = messageOf
    this.fail = fail
  }

  /** @param buffers Are transferred instead of copied. */
  post(item: T, buffers: readonly Transferable[]): void {
    this.items.push(item)
    for (const buffer of buffers) this.buffers.push(buffer)
    this.quietSteps = 0
    if (this.items.length >= itemsMax) return this.flush()
    if (this.isWaiting) return
    this.isWaiting = true
    this.wait()
  }

  /** Call it before a message that must not overtake these. */
  flush(): void {
    const { items, buffers } = this
    if (items.length === 0) return
    this.items = []
    this.buffers = []
    this.send(items, buffers)
  }

  private send(items: readonly T[], buffers: Transferable[]): void {
    try {
      this.port.postMessage(this.messageOf(items), buffers)
    } catch (error) {
      if (items.length === 1) this.fail(items[0]!, error)
      else for (const item of items) this.send([item], [])
    }
  }

  private wait(): void {
    Promise.resolve().then(() => {
      if (this.items.length > 0 && ++this.quietSteps < quietStepsMax) return this.wait()
      this.isWaiting = false
      this.flush()
    })
  }
}
