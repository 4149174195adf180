/**
 * The watches of a user who may be a guest or a member. They run at the host, or on one generation
 * of the copy. When that changes, each reports `resync` and goes on at the new place.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { pause } from '../../core/pause.ts'
import type { CoreWatch, CoreWatching, Data } from '../../core/ports.ts'
import { packBatches } from '../../core/watch-batches.ts'
import { parseVersion } from '../../shard/versioned.ts'

export type Watching = Pick<Data, 'watch' | 'watched' | 'requestProgress' | 'unwatch'>

interface Moving {
  readonly request: CoreWatch
  /** Undefined: it has to start again. */
  at: { readonly place: Watching; readonly name: string } | undefined
}

const pauseMs = 500

export class MovingWatches implements Watching {
  private readonly clock: Data['clock']
  private readonly place: () => Watching
  private readonly open = new Map<string, Moving>()
  private next = 1

  /** @param place Where watches run now. */
  constructor(clock: Data['clock'], place: () => Watching) {
    this.clock = clock
    this.place = place
  }

  async watch(request: CoreWatch): Promise<CoreWatching> {
    const first = this.place()
    const { at, version } = await this.start(request)
    const watch = `${this.next++}`
    // It has begun later than its caller wanted, so it owes a `resync`.
    if (at.place !== first) at.place.unwatch(at.name)
    this.open.set(watch, { request, at: at.place === first ? at : undefined })
    return { watch, version }
  }

  async watched(watch: string): Promise<Uint8Array> {
    for (;;) {
      const moving = this.open.get(watch)
      if (moving === undefined) throw new HarmonyError('CLOSED', 'this watch has ended')
      this.leave(moving)
      const { at } = moving
      try {
        return await (at === undefined ? this.restart(watch, moving) : at.place.watched(at.name))
      } catch (error) {
        if (at !== undefined && (at !== moving.at || at.place !== this.place())) continue
        if (at !== undefined || !isHarmonyError(error) || !error.retryable) throw error
        await pause(this.clock, pauseMs)
      }
    }
  }

  requestProgress(watch: string): void {
    const at = this.open.get(watch)?.at
    at?.place.requestProgress(at.name)
  }

  unwatch(watch: string): void {
    const at = this.open.get(watch)?.at
    this.open.delete(watch)
    at?.place.unwatch(at.name)
  }

  /** Call it when the place has changed. */
  move(): void {
    for (const moving of this.open.values()) this.leave(moving)
  }

  private leave(moving: Moving): void {
    const { at } = moving
    if (at === undefined || at.place === this.place()) return
    moving.at = undefined
    at.place.unwatch(at.name)
  }

  private async restart(watch: string, moving: Moving): Promise<Uint8Array> {
    const { at, version } = await this.start({ ...moving.request, since: undefined })
    moving.at = at
    if (!this.open.has(watch)) at.place.unwatch(at.name)
    return packBatches([{ version: parseVersion(version) ?? 0, resync: true, ops: [] }])
  }

  private async start(request: CoreWatch) {
    for (;;) {
      const place = this.place()
      try {
        const { watch: name, version } = await place.watch(request)
        return { at: { place, name }, version }
      } catch (error) {
        if (place === this.place()) throw error
      }
    }
  }
}
