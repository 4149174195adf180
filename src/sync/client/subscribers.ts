/** Sends the status of a client to its subscribers, and an event for each change that has one. */
import type { DatabaseEvent } from '../../api/types.ts'
import type { CoreMirror } from '../../core/ports.ts'

interface Observed {
  mirror(): CoreMirror
  lineage(): string
}

export class Subscribers {
  private readonly client: Observed
  private readonly ofStatus = new Set<(mirror: CoreMirror) => void>()
  private readonly ofEvents = new Set<(event: DatabaseEvent) => void>()
  /** The last status sent to subscribers. */
  private sent: CoreMirror['cluster'] | undefined
  /** The lineage of the data that the app has been shown. */
  private shownIn: string | undefined

  constructor(client: Observed) {
    this.client = client
  }

  subscribe(listener: (mirror: CoreMirror) => void): () => void {
    this.ofStatus.add(listener)
    listener(this.client.mirror())
    return () => this.ofStatus.delete(listener)
  }

  /** @param missed Events from before anything could listen. */
  events(listener: (event: DatabaseEvent) => void, missed: readonly DatabaseEvent[]): () => void {
    this.ofEvents.add(listener)
    for (const event of missed) listener(event)
    this.emitIfReplaced()
    return () => this.ofEvents.delete(listener)
  }

  /** Call it when data of this lineage are shown. */
  shown(lineage: string): void {
    this.shownIn ??= lineage
  }

  publish(): void {
    const { sent } = this
    const mirror = this.client.mirror()
    const { health, access } = mirror.cluster
    this.sent = mirror.cluster
    for (const listener of [...this.ofStatus]) listener(mirror)
    if (health !== sent?.health) this.emit({ type: 'health', health })
    if (access !== undefined && access !== (sent?.access ?? access)) this.emit({ type: 'access', access })
    this.emitIfReplaced()
  }

  emit(event: DatabaseEvent): void {
    for (const listener of [...this.ofEvents]) listener(event)
  }

  private emitIfReplaced(): void {
    const lineage = this.client.lineage()
    if (this.shownIn === undefined || this.shownIn === lineage || this.ofEvents.size === 0) return
    this.shownIn = lineage
    this.emit({ type: 'replaced', message: 'the history of the room was replaced; data that were shown may be gone' })
  }
}
