/**
 * A client of a witness without a database, so that one process can have thousands. It uses the
 * sockets and messages of a device. Random bytes stand for encrypted ones.
 */
import { randomBytes } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { WebSocket } from 'ws'
import { createSocketRendezvous } from '../../../platform/network/socket-rendezvous.ts'
import { nodeClock, nodeRandom } from '../../../platform/node/host.ts'
import { index, peerId, term } from '../../../src/base/ids.ts'
import { idOfKey, makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { helloOf } from '../../../src/engine/witness/access.ts'
import { Channel } from '../../../src/engine/witness/channel.ts'
import { type Answer, answerCodec, type Request, requestCodec } from '../../../src/engine/witness/wire.ts'
import type { RendezvousSession } from '../../../src/platform.ts'

const snapshotBytes = 20_000
const newId = () => peerId(randomBytes(16).toString('hex'))
const base = { index: index(1), term: term(1) }

export class LightClient {
  private readonly access = makeIdentity(randomBytes(32))
  private readonly ids = { device: newId(), log: newId(), snapshot: newId() }
  private readonly answers = new EventEmitter()
  private last = base
  private session: RendezvousSession | undefined
  private channel: Channel<Answer, Request> | undefined

  async connect(url: string): Promise<void> {
    const { access, answers, ids } = this
    const fail = (reason: string) => answers.listenerCount('error') > 0 && answers.emit('error', new Error(reason))
    const way = createSocketRendezvous({
      url,
      clock: nodeClock,
      random: nodeRandom,
      openSocket: to => new WebSocket(to),
    })
    this.session = way.connect(idOfKey(access.publicKey), ids.device, {
      onMessage() {},
      onPipe() {},
      onState: (state, reason) => state === 'down' && fail(reason),
      onWitness: (_, offer) => {
        if (offer === undefined) return void fail('the server has no witness')
        this.channel = new Channel(offer.open(), answerCodec, requestCodec, {
          onMessage: answer =>
            answer.type === 'refused' || answer.type === 'declined'
              ? fail(answer.message)
              : answers.emit(answer.type, answer),
          onFragment() {},
          onClose: fail,
        })
        this.channel.listen()
        this.channel.send(helloOf(access, offer.challenge, ids.device))
      },
    })
    await once(answers, 'state')
  }

  async create(): Promise<void> {
    const { snapshot, log } = this.ids
    const manifest = randomBytes(200)
    await this.ask(
      { type: 'upload', snapshot, log, replaces: undefined, base, bytes: snapshotBytes, manifest },
      'stored',
    )
    await this.ask({ type: 'chunk', snapshot, number: 0, data: randomBytes(snapshotBytes) }, 'stored')
  }

  async readAll(): Promise<void> {
    const { data } = await this.ask({ type: 'download', snapshot: this.ids.snapshot, number: 0 }, 'chunk')
    const { entries } = await this.ask(
      { type: 'pull', serial: 1, commit: base, after: base, wantsEntries: true },
      'pulled',
    )
    if (data.length !== snapshotBytes || entries.length !== this.last.index - base.index)
      throw new Error('the witness has lost data')
  }

  async append(count: number): Promise<void> {
    const { last, ids } = this
    const entries = Array.from({ length: count }, (_, at) => ({
      ...{ index: index(last.index + 1 + at), term: last.term },
      ...{ kind: 'command' as const, data: randomBytes(200) },
    }))
    const header = { from: ids.device, to: ids.log, term: last.term, prevIndex: last.index, prevTerm: last.term }
    const append = { ...header, type: 'append' as const, entries, commit: last.index }
    const { message } = await this.ask({ type: 'raft', votes: true, message: append }, 'raft')
    if (message.type !== 'appendReply' || !message.ok) throw new Error('the witness has refused entries')
    this.last = { ...last, index: message.match }
  }

  close(): void {
    this.session?.close()
  }

  private async ask<T extends Answer['type']>(request: Request, type: T): Promise<Answer<T>> {
    this.channel!.send(request)
    return (await once(this.answers, type, { signal: AbortSignal.timeout(60_000) }))[0]
  }
}
