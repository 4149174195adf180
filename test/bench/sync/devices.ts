/** The devices of the suite `sync`, and what their users do. This runs in Node and in a page. */
import { applyUpdate, Doc } from 'yjs'
import type { openDatabase } from '../../../platform/node/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { sleep } from '../../support/waiting.ts'
import { median } from '../measure.ts'
import { cardCount, collections } from './schema.ts'

export interface Platform {
  readonly openDatabase: typeof openDatabase
  readonly WebSocket: typeof WebSocket
  storageOf(name: string): { dir: string } | 'opfs'
}

export interface Target {
  readonly room: 'member' | 'link' | 'yjs'
  /** Of the host, the link, or the relay. */
  readonly address: string
}

/** One device edits, and another one shows. */
interface Pair {
  edit(id: number, edit: number): unknown
  shown(id: number): number | undefined
}

const timeoutMs = 300_000
const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at)

export class Devices {
  private readonly platform: Platform
  private readonly opened: { close(): unknown }[] = []
  private pair!: Pair
  private peer!: Database<typeof collections>
  private pending: unknown[] = []
  private edits = 0
  private onChange = (): void => {}

  constructor(platform: Platform) {
    this.platform = platform
  }

  async openPair(target: Target, usesDrafts: boolean): Promise<void> {
    if (target.room === 'yjs') return this.openYjs(target)
    const [writer, reader] = await Promise.all([this.open(target), this.open(target)])
    const cards = reader.collections.cards.live()
    cards.subscribe(() => this.onChange())
    await cards.ready
    this.pair = {
      edit: (id, edit) =>
        usesDrafts
          ? writer.draft.cards.update(id, { edit }).committed
          : writer.collections.cards.update(id, { edit }, { timeoutMs }),
      shown: id => cards.current?.[id]?.edit,
    }
  }

  async oneEdit(): Promise<number> {
    const times: number[] = []
    for (const _ of upTo(7)) {
      await sleep(400)
      times.push(await this.msUntilShown(1))
    }
    return median(times)
  }

  async typing(): Promise<number> {
    const keys = upTo(59).map(at => sleep(100 * at).then(() => this.pair.edit(0, ++this.edits)))
    const [ms] = await Promise.all([sleep(100 * keys.length).then(() => this.msUntilShown(1)), ...keys])
    return ms
  }

  burst(): Promise<number> {
    return this.msUntilShown(cardCount)
  }

  async openPeer(target: Target): Promise<void> {
    this.peer = await this.open(target)
    await this.peer.draft.cards.update(0, { edit: 1 }).committed
  }

  async saveDrafts(count: number): Promise<void> {
    const drafts = upTo(count).map(at => this.peer.draft.cards.insert({ id: cardCount + at, edit: 0 }))
    this.pending = drafts.map(draft => draft.committed)
    await Promise.all(drafts.map(draft => draft.kept))
  }

  async awaitDrafts(): Promise<void> {
    await Promise.all(this.pending.splice(0))
  }

  async transact(count: number): Promise<void> {
    for (let from = 0; from < count; from += 100) {
      await this.peer.transaction(async tx => {
        for (const at of upTo(Math.min(100, count - from)))
          await tx.collections.cards.insert({ id: cardCount + from + at, edit: 0 })
      })
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.opened.splice(0).map(one => one.close()))
  }

  private async msUntilShown(count: number): Promise<number> {
    const [ids, edit, startMs] = [upTo(count), ++this.edits, performance.now()]
    let timer: ReturnType<typeof setTimeout>
    const shown = new Promise<number>((resolve, reject) => {
      timer = setTimeout(() => reject(new Error('the other device does not show the edits')), timeoutMs)
      this.onChange = () => {
        if (ids.every(id => this.pair.shown(id) === edit)) resolve(performance.now() - startMs)
      }
    })
    const [ms] = await Promise.all([shown, ...ids.map(id => this.pair.edit(id, edit))]).finally(() =>
      clearTimeout(timer),
    )
    return ms
  }

  private async open({ room, address }: Target): Promise<Database<typeof collections>> {
    const name = crypto.randomUUID()
    const cluster =
      room === 'member'
        ? { host: address, room: 'cards', token: name }
        : { link: address, role: 'learner' as const, rtc: { iceServers: [] } }
    const db = await this.platform.openDatabase({
      name,
      storage: this.platform.storageOf(name),
      collections,
      offline: true,
      cluster,
    })
    this.opened.push(db)
    await db.collections.cards.get(0, { timeoutMs: 30_000 })
    return db
  }

  private async openYjs({ address }: Target): Promise<void> {
    const connect = () =>
      new Promise<WebSocket>((resolve, reject) => {
        const socket = new this.platform.WebSocket(address)
        this.opened.push(socket)
        socket.binaryType = 'arraybuffer'
        socket.onopen = () => resolve(socket)
        socket.onerror = () => reject(new Error(`no relay at ${address}`))
      })
    const [writer, reader, up, down] = [new Doc(), new Doc(), await connect(), await connect()]
    writer.on('update', bytes => up.send(bytes as Uint8Array<ArrayBuffer>))
    down.onmessage = ({ data }) => {
      applyUpdate(reader, new Uint8Array(data))
      this.onChange()
    }
    this.pair = {
      edit: (id, edit) => writer.getMap().set(`${id}`, edit),
      shown: id => reader.getMap<number>().get(`${id}`),
    }
  }
}
