/** Runs the hosts and devices of `board.ts` in Node, each with any build, in one folder. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import type * as node from '../../platform/node/entry.ts'
import type { Host, HostOptions } from '../../platform/node/hosting/entry.ts'
import { attachSignaling } from '../../platform/node/signaling/server.ts'
import { s3Keys, startS3Mock } from '../node/backups/s3-mock.ts'
import { startProxy, type TcpProxy } from '../support/tcp-proxy.ts'
import { type Build, encryptionKey } from './app.ts'
import { type Board, board, type collections, rules, timerCode } from './board.ts'
import { until } from './board-content.ts'
import type { HostBuild } from './builds.ts'
import type { Files } from './fixture.ts'

export type BoardHost = Host<typeof collections>

export type WitnessBuild = Pick<typeof node, 'startSignalingServer'>

export type RoomBuild = Pick<typeof node, 'openRoom'>

export const hostKey = 'hs1_releasedreleasedhostkeyone'
export const secondHostKey = 'hs1_releasedreleasedhostkeytwo'

/**
 * Copies and links store the address of their server, so its port is a part of the fixtures. These
 * are below the range from which systems take free ports.
 */
export const storedPorts = {
  node: 21_303,
  browser: 21_304,
  moves: 21_305,
  uploads: 21_306,
  imports: 21_307,
  operators: 21_308,
  passages: 21_309,
  steps: 21_310,
  texts: 21_311,
  merges: 21_312,
  rooms: 21_313,
  objects: 21_314,
  replicas: 21_315,
  retries: 21_316,
  links: 21_317,
  restores: 21_318,
}

export interface Listener {
  readonly server: Server
  /** Of a host on this server. */
  readonly url: string
}

export class Site {
  /** What the hosts have reported. */
  readonly errors: unknown[] = []
  readonly folder: string
  private readonly closers: (() => unknown)[] = []

  constructor(folder: string) {
    this.folder = folder
  }

  /** Answers with status 502 until a host is attached. Waits for a port that is in use. */
  async listen(port = 0): Promise<Listener> {
    const server = createServer((_, response) => response.writeHead(502).end())
    const sockets: Socket[] = []
    server.on('connection', socket => sockets.push(socket))
    await until(`port ${port} is free`, () => once(server.listen(port, '127.0.0.1'), 'listening').catch(() => false))
    this.closers.push(() => {
      server.close()
      for (const socket of sockets) socket.destroy()
    })
    return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/db` }
  }

  /** A proxy on `port` for the server at `url`. Waits for a port that is in use. */
  async line({ url }: { readonly url: string }, port: number): Promise<TcpProxy> {
    let proxy: TcpProxy | undefined
    await until(`port ${port} is free`, async () => {
      proxy = await startProxy(Number(new URL(url).port), 0, port).catch(error =>
        error.code === 'EADDRINUSE' ? undefined : Promise.reject(error),
      )
      return proxy
    })
    this.closers.push(() => proxy!.close())
    return proxy!
  }

  /** @returns The address for `via`. */
  signal({ server, url }: Listener): string {
    const signaling = attachSignaling(server)
    this.closers.push(() => signaling.close())
    return `ws://${new URL(url).host}/signal`
  }

  /** A signalling server with a witness in the folder `name`. Waits for a port that is in use. */
  async witness({ startSignalingServer }: WitnessBuild, name: string, port: number): Promise<node.SignalingServer> {
    const witness = { dir: join(this.folder, name), onError: (error: unknown) => void this.errors.push(error) }
    let server: node.SignalingServer | undefined
    await until(`port ${port} is free`, async () => {
      server = await startSignalingServer({ port, witness }).catch(error =>
        error.code === 'LOCKED' ? undefined : Promise.reject(error),
      )
      return server
    })
    this.closers.push(() => server!.close())
    return server!
  }

  /** A host stores the name of its bucket, but not the endpoint. A folder's path would change. */
  async bucket(stored: Files = {}) {
    const { endpoint, objects, close } = await startS3Mock()
    this.closers.push(close)
    for (const [name, bytes] of Object.entries(stored)) objects.set(name, Buffer.from(bytes))
    return { objects, backup: { url: 's3://bucket/board', endpoint, ...s3Keys } }
  }

  async host({ createHost }: HostBuild, name: string, options: Partial<HostOptions> = {}, at?: Listener) {
    const onError = (error: unknown): void => void this.errors.push(error)
    const dir = join(this.folder, name)
    const host = await createHost({ dir, key: hostKey, rules, control: false, onError, ...options })
    this.closers.push(() => host.close())
    if (at !== undefined) host.attach(at.server, { path: '/db' })
    return host as unknown as BoardHost
  }

  /** The servers of three hosts, and a function that starts one of these. */
  async cell() {
    const listeners = [await this.listen(), await this.listen(), await this.listen()]
    const cell = listeners.map(({ url }) => url)
    return {
      listeners,
      start: (build: HostBuild, at: number, options?: Partial<HostOptions>) =>
        this.host(build, `cell/${at}`, { cell, ...options }, listeners[at]),
    }
  }

  /** @typeParam App For `options` with other collections and mutators. */
  peer<App = Board>(build: Build, name: string, options: object = {}): Promise<NoInfer<App>> {
    return this.device(build, name, { ...timerCode, ...options })
  }

  /** The device of this user, in the room `home`. */
  user<App = Board>(
    build: Build,
    name: string,
    { url }: Pick<Listener, 'url'>,
    options: object = {},
  ): Promise<NoInfer<App>> {
    return this.device(build, name, { cluster: { host: url, room: 'home', token: () => name }, ...options })
  }

  /**
   * A device with `openRoom`. Its folder gets a subfolder for each room.
   * @typeParam App For `options` with other collections and mutators.
   */
  async room<App = Board>(
    { openRoom }: RoomBuild,
    name: string,
    options: Pick<node.RoomOptions, 'link' | 'via' | 'witness' | 'create' | 'rules'>,
  ) {
    const db = await openRoom({
      storage: { dir: join(this.folder, name) },
      ...board,
      ...timerCode,
      ...(options as object),
    })
    this.closers.push(() => db.close())
    return db as unknown as NoInfer<App> & { readonly name: string }
  }

  async close(): Promise<void> {
    for (const close of this.closers.splice(0).reverse()) await close()
  }

  private async device<App>({ openDatabase }: Build, name: string, options: object): Promise<App> {
    const key = name.startsWith('encrypted') ? { encryptionKey: await encryptionKey() } : {}
    const db = await openDatabase({ name, storage: { dir: join(this.folder, name) }, ...board, ...key, ...options })
    this.closers.push(() => db.close())
    return db as App
  }
}

export const untilWitnessIs = (db: Pick<Board, 'cluster'>, state: string): Promise<void> =>
  until(`the witness is ${state}`, () => db.cluster.status().witness === state)

export const untilSaved = (host: BoardHost): Promise<void> =>
  until('the bucket has everything', () => host.stats().backup?.unsentRooms === 0)

export const untilCaughtUp = (hosts: readonly BoardHost[]): Promise<void> =>
  until('each host has every room', () =>
    hosts
      .map(host => host.stats())
      .every(({ ready, cell }) => ready && cell?.hostsLinked === 2 && cell.roomsBehind === 0),
  )

/** After a host of a cell has stopped, calls fail until the room has a leader again. */
export const untilLed = (host: BoardHost): Promise<void> =>
  until('the room has a leader', () => host.use('home', db => db.get('owner')).catch(() => false))
