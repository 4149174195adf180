/**
 * The gate through which the writes of an app go to its core. Nearly all pass at once. One that
 * cannot be sent yet takes a place in a list, with the `Reason` why.
 *
 * BLOB3  The writes of a database reach its core in the order of their calls, whatever their space:
 *        all later ones wait behind a write that waits. Each keeps its own time limit.
 * BLOB4  `close` gives such writes some time: without the Blob, they would have been sent already.
 */
import { databaseClosed, HarmonyError } from '../../../base/errors.ts'
import { formatLevels } from '../../../base/levels.ts'
import { endsWithin } from '../../clocks/pause.ts'
import { timeoutClock } from '../../clocks/timeout-clock.ts'
import { filled, hasBlobs } from '../../encoding/blobs.ts'
import { readDefaults, timeoutMsDefault } from '../../options/options.ts'
import type { CoreContext, CoreWrite, CoreWritten, Data } from '../../ports/ports.ts'
import { confirmedVersion, lacksQuorum } from '../outage-wait.ts'
import { WaitingCalls } from '../waiting-calls.ts'
import { requireLevelIn } from './require-level.ts'

/** What a write can wait for, in the words of its timeout. */
const reasons = {
  blob: 'a Blob to be read',
  level: 'the format level for Blobs',
  /** Only a write without a time limit (STAY2). */
  quorum: 'a quorum',
  /** GRANT11 */
  rules: 'the new rules to be in force',
  /** Only during a merge (`keyed-call.ts`). */
  key: 'the lookup of its idempotencyKey',
}

export type Reason = keyof typeof reasons

/** A write that waits, or a hold. */
interface Place {
  /** Undefined if it waits only for the places before it. */
  reason: Reason | undefined
  before: Place | undefined
  behind: Place | undefined
  onFirst?: () => void
}

/** What the gate needs from a call without a time limit (`patience.ts`). */
export interface PatientCall {
  /** Repeats the step through an outage. */
  read<T>(step: () => Promise<T>): Promise<T>
  /** STAY2: what a write to this space has to wait for before it leaves. */
  untilReachable(space: Data): Promise<unknown> | undefined
  /** Called right before the write leaves. If it throws, the write fails instead. */
  leaving(): void
}

/** The fields that a write has to replace after it has waited. */
interface Turn {
  /** What is left of its time. */
  readonly timeoutMs: number
  /** The timeline in which the format level was raised. Undefined if the write needs no level. */
  readonly lineage: string | undefined
}

/** Anything that keeps its place among the writes, such as a prepare, or a call of a host. */
interface Sendable<T> {
  readonly ops: readonly { readonly value?: Uint8Array; readonly key?: Uint8Array }[]
  readonly timeoutMs: number
  readonly patience?: PatientCall | undefined
  /** The lookup of its idempotency key. It waits for this, and fails with it. */
  readonly lookup?: Promise<void> | undefined
  send(turn: Turn): Promise<T>
}

const closingMs = 2_000

const gates = new WeakMap<CoreContext, Outgoing>()

export const databaseOf = (core: Data): Data => core.context.database ?? core

/** All handles and spaces of a database have the same one. */
export function outgoingOf(core: Data): Outgoing {
  const database = databaseOf(core)
  const { context } = database
  if (!gates.has(context)) gates.set(context, new Outgoing(database))
  return gates.get(context)!
}

export class Outgoing {
  readonly calls: WaitingCalls
  private readonly database: Data
  /** The list is linked, because a write that fails leaves from the middle of thousands. */
  private first: Place | undefined
  private last: Place | undefined
  /** The writes that had to wait, until they have an answer (BLOB4). */
  private readonly unanswered = new Set<Promise<unknown>>()
  /** How many of those have no time limit. */
  private patientCount = 0

  constructor(database: Data) {
    this.database = database
    this.calls = new WaitingCalls(database)
  }

  /** `space.write`, in order. The other arguments and the errors are those of `inOrder`. */
  write(space: Data, request: CoreWrite, patience?: PatientCall, lookup?: Promise<void>): Promise<CoreWritten> {
    const { ops } = request
    if (patience === undefined && this.isFree(ops, lookup)) return space.write(request)
    const send = ({ timeoutMs, lineage }: Turn) =>
      space.write({ ...request, timeoutMs, lineage: request.lineage ?? lineage })
    return this.inOrder(space, { ops, timeoutMs: request.timeoutMs, patience, lookup, send })
  }

  /**
   * Sends the write in its turn, which is at once if nothing waits.
   * @throws INVALID_VALUE, TIMEOUT, CLOSED, the errors of `Levels.requireLevel`, and of `send`.
   */
  inOrder<T>(space: Data, write: Sendable<T>): Promise<T> {
    const { ops, timeoutMs, patience, lookup } = write
    if (this.isFree(ops, lookup) && !(patience && lacksQuorum(this.database))) {
      try {
        patience?.leaving()
        return write.send({ timeoutMs, lineage: undefined })
      } catch (error) {
        return Promise.reject(error)
      }
    }
    const answer: Promise<T> = this.sendLater(space, write).finally(() => {
      this.unanswered.delete(answer)
      if (patience) this.patientCount--
    })
    this.unanswered.add(answer)
    if (patience) this.patientCount++
    return answer
  }

  /** All later writes wait until the promise has settled, in either way. */
  hold(reason: Reason, until: Promise<unknown>): void {
    const place = this.append(reason)
    const release = (): void => this.remove(place)
    until.then(release, release)
  }

  /** BLOB4. Undefined if there is nothing to wait for. Never rejects. */
  beforeClose(): Promise<unknown> | undefined {
    if (this.unanswered.size === 0 || this.waitsForQuorum()) return undefined
    return endsWithin(this.database.clock, closingMs, Promise.allSettled(this.unanswered))
  }

  /** Whether a write would leave at once, and not behind one that may wait without a limit. */
  isPrompt(ops: Sendable<unknown>['ops']): boolean {
    return this.isFree(ops, undefined) && this.calls.isEmpty
  }

  private isFree(ops: Sendable<unknown>['ops'], lookup: Promise<void> | undefined): boolean {
    return this.first === undefined && lookup === undefined && !hasBlobs(ops)
  }

  /** Whether the writes here are held up by an outage, and not only for a moment. */
  private waitsForQuorum(): boolean {
    return this.patientCount > 0 && lacksQuorum(this.database)
  }

  private async sendLater<T>(space: Data, write: Sendable<T>): Promise<T> {
    const { timeoutMs, patience, lookup } = write
    const clock = timeoutClock(space.clock)
    const untilMs = clock.now() + timeoutMs
    const leftMs = (): number => Math.max(1, untilMs - clock.now())
    const { promise: ready, resolve, reject } = Promise.withResolvers<Turn['lineage']>()
    const cancel = clock.after(
      timeoutMs,
      () => reject(this.tooLate(place)),
      () => reject(databaseClosed()),
    )
    const place = this.append(undefined)
    try {
      lookup?.catch(reject)
      // Behind a write that waits for a quorum, one with a limit fails as it would by itself.
      if (!patience && this.waitsForQuorum()) confirmedVersion(space, { ...readDefaults, timeoutMs }).catch(reject)
      this.untilReady(place, space, write, leftMs).then(resolve, reject)
      const lineage = await ready
      patience?.leaving()
      // Not awaited, because the next write does not wait for the answer to this one.
      return write.send({ timeoutMs: leftMs(), lineage })
    } finally {
      cancel()
      this.remove(place)
    }
  }

  /** Waits for one reason after the other. Resolves with `Turn.lineage`. */
  private async untilReady(
    place: Place,
    space: Data,
    { ops, patience, lookup }: Sendable<unknown>,
    leftMs: () => number,
  ): Promise<Turn['lineage']> {
    let lineage: Turn['lineage']
    if (hasBlobs(ops)) {
      place.reason = 'blob'
      await Promise.all(ops.map(({ value }) => value && filled(value)))
      place.reason = 'level'
      lineage = await (patience?.read(() => this.raiseLevel(timeoutMsDefault)) ?? this.raiseLevel(leftMs()))
    }
    place.reason = 'key'
    if (lookup !== undefined) await lookup
    place.reason = undefined
    if (place !== this.first) await new Promise<void>(resolve => (place.onFirst = resolve))
    // Only the first of many waiting writes looks for the quorum, which is that of its own space.
    place.reason = 'quorum'
    if (patience !== undefined) await patience.untilReachable(space)
    return lineage
  }

  private async raiseLevel(timeoutMs: number): Promise<Turn['lineage']> {
    const { database } = this
    if (!database.isPeer) return undefined
    const timeline = database.timeline?.()
    await requireLevelIn(database, formatLevels.valueWithBlob, timeoutMs)
    return timeline || undefined
  }

  private append(reason: Reason | undefined): Place {
    const place: Place = { reason, before: this.last, behind: undefined }
    if (this.last === undefined) this.first = place
    else this.last.behind = place
    this.last = place
    return place
  }

  private remove({ before, behind }: Place): void {
    if (behind === undefined) this.last = before
    else behind.before = before
    if (before !== undefined) before.behind = behind
    else {
      this.first = behind
      behind?.onFirst?.()
    }
  }

  private tooLate(place: Place): HarmonyError {
    const reason = place.reason ?? this.first?.reason
    const who = place.reason !== undefined || reason === 'rules' ? 'this write' : 'an earlier write'
    const what = reason === undefined ? 'its turn' : reasons[reason]
    const message = `timeoutMs has passed while ${who} waited for ${what}; this write was not sent. Retry, or raise timeoutMs`
    return new HarmonyError('TIMEOUT', message, { retryable: true })
  }
}
