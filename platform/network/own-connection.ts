/**
 * Agrees on a pair of data channels over a connection that the application made, once both sides
 * have adopted it. A message on a stream without a channel at the other side is lost (browsers) or
 * resets the stream (libdatachannel). After a reset, a new channel on that stream may open and
 * still lose messages. So no stream is used twice: there is a fixed number of slots, each with its
 * own stream ids for both lanes.
 *
 *   responder   creates the channels of all slots at once, and stays silent until it is asked
 *   initiator   creates the channels of slot 0. Once they are open, it sends a question: mark 0,
 *               one byte on the consensus lane. Without an answer it creates the next slot after
 *               100 ms, 200 ms, 400 ms, …; the earlier ones stay open
 *   responder   answers the first question that arrives, in the same slot: mark 1, one byte. It may
 *               send data from now on, because the initiator asks only in a slot that it has opened
 *   initiator   uses the slot of the answer, and may send data
 *
 * Then both sides close the other slots. On the consensus lane everything after the mark is data.
 * Bulk data may arrive before the mark.
 *
 * In-band channels would not do: Node's library has one handler for them, and that belongs to the
 * application.
 */

import { backoffMs } from '../../src/base/backoff.ts'
import type { Cancel, Clock } from '../../src/platform.ts'

/**
 * The initiator asks 0, 0.1, 0.3, 0.7, 1.5, 3.1, 6.3 and 12.7 s after the connection opened. An
 * attempt times out after the last question.
 */
export const adoptionSlots = 8
const question = 0
const heard = 1
const firstDelayMs = 100

export interface Adoption {
  begin(): void
  /** Both lanes of this slot are open. */
  opened(slot: number): void
  /** The other side closed one of the slot's channels. */
  closed(slot: number): void
  /**
   * For a message on the consensus lane: true if it was a mark or must be ignored, false if it is
   * data, `undefined` if it violates the protocol.
   */
  take(slot: number, bytes: Uint8Array): boolean | undefined
  stop(): void
}

/** Calls `met` once with the agreed slot, as soon as this side may send. */
export function createAdoption(options: {
  readonly initiator: boolean
  readonly clock: Clock
  /** Creates both channels. If that fails, `closed` is called later. */
  readonly openSlot: (slot: number) => void
  readonly closeSlot: (slot: number) => void
  readonly send: (slot: number, mark: Uint8Array) => void
  readonly met: (slot: number) => void
}): Adoption {
  const { initiator, clock, openSlot, closeSlot, send, met } = options
  const made = new Set<number>()
  const open = new Set<number>()
  let chosen: number | undefined
  let newest = -1
  let timer: Cancel | undefined
  let stopped = false

  function make(slot: number): void {
    newest = slot
    made.add(slot)
    openSlot(slot)
  }

  function scheduleNext(after: number): void {
    if (!initiator || after !== newest || timer !== undefined || newest + 1 === adoptionSlots) return
    timer = clock.after(backoffMs({ minMs: firstDelayMs }, newest), () => {
      timer = undefined
      if (!stopped && chosen === undefined) make(newest + 1)
    })
  }

  function choose(slot: number): void {
    chosen = slot
    timer?.()
    for (const other of made) if (other !== slot) closeSlot(other)
    if (initiator || open.has(slot)) conclude(slot)
  }

  function conclude(slot: number): void {
    if (!initiator) send(slot, Uint8Array.of(heard))
    met(slot)
  }

  return {
    begin() {
      if (initiator) make(0)
      else for (let slot = 0; slot < adoptionSlots; slot++) make(slot)
    },
    opened(slot) {
      if (stopped || open.has(slot)) return
      open.add(slot)
      if (!initiator) {
        if (slot === chosen) conclude(slot)
      } else if (chosen === undefined) {
        send(slot, Uint8Array.of(question))
        scheduleNext(slot)
      }
    },
    closed(slot) {
      if (stopped || chosen !== undefined) return
      made.delete(slot)
      closeSlot(slot)
      scheduleNext(slot)
    },
    take(slot, bytes) {
      if (stopped) return true
      if (chosen !== undefined) return slot !== chosen
      if (bytes.length !== 1 || bytes[0] !== (initiator ? heard : question)) return undefined
      choose(slot)
      return true
    },
    stop() {
      stopped = true
      timer?.()
    },
  }
}
