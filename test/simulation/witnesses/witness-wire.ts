/**
 * The protocol of a simulated witness by hand: a client without a database, and changed answers.
 */
import type { SimulatedWitness } from '../../../platform/simulation/witness.ts'
import { index, peerId, term } from '../../../src/base/ids.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { helloOf } from '../../../src/engine/witness/access.ts'
import { Channel, type ChannelEvents } from '../../../src/engine/witness/channel.ts'
import { type Answer, answerCodec, chunkBytes, type Request, requestCodec } from '../../../src/engine/witness/wire.ts'
import { type EndpointEvents, type Pipe, pipeMessageBytesMax } from '../../../src/platform.ts'
import type { witnessWorld } from './witness-world.ts'

export type World = Awaited<ReturnType<typeof witnessWorld>>

export const idOf = (n: number) => peerId(n.toString(16).padStart(32, '0'))
export const pointOf = (at: number, of = 1) => ({ index: index(at), term: term(of) })
export const logId = idOf(0xa)
export const deviceId = idOf(0xd)

/** A channel, and the pipe that a service needs to be its other end. Delivery takes no time. */
function channelToService(events: Omit<ChannelEvents<Answer>, 'onFragment'>) {
  const listeners: EndpointEvents[] = []
  const flow = { readableBytes: Number.POSITIVE_INFINITY }
  const end = (own: number): Pipe => ({
    medium: 'websocket',
    messageBytesMax: pipeMessageBytesMax,
    listen: listener => {
      listeners[own] = listener
    },
    send(lane, bytes) {
      flow.readableBytes -= own * bytes.length
      listeners[1 - own]!.onMessage(lane, bytes)
    },
    bufferedBytes: () => (own === 1 && flow.readableBytes <= 0 ? 2 ** 30 : 0),
    close: reason => listeners[1 - own]?.onClose(reason),
  })
  const channel = new Channel(end(0), answerCodec, requestCodec, { ...events, onFragment() {} })
  channel.listen()
  return { channel, flow, pipe: end(1) }
}

/**
 * From their next pipe on, devices get what `change` returns. The result gathers their requests.
 */
export function changeAnswers(witness: SimulatedWitness, change: (answer: Answer) => readonly Answer[]): Request[] {
  const requests: Request[] = []
  witness.intercept = outer => {
    const toDevice: Channel<Request, Answer> = new Channel(outer, requestCodec, answerCodec, {
      onMessage(request) {
        requests.push(request)
        channel.send(request)
      },
      onFragment() {},
      onClose: reason => channel.close(reason),
    })
    const { channel, pipe } = channelToService({
      onMessage(answer) {
        for (const changed of change(answer)) toDevice.send(changed)
      },
      onClose: reason => toDevice.close(reason),
    })
    const listen: Pipe['listen'] = events => {
      pipe.listen(events)
      toDevice.listen()
    }
    return { ...pipe, listen }
  }
  return requests
}

export function appendOf(after: number, datas: readonly Uint8Array[]): Request<'raft'> {
  const entries = datas.map((data, at) => ({ ...pointOf(after + 1 + at), kind: 'command' as const, data }))
  const common = { from: deviceId, to: logId, term: term(1), commit: index(0) }
  const message = { type: 'append', ...common, prevIndex: index(after), prevTerm: term(1), entries } as const
  return { type: 'raft', votes: true, message }
}

export function uploadOf(snapshot: number, bytes: number, base = 1): Request[] {
  const common = { snapshot: idOf(snapshot), log: logId, replaces: base > 1 ? logId : undefined }
  const chunks = Array.from({ length: Math.floor(bytes / chunkBytes) + 1 }, (_, number): Request => {
    const data = new Uint8Array(Math.min(chunkBytes, bytes - number * chunkBytes))
    return { type: 'chunk', ...common, number, data }
  })
  return [{ type: 'upload', ...common, base: pointOf(base), bytes, manifest: new Uint8Array(32_768) }, ...chunks]
}

export const helloTo = (room: number, challenge: Uint8Array) =>
  helloOf(makeIdentity(new Uint8Array(32).fill(room)), challenge, deviceId)

/** @param first A number: says hello for that room of its own. */
export async function bareClient({ witness, cluster }: World, first: number | Request, address = 'stranger') {
  const answers: Answer[] = []
  const { channel, flow, pipe } = channelToService({ onMessage: answer => answers.push(answer), onClose() {} })
  const challenge = new Uint8Array(32)
  witness.running!.service.accept(pipe, { challenge, address, isAllowed: async () => true })
  /** Resolves with the answers, once they have stopped. */
  async function ask(...requests: readonly Request[]): Promise<Answer[]> {
    const from = answers.length
    for (const request of requests) channel.send(request)
    for (let seen = -1; seen < answers.length; await cluster.advance(1000)) seen = answers.length
    return answers.slice(from)
  }
  await ask(typeof first === 'number' ? helloTo(first, challenge) : first)
  const log = () => answers.findLast(answer => answer.type === 'state')?.log
  return { answers, channel, flow, ask, log }
}

export const rowsOf = (w: World, kind?: string) =>
  w.run(w.witness.running!.db.scan<Uint8Array>(kind === undefined ? {} : { prefix: [kind] }).toArray())
