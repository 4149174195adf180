/**
 * Lets chained runs share a snapshot (`chained-run.ts`). The transactions of a hot key run one
 * after the other, and each reads what the one before has sent. If each also asked the worker for a
 * snapshot, a page would make one commit for each round trip.
 *
 * RPC16  A local snapshot whose reads a commit will check is shared with later ones of that kind,
 *        while it is held. That ends with the first answer that may tell of a later state. So it
 *        has every write that has resolved on this port, and no snapshot here is newer (CHAIN5).
 */
import type { MethodName } from '../ports/methods.ts'
import type { CoreReadOptions, CoreSnapshot } from '../ports/ports.ts'

/** A run releases its snapshot with its commit. The next one asks for it within this time. */
const lingerMicrotasks = 48

/** Makes the call over the port. */
type Send = () => Promise<unknown> | undefined

interface Shared {
  readonly space: string
  /** Undefined until the answer. */
  state?: CoreSnapshot
  /** The highest version in the answers since it was requested. */
  heard: string
}

export class SharedSnapshots {
  private shared: Shared | undefined
  /** By space and name: the users that the other side does not know of. */
  private readonly borrowers = new Map<string, number>()

  snapshot(space: string, { consistency, leadership }: CoreReadOptions, send: Send): ReturnType<Send> {
    if (consistency !== 'local' || leadership !== 'presume') return send()
    const state = this.shared?.space === space ? this.shared.state : undefined
    if (state !== undefined) {
      const key = `${space} ${state.name}`
      this.borrowers.set(key, (this.borrowers.get(key) ?? 0) + 1)
      return Promise.resolve(state)
    }
    const shared: Shared = { space, heard: '' }
    this.shared = shared
    return send()!.then(answer => {
      const taken = answer as CoreSnapshot
      if (taken.version >= shared.heard) shared.state = taken
      return taken
    })
  }

  release(space: string, name: string, send: Send): undefined {
    void this.releaseSoon(space, name, send)
  }

  private async releaseSoon(space: string, name: string, send: Send): Promise<void> {
    for (let step = 0; step < lingerMicrotasks && this.shared?.state?.name === name; step++) await undefined
    const key = `${space} ${name}`
    const count = this.borrowers.get(key) ?? 0
    if (count > 1) this.borrowers.set(key, count - 1)
    else this.borrowers.delete(key)
    if (count > 0) return
    if (this.shared?.state?.name === name) this.shared = undefined
    void send()
  }

  /** @param result Undefined for an error. */
  onAnswer(method: MethodName | undefined, result: unknown): void {
    const { shared } = this
    if (shared === undefined || (method === 'getMany' && result !== undefined)) return
    // The version of a commit across spaces says nothing about the spaces beside its home.
    const version = method === 'commitAcross' ? undefined : (result as Partial<CoreSnapshot> | undefined)?.version
    if (version === undefined || version > (shared.state?.version ?? version)) this.shared = undefined
    else if (version > shared.heard) shared.heard = version
  }
}
