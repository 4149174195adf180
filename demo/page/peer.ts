/**
 * One of several peers that run on this page, each in a worker of its own. Together they are what
 * several tabs or devices would be: only the window is shared.
 */
import { isHarmonyError } from 'harmonydb'
import type { ClusterStatus, Database, OpenOptions } from '../../src/api/types.ts'
import { pause } from './pace.ts'
import { invitationTo, type Room } from './room.ts'

/** `closed`: its worker was terminated, as when a tab crashes. */
export type PeerState = 'opening' | 'ready' | 'unplugged' | 'closed' | 'failed'

/** Opens the application's database with the options of this device. */
export type Opener<D> = (device: OpenOptions) => Promise<D>

/** The time from one `start` to the next `kill`. */
interface Life {
  worker?: Worker
}

/** After these errors the database has stopped, for example because the site's data was deleted. */
const fatal: ReadonlySet<string> = new Set(['STORAGE_LOST', 'CORRUPT', 'CLOSED'])
const joinPauseMs = 1_000
const reopenPauseMs = { first: 1_000, max: 8_000 }
const invitePauseMs = 100
const cacheBytes = 8 * 1_048_576

export class PagePeer<D extends Database = Database> {
  readonly name: string
  /** The cause of `failed`. */
  problem = ''
  private readonly room: Room
  private readonly open: Opener<D>
  private readonly changed: () => void
  private life: Life | undefined
  private opened: D | undefined
  private status: ClusterStatus | undefined
  private isMember = false
  private cut = false
  /** The storage is free again once the former worker's end has been noticed. */
  private ended: Promise<void> = Promise.resolve()

  /** @param changed Called after every change of this peer, and of what it has applied. */
  constructor(name: string, room: Room, open: Opener<D>, changed: () => void) {
    this.name = name
    this.room = room
    this.open = open
    this.changed = changed
  }

  get db(): D | undefined {
    return this.opened
  }

  get state(): PeerState {
    if (this.problem !== '') return 'failed'
    if (this.opened === undefined) return this.life === undefined ? 'closed' : 'opening'
    if (this.cut) return 'unplugged'
    return this.isMember ? 'ready' : 'opening'
  }

  /** Whether a leader is known, so that a write can be committed now. */
  get isOnline(): boolean {
    return this.state === 'ready' && this.status?.health === 'ok'
  }

  /**
   * Also true if it runs the replica of a closed peer, and that one leads. Until a peer has joined,
   * it leads only itself.
   */
  get leads(): boolean {
    const leader = this.status?.leader
    if (leader === undefined || this.state !== 'ready') return false
    return leader === this.status?.self || this.adopted.includes(leader)
  }

  /** The closed peers whose replicas it runs. Their votes still count. */
  get adopted(): readonly string[] {
    return this.state === 'ready' ? this.opened!.status().adopted : []
  }

  /**
   * Resolves when the storage is open, or has failed to open. Joining the room continues, and so do
   * further attempts if a server did not answer.
   */
  async start(): Promise<void> {
    this.end()
    const life: Life = {}
    this.life = life
    await this.ended
    this.changed()
    await this.attempt(life, reopenPauseMs.first)
  }

  private async attempt(life: Life, pauseMs: number): Promise<void> {
    if (this.life !== life) return
    try {
      const db = await this.open({
        name: `demo-${this.room.name}`,
        tabs: 'separate', // Each peer of the page stands for a device.
        // Browsers allow durable storage on https pages and localhost only.
        storage: globalThis.isSecureContext ? 'auto' : 'memory',
        cacheBytes,
        // The library would miss the failed download of a worker that was started before this call.
        worker: () => {
          life.worker = new Worker(new URL('../../platform/browser/worker/entry.ts', import.meta.url), {
            type: 'module',
            name: this.name,
          })
          return life.worker
        },
        onEvent: event => {
          if (event.type === 'error' && fatal.has(event.error.code) && this.life === life) this.fail(event.error)
          if (event.type === 'adopted' || event.type === 'returned') this.changed()
        },
      })
      if (this.life !== life) return await db.close()
      this.opened = db
      this.problem = ''
      db.cluster.subscribe(status => {
        if (this.opened !== db) return
        this.status = status
        this.changed()
      })
      void this.join(db)
    } catch (error) {
      if (this.life !== life) return
      if (!isHarmonyError(error, 'TIMEOUT')) return this.fail(error)
      this.fail(`Not open yet, and trying again: ${error.message}`)
      setTimeout(() => void this.attempt(life, Math.min(2 * pauseMs, reopenPauseMs.max)), pauseMs)
    }
  }

  private async join(db: D): Promise<void> {
    try {
      await this.room.join(db)
      if (this.opened !== db) return
      this.isMember = true
      this.changed()
    } catch (error) {
      if (this.opened !== db) return
      if (!isHarmonyError(error) || !error.retryable) return this.fail(error)
      await pause(joinPauseMs)
      if (this.opened === db) await this.join(db)
    }
  }

  private fail(error: unknown): void {
    this.problem = error instanceof Error ? error.message : String(error)
    this.changed()
  }

  /** Drops all messages between this peer and the others, or lets them through again. */
  unplug(cut: boolean): void {
    this.cut = cut
    this.opened?.cluster.partition(cut)
    this.changed()
  }

  /** Ends the worker at once: nothing is flushed, and no other peer is told. */
  kill(): void {
    this.end()
    this.changed()
  }

  private end(): void {
    const db = this.opened
    this.life?.worker?.terminate()
    this.life = undefined
    this.problem = ''
    this.opened = undefined
    this.status = undefined
    this.isMember = false
    this.cut = false
    if (db !== undefined) this.ended = db.close().catch(() => undefined)
  }
}

/** Opens the peers one after the other, so that each finds its own storage of the last visit. */
export async function startAll(peers: readonly PagePeer[]): Promise<void> {
  for (const peer of peers) await peer.start()
}

/** Resolves with the address for another device, once one of the peers is in the room. */
export async function invitationBy(peers: readonly PagePeer[], page: URL): Promise<string> {
  for (; ; await pause(invitePauseMs)) {
    const db = peers.find(({ state }) => state === 'ready')?.db
    // The visitor may close that peer in this moment.
    const address = db && (await invitationTo(db, page).catch(() => undefined))
    if (address !== undefined) return address
  }
}
