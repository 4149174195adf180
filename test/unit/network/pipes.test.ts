/** The frames of pipes, and their windows on lines in virtual time. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  decodePipeFrame,
  encodePipeFrame,
  type PipeFrame,
  windowBytesMax,
} from '../../../platform/network/pipe-wire.ts'
import { SocketPipes } from '../../../platform/network/socket-pipes.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { peerId } from '../../../src/base/ids.ts'
import { type Pipe, pipeLowWaterBytes } from '../../../src/platform.ts'
import { virtualClock } from '../virtual-clock.ts'

const [idA, idB] = [peerId('a'.repeat(32)), peerId('b'.repeat(32))]
const offer = {
  level: 5,
  relays: true,
  hasWitness: false,
  windowBytes: windowBytesMax,
  ticket: '1'.repeat(32),
  ownPeer: undefined,
}

describe('frames', () => {
  it('keep their bytes', () => {
    const golden: [PipeFrame, string][] = [
      [{ type: 'offer', ...offer, ownPeer: idA }, `01000000000300100000${offer.ticket}${idA}0005`],
      [{ type: 'offer', ...offer, hasWitness: true }, `01000000000500100000${offer.ticket}${'0'.repeat(32)}0005`],
      [{ type: 'witness', pipe: 3 }, '0600000003'],
      [{ type: 'offer', ...offer, relays: false }, `01000000000000100000${offer.ticket}${'0'.repeat(32)}0005`],
      [{ type: 'ping' }, '0200000000'],
      [{ type: 'pong' }, '0300000000'],
      [{ type: 'open', pipe: 0xf102_0305, peer: idB }, `04f1020305${idB}`],
      [{ type: 'close', pipe: 2, reason: 'ü' }, '0500000002c3bc'],
      [{ type: 'ack', pipe: 2, lane: 'bulk' }, '0900000002'],
      [{ type: 'data', pipe: 1, lane: 'consensus', isMarked: true, bytes: Uint8Array.of(7) }, '0e0000000107'],
      [{ type: 'data', pipe: 1, lane: 'bulk', isMarked: false, bytes: Uint8Array.of(7) }, '0d0000000107'],
    ]
    for (const [frame, hex] of golden) {
      expect(hexEncode(encodePipeFrame(frame))).toBe(hex)
      expect(decodePipeFrame(encodePipeFrame(frame))).toEqual(frame)
    }
  })

  it('an offer without a level counts as level 0', () => {
    const told = encodePipeFrame({ type: 'offer', ...offer })
    expect(decodePipeFrame(told.subarray(0, -2))).toEqual({ type: 'offer', ...offer, level: 0 })
  })

  it('of any bytes are decoded or skipped', async () => {
    await fc.assert(
      fc.property(fc.nat(17), fc.uint8Array({ maxLength: 50, size: 'max' }), (type, rest) => {
        const frame = decodePipeFrame(Uint8Array.of(type, ...rest))
        if (frame !== undefined) expect(decodePipeFrame(encodePipeFrame(frame))).toEqual(frame)
      }),
      { numRuns: 1000 },
    )
  })
})

interface Line {
  mbit: number
  rttMs: number
}

/** One pipe over a line with an endless queue. Its bulk lane is kept full. */
function loadedPipe(line: Line) {
  const clock = virtualClock()
  const seen = { bytes: 0, heartbeatMs: 0 }
  let heartbeatSentMs = 0
  const towards = (receiver: () => SocketPipes, shift: number) => {
    let freeMs = 0
    return (frame: PipeFrame): void => {
      freeMs = Math.max(freeMs, clock.now()) + encodePipeFrame(frame).length / (line.mbit * 125)
      const passed = 'pipe' in frame ? { ...frame, pipe: frame.pipe + shift, peer: idA } : frame
      clock.after(freeMs - clock.now() + line.rttMs / 2, () => receiver().receive(passed))
    }
  }
  const listen = (_from: string, pipe: Pipe): void =>
    pipe.listen({
      onMessage(lane, { length }) {
        if (lane === 'bulk') seen.bytes += length
        else seen.heartbeatMs = clock.now() - heartbeatSentMs - line.rttMs / 2
      },
      onDrain() {},
      onClose() {},
    })
  const a: SocketPipes = new SocketPipes({ self: idA, clock, send: towards(() => b, 1), onPipe() {} }, offer)
  const b: SocketPipes = new SocketPipes({ self: idB, clock, send: towards(() => a, -1), onPipe: listen }, offer)
  const pipe = a.open(idB)!
  const message = new Uint8Array(16_384)
  const fill = (): void => {
    while (pipe.bufferedBytes('bulk') <= pipeLowWaterBytes) pipe.send('bulk', message)
  }
  pipe.listen({ onMessage() {}, onDrain: fill, onClose() {} })
  fill()
  /** The share of the line that the lane uses, and how long a heartbeat then waits in the queue. */
  return (afterMs: number, forMs: number) => {
    clock.pass(afterMs)
    const before = seen.bytes
    heartbeatSentMs = clock.now()
    pipe.send('consensus', Uint8Array.of(1))
    clock.pass(forMs)
    return { used: (seen.bytes - before) / (line.mbit * 125 * forMs), heartbeatMs: seen.heartbeatMs }
  }
}

describe('PIPE3: a full lane', () => {
  it.each([
    [5, 600, 650],
    [5, 150, 450],
    [5, 2, 450],
    [1, 50, 1_200],
    [500, 1, 20],
  ])('fills %d Mbit/s at %d ms, and delays the other lane by at most %d ms', (mbit, rttMs, delayMs) => {
    const { used, heartbeatMs } = loadedPipe({ mbit, rttMs })(mbit > 100 ? 100 : 6_000, mbit > 100 ? 100 : 5_000)
    expect(used).toBeGreaterThan(0.95)
    expect(heartbeatMs).toBeGreaterThan(0)
    expect(heartbeatMs).toBeLessThan(delayMs)
  })

  it('follows a line that becomes longer, and one that becomes narrower', () => {
    const line = { mbit: 5, rttMs: 2 }
    const measure = loadedPipe(line)
    measure(0, 2_000)
    line.rttMs = 600
    expect(measure(10_000, 5_000).used).toBeGreaterThan(0.95)
    line.mbit = 1
    expect(measure(60_000, 5_000).heartbeatMs).toBeLessThan(1_500)
  })
})
