/** The pipe to a witness over real sockets. The test holds the witness's end. */

import { once } from 'node:events'
import { afterEach, expect, it } from 'vitest'
import { WebSocket } from 'ws'
import { encodePipeFrame, type PipeFrame } from '../../../platform/network/pipe-wire.ts'
import { createNodeRendezvous } from '../../../platform/node/signaling/client.ts'
import { startSignalingServer } from '../../../platform/node/signaling/server.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { type Pipe, pipeLowWaterBytes, type WitnessOffer } from '../../../src/platform.ts'
import { until } from '../../support/waiting.ts'
import { closeAll, server, toClose } from '../network/signaling-kit.ts'
import { clock, idA, random } from '../network-kit.ts'

afterEach(closeAll)

class End {
  readonly pipe: Pipe
  readonly received: Uint8Array[] = []
  reason: string | undefined
  sent = 0
  private wanted = 0

  constructor(pipe: Pipe) {
    this.pipe = pipe
    pipe.listen({
      onMessage: (_lane, bytes) => this.received.push(bytes),
      onDrain: () => this.stream(this.wanted),
      onClose: reason => {
        this.reason = reason
      },
    })
  }

  /** Sends numbered messages of 16 KiB, as fast as back-pressure allows. */
  stream(count: number): void {
    this.wanted = count
    while (this.sent < count && this.pipe.bufferedBytes('bulk') <= pipeLowWaterBytes)
      this.pipe.send('bulk', new Uint8Array(16_384).fill(this.sent++))
  }
}

async function witnessServer() {
  const ends: End[] = []
  const challenges: Uint8Array[] = []
  const connect = () => (pipe: Pipe, challenge: Uint8Array) => {
    ends.push(new End(pipe))
    challenges.push(challenge)
  }
  const started = await startSignalingServer({
    port: 0,
    witness: { connect, stats: () => undefined!, async close() {} },
  })
  toClose.push(started.close)
  return { ...started, ends, challenges }
}

/** It takes no pipes from other peers. */
async function device(url: string) {
  const told: string[] = []
  const offers: (WitnessOffer | undefined)[] = []
  const session = createNodeRendezvous({ url, clock, random }).connect('r', idA, {
    onMessage() {},
    onState: (state, _reason, at) => told.push(`${state} ${at?.url}`),
    onWitness(at, offer) {
      told.push(`witness ${at}`)
      offers.push(offer)
    },
  })
  toClose.push(session.close)
  await until(() => offers.length > 0, 'the offer')
  return { session, told, offer: offers[0], open: () => new End(offers[0]!.open()) }
}

it('OFFER1: each connection gets its own challenge after "open", and a plain server offers none', async () => {
  const { url, challenges } = await witnessServer()
  const [a, b] = [await device(url), await device(url)]
  expect(a.told).toEqual([`open ${url}/signal`, `witness ${url}/signal`])
  a.open()
  await until(() => challenges.length > 0, 'the pipe')
  expect(challenges).toEqual([a.offer!.challenge])
  expect(b.offer!.challenge).not.toEqual(a.offer!.challenge)
  expect((await device((await server()).url)).offer).toBeUndefined()
})

it('OFFER2: both ends stream several windows in order', async () => {
  const { url, ends } = await witnessServer()
  const near = (await device(url)).open()
  near.stream(250)
  await until(() => ends.length > 0, 'the pipe')
  ends[0]!.stream(250)
  for (const { received } of [near, ends[0]!]) {
    await until(() => received.length === 250, 'all messages')
    expect(received.map(bytes => bytes.at(-1))).toEqual([...received.keys()])
  }
})

it('OFFER2: a pipe ends with the next one, with either end, and with its connection', async () => {
  const { url, ends } = await witnessServer()
  const { open, session } = await device(url)
  const [first, second] = [open(), open()]
  await until(() => first.reason !== undefined && ends[0]?.reason !== undefined, 'the replacement')
  ends[1]!.stream(1)
  ends[1]!.pipe.close('not admitted')
  await until(() => second.reason === 'not admitted', 'the reason')
  expect(second.received).toHaveLength(1)
  open().pipe.close('done')
  await until(() => ends[2]?.reason !== undefined, 'the close')
  const last = open()
  await until(() => ends.length === 4, 'the pipe')
  session.close()
  const late = open()
  await until(() => [last, late, ends[3]!].every(end => end.reason !== undefined), 'the end of the connection')
})

it('PIPE3: a client that acknowledges without reading stalls the witness, and fills no queue', async () => {
  const { url, ends, stats } = await witnessServer()
  const socket = new WebSocket(`${url}/signal?room=r&id=${idA}&v=2&level=${buildLevel}`)
  toClose.push(() => socket.terminate())
  await once(socket, 'open')
  socket.pause()
  const send = (frame: PipeFrame) => socket.send(encodePipeFrame(frame))
  send({ type: 'witness', pipe: 1 })
  await until(() => ends.length > 0, 'the pipe')
  const far = ends[0]!
  far.stream(10_000)
  for (let round = 1, before = 0; far.sent > before; round++) {
    before = far.sent
    for (let i = 0; i < 200; i++) send({ type: 'ack', pipe: 1, lane: 'bulk' })
    send({ type: 'data', pipe: 1, lane: 'consensus', isMarked: false, bytes: Uint8Array.of(1) })
    await until(() => far.received.length === round || far.reason !== undefined, 'the acks')
    expect(stats().relay!.bytesQueued).toBeLessThan(100_000)
  }
  expect(far.reason).toBeUndefined()
  const stalledAt = far.sent
  socket.resume()
  await until(() => far.sent > stalledAt, 'more messages')
})
