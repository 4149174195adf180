/** The drafts that a write by query waits for (K31). */
import type { Call } from '../life/call.ts'
import type { State } from '../life/state.ts'
import { isFullRoom } from './full-room.ts'

export class EarlierDrafts {
  private readonly state: Readonly<State<Call>>
  /** The last draft that a full room has not taken. It holds up all others. */
  private unfit: string | undefined
  private readonly waiters = new Set<() => void>()

  constructor(state: Readonly<State<Call>>) {
    this.state = state
  }

  /** As `LayersAbove.earlierDrafts`. */
  readonly wait = (space: string, collection: string): Promise<void> | undefined => {
    const calls = this.state.undecided.all
    // A mutator may touch other collections at its commit than in its preview.
    const touching = calls.filter(({ isOfApp, isSendable, target }) =>
      isOfApp ? isSendable : space === '' && target?.collection === collection,
    )
    if (touching.length === 0 || calls.some(({ id }) => id === this.unfit)) return undefined
    return new Promise(resolve => {
      const end = (): void => {
        this.waiters.delete(end)
        resolve()
      }
      this.waiters.add(end)
      void Promise.allSettled(touching.map(({ committed }) => committed)).then(end)
    })
  }

  /** The write may be the deletion that makes room for these drafts. */
  onFailing(id: string, why: unknown): void {
    if (!isFullRoom(why)) return
    this.unfit = id
    for (const end of this.waiters) end()
  }
}
