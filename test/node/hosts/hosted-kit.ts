/** Starts a host of many rooms on this machine, below `/db` of an HTTP server. */
import { mkdtempSync, rmSync } from 'node:fs'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openDatabase } from '../../../platform/node/entry.ts'
import { createHost, type Host, type HostOptions } from '../../../platform/node/hosting/entry.ts'
import type { Database, HostedOptions, OpenOptions } from '../../../src/api/types.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { secret } from '../../support/room-secret.ts'

/** Takes `good:NAME` for the user `token:NAME`. */
export const authenticate: NonNullable<Rules['authenticate']> = async token => {
  if (!token.startsWith('good:')) throw new Error('no such token')
  return { sub: token.slice('good:'.length), expiresMs: Date.now() + 3_600_000 }
}

export interface Answered {
  readonly status: number
  readonly headers: Headers
  readonly body: unknown
}

/** @param body A text is sent as it is. */
export async function post(url: string, body?: unknown, headers: Record<string, string> = {}): Promise<Answered> {
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: body === undefined ? null : typeof body === 'string' ? body : JSON.stringify(body),
  })
  return { status: response.status, headers: response.headers, body: await response.json() }
}

export async function originOf(server: http.Server): Promise<string> {
  if (!server.listening) await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

export interface Hosted extends AsyncDisposable {
  /** Another one after `restart`. */
  readonly host: Host
  readonly dir: string
  /** With the path. */
  readonly url: string
  readonly reports: unknown[]
  guest(room: string, cluster?: Partial<HostedOptions>, options?: object): Promise<Database>
  /** Ends all connections, as a network would. */
  cut(): void
  /** @param meanwhile Runs while no host is there. */
  restart(meanwhile?: () => Promise<void>, rules?: Rules): Promise<void>
}

export async function startHosted(rules: Rules, options: Partial<HostOptions> = {}): Promise<Hosted> {
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-hosted-'))
  const devices = mkdtempSync(join(tmpdir(), 'harmonydb-devices-'))
  const reports: unknown[] = []
  const server = http.createServer((_, response) => response.writeHead(404).end('"the app"'))
  const sockets = new Set<{ destroy(): void }>()
  server.on('connection', socket => sockets.add(socket))
  const url = `${await originOf(server)}/db`
  const start = async (inForce = rules): Promise<Host> => {
    const host = await createHost({
      dir,
      key: secret,
      rules: inForce,
      onError: error => reports.push(error),
      ...options,
    })
    host.attach(server, { path: '/db' })
    return host
  }
  const cut = (): void => {
    for (const socket of sockets) socket.destroy()
    sockets.clear()
  }
  let host = await start()
  const guests: Database[] = []
  return {
    get host() {
      return host
    },
    dir,
    url,
    reports,
    async guest(room, cluster, given) {
      const storage = { dir: mkdtempSync(join(devices, 'guest-')) }
      const db = await openDatabase({
        name: 'guest',
        storage,
        cluster: { host: url, room, ...cluster },
        ...given,
      } as OpenOptions)
      guests.push(db)
      return db
    },
    cut,
    async restart(meanwhile, next) {
      await host.close()
      await meanwhile?.()
      host = await start(next)
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(guests.map(db => db.close()))
      await host.close()
      server.close()
      cut()
      for (const folder of [dir, devices]) rmSync(folder, { recursive: true, force: true })
    },
  }
}
