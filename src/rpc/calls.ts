/**
 * The page's end of calls. They leave together (`gathered.ts`), because data is read and written
 * often.
 */
import { Gathered } from './gathered.ts'
import { isCommitting } from './methods.ts'
import { buffersOf } from './pack.ts'
import { type Answer, type Call, opened, type RpcPort, type Service } from './protocol.ts'

interface Pending {
  readonly resolve: (value: never) => void
  readonly reject: (error: unknown) => void
  /** If the other side ends before it answers, the call may have had an effect. */
  readonly mayCommit: boolean
}

export class Calls {
  private readonly calls: Gathered<Call>
  private readonly pending = new Map<number, Pending>()
  private readonly closedError: (mayCommit: boolean) => Error
  private lastId = 0
  private isClosed = false

  constructor(port: RpcPort, closedError: (mayCommit: boolean) => Error) {
    this.closedError = closedError
    this.calls = new Gathered(
      port,
      calls => ({ harmonydb: 'calls', calls }),
      ([id], error) => this.take(id)?.reject(error),
    )
  }

  /** @param space Undefined: the first one. */
  ask<M extends keyof Service>(
    space: Uint8Array | undefined,
    method: M,
    args: Parameters<Service[M]>,
  ): Promise<Awaited<ReturnType<Service[M]>>> {
    return this.expect(isCommitting[method], id => this.post([id, space, method, args]))
  }

  /** @param send Sends the call with this number. */
  expect<T>(mayCommit: boolean, send: (id: number) => void): Promise<T> {
    if (this.isClosed) return Promise.reject(this.closedError(false))
    const id = ++this.lastId
    return new Promise((resolve, reject) => {
      this.pending.set(id, { resolve, reject, mayCommit })
      send(id)
    })
  }

  /** For calls without an answer. */
  tell<M extends keyof Service>(space: Uint8Array | undefined, method: M, args: Parameters<Service[M]>): void {
    if (!this.isClosed) this.post([0, space, method, args])
  }

  answered(answers: readonly Answer[]): void {
    for (const [id, envelope] of answers) {
      const call = this.take(id)
      try {
        call?.resolve(opened(envelope) as never)
      } catch (error) {
        call?.reject(error)
      }
    }
  }

  /** Sends at once what waits for more. */
  flush(): void {
    this.calls.flush()
  }

  close(): void {
    this.isClosed = true
    for (const { reject, mayCommit } of this.pending.values()) reject(this.closedError(mayCommit))
    this.pending.clear()
  }

  private post(call: Call): void {
    const [packed] = call[3]
    this.calls.post(call, packed instanceof Uint8Array ? buffersOf(packed) : [])
  }

  private take(id: number): Pending | undefined {
    const call = this.pending.get(id)
    this.pending.delete(id)
    return call
  }
}
