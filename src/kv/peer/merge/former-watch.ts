/**
 * A watch that starts on the data from before a merge (STAGE7). It reports no commits while those
 * are shown, then a `resync`, and then the commits of the room. Until then it needs no store, which
 * may still be waiting for the room's data.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { Watching } from '../../../engine/cluster/clients/clients.ts'
import type { DataClients } from '../../../engine/cluster/spaces/space-clients.ts'

type Receiver = Parameters<Watching['next']>[0]
/** The former state. `onEnd` is undefined once it has ended. */
type Former = { readonly onEnd: Set<() => void> | undefined }
export type WatchRoom = (done: Parameters<DataClients['watch']>[3]) => void

export class FormerWatch implements Watching {
  readonly isOfFormer = true
  private readonly former: Former
  private readonly watchRoom: WatchRoom
  private readonly forCaller: (room: Watching) => Watching
  private room: Watching | undefined
  private waiting: Receiver | undefined

  constructor(former: Former, watchRoom: WatchRoom, forCaller: (room: Watching) => Watching) {
    this.former = former
    this.watchRoom = watchRoom
    this.forCaller = forCaller
  }

  next(done: Receiver): void {
    if (this.room !== undefined) return this.room.next(done)
    this.waiting = done
    if (this.former.onEnd === undefined) this.moveToRoom()
    else this.former.onEnd.add(this.moveToRoom)
  }

  requestProgress(): void {
    if (this.former.onEnd === undefined) this.room?.requestProgress()
    else this.answer([])
  }

  close(): void {
    this.room?.close()
    this.answer(new HarmonyError('CLOSED', 'this watch has ended'))
  }

  private readonly moveToRoom = (): void =>
    this.watchRoom(started => {
      if (started instanceof HarmonyError) return this.answer(started)
      if (this.waiting === undefined) return started.watching.close()
      this.room = this.forCaller(started.watching)
      this.answer([{ at: started.at, resync: true, ops: [] }])
    })

  private answer(result: Parameters<Receiver>[0]): void {
    const { waiting } = this
    this.waiting = undefined
    this.former.onEnd?.delete(this.moveToRoom)
    waiting?.(result)
  }
}
