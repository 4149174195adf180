/** Sends the writes, calls and drafts of a client to its host. */

import type { Who } from '../../api/types.ts'
import { HarmonyError } from '../../base/errors.ts'
import { historyOf } from '../../core/conflicts.ts'
import type { Backend, CoreWrite, CoreWritten } from '../../core/ports.ts'
import { decodeInteger } from '../../shard/additions/addition.ts'
import { hasFound, versionOf } from '../../shard/versioned.ts'
import type { CallRequest, GuestRequest } from '../protocol/requests.ts'
import type { Declaration } from './declaration.ts'
import type { DirectCall } from './direct-calls.ts'
import { assertTakesBlobs } from './former-host.ts'
import type { HostLink } from './host-link.ts'

/** `result` is what a call has returned, encoded. */
export type Written = { readonly version: string; readonly result: Uint8Array | undefined }
type Numbered = (head: {
  readonly number: number
  readonly serial: number
  readonly startVersion: number
}) => GuestRequest

export const callMs = 15_000

export interface Writer {
  readonly clock: Backend['clock']
  readonly declaration: Declaration
  who(): Who
  /** Resolves when all reads see this write. @throws TIMEOUT, CLOSED */
  untilReadable(version: number, timeoutMs?: number): Promise<void>
}

export class HostWrites {
  private readonly link: HostLink
  private readonly writer: Writer
  private writes = 0
  private lastWrite: Promise<unknown> = Promise.resolve()

  constructor(link: HostLink, writer: Writer) {
    this.link = link
    this.writer = writer
  }

  /** Returns the encoded result. */
  async invoke(call: DirectCall, timeoutMs: number): Promise<Uint8Array> {
    this.writer.declaration.start(this.link)
    const { result } = await this.inTurn(timeoutMs, undefined, head => ({ ...head, ...call, type: 'invoke' }))
    return result ?? new Uint8Array(0)
  }

  /** Executes a draft of this user. */
  async call(call: Omit<CallRequest, 'type' | 'number'> & { isBuiltIn?: boolean }, user: string): Promise<Written> {
    assertTakesBlobs(this.link, [{ value: call.args }])
    if (!call.isBuiltIn) this.writer.declaration.start(this.link)
    // It takes effect once, so it can be repeated like a read.
    const { version, result } = await this.link.ask('written', number => ({ ...call, type: 'call', number }), {
      timeoutMs: callMs,
      history: this.link.history,
      user,
    })
    await this.writer.untilReadable(version)
    return { version: versionOf(version as never), result }
  }

  async write(request: CoreWrite): Promise<CoreWritten> {
    const { ops, checks, ranges = [], state, idempotencyKey, timeoutMs } = request
    assertTakesBlobs(this.link, ops)
    const readIn = () => (state === undefined ? this.link.history : historyOf(state))
    // The host keeps the totals of collections itself.
    const own = request.additions?.filter(({ total }) => total === undefined)
    const additions = own?.length === 0 ? undefined : own
    const numbered: Numbered = head => ({ ...head, type: 'write', idempotencyKey, ops, additions, checks, ranges })
    const { version, result } = await this.inTurn(
      timeoutMs,
      hasFound({ checks, ranges }) ? readIn : undefined,
      numbered,
    )
    const value = result && decodeInteger(result)
    return value === undefined ? { version } : { value, version }
  }

  /**
   * The host must know the outcome of a write before it gets the next one: so it can tell whether a
   * repeated one has taken effect.
   * @param readIn The history in which the conditions were read, if there are any.
   */
  private async inTurn(timeoutMs: number, readIn: (() => string) | undefined, request: Numbered): Promise<Written> {
    const endMs = this.link.timeouts.now() + timeoutMs
    const { id } = this.writer.who()
    const writing = this.lastWrite.then(() => this.writeNow(request, readIn?.(), endMs, id))
    this.lastWrite = writing.catch(() => {})
    const { version, result } = await writing
    // The write stands, whatever becomes of the copy.
    await this.writer.untilReadable(version, endMs - this.link.timeouts.now()).catch(() => {})
    return { version: versionOf(version as never), result }
  }

  private async writeNow(request: Numbered, history: string | undefined, endMs: number, user: string) {
    const serial = ++this.writes
    const timeoutMs = endMs - this.link.timeouts.now()
    if (timeoutMs <= 0) throw new HarmonyError('TIMEOUT', 'earlier writes took all the time; this one was not sent')
    // A new run has to be admitted first.
    if (this.link.startVersion === undefined) await this.link.ready(timeoutMs)
    const startVersion = this.link.startVersion ?? 0
    const asking = { timeoutMs, isWrite: true, history, user }
    const { version, result } = await this.link.ask(
      'written',
      number => request({ number, serial, startVersion }),
      asking,
    )
    return { version, result }
  }
}
