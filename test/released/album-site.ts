/**
 * Runs the servers and devices of `album.ts` with one build. Devices reach their server over a line
 * that can hold its traffic.
 */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type * as node from '../../platform/node/entry.ts'
import type { TcpProxy } from '../support/tcp-proxy.ts'
import { type Album, album, albumRules, firstNotes, type Operators } from './album.ts'
import type { Build } from './app.ts'
import { type RoomBuild, Site, storedPorts, untilWitnessIs, type WitnessBuild } from './board-site.ts'
import type { HostBuild } from './builds.ts'
import type { MarketBuild } from './market.ts'

export type AlbumFixture = Exclude<keyof typeof storedPorts, 'node' | 'browser' | 'rooms' | 'objects'>

type AlbumBuild = Build & HostBuild & RoomBuild & WitnessBuild & Operators & MarketBuild & Pick<typeof node, 'editText'>

export class AlbumSite extends Site {
  readonly build: AlbumBuild
  private readonly port: number

  constructor(build: AlbumBuild, folder: string, fixture: AlbumFixture) {
    super(folder)
    this.build = build
    this.port = storedPorts[fixture]
  }

  /** The address of the witness's signalling server. */
  get via(): string {
    return `ws://127.0.0.1:${this.port}/signal`
  }

  async startWitness(name = 'witness'): Promise<TcpProxy> {
    return this.line(await this.witness(this.build, name, 0), this.port)
  }

  async startHost(rules = albumRules): Promise<TcpProxy> {
    const listener = await this.listen()
    const host = await this.host(this.build, 'host', { rules }, listener)
    if ((await host.rooms.list()).length === 0) await host.rooms.create('home')
    return this.line(listener, this.port)
  }

  /** @typeParam App For `app` with other collections and mutators. */
  openPeer<App = Album>(name: string, app: object = album): Promise<NoInfer<App>> {
    return this.peer<App>(this.build, name, { ...app, jobs: undefined, actions: undefined })
  }

  openUser<App = Album>(name: string, app: object = album): Promise<NoInfer<App>> {
    return this.user<App>(this.build, name, { url: `http://127.0.0.1:${this.port}/db` }, app)
  }

  /** Opens a new device, and shares the notes from there. */
  async found(name: string, { notes = firstNotes, witness = true } = {}): Promise<{ db: Album; link: string }> {
    const db = await this.openPeer(name)
    await db.collections.notes.insertMany(notes)
    const link = await db.cluster.share({ via: this.via, witness })
    if (witness) await untilWitnessIs(db, 'ok')
    return { db, link }
  }

  async joined(name: string, link: string): Promise<Album> {
    const db = await this.openPeer(name)
    await db.cluster.join(link)
    return db
  }

  /** The copy of an open store has the files that a kill would leave. */
  copy(name: string, to: string): void {
    cpSync(join(this.folder, name), join(this.folder, to), { recursive: true })
  }
}
