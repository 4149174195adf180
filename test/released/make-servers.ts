/**
 * Lets a released build write a room of three declared servers, `a`, `b` and `c`. Each folder has
 * their stores at another moment:
 *
 *   killed   their files while all three run, as a kill leaves them
 *   closed   `c` has closed first, and lacks the last commit
 *   vacant   `c` has left the room, so its vote is vacant; `a` and `b` have closed
 */
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Database } from '../../platform/node/entry.ts'
import { type Build, room } from './app.ts'
import { until } from './board-content.ts'
import { Site } from './board-site.ts'
import { type Files, filesIn } from './fixture.ts'

export interface StoredServers {
  readonly files: Files
  readonly clusterId: string | undefined
}

const withoutApp = { collections: undefined, mutators: undefined, jobs: undefined, actions: undefined }

/** Starts servers with one build. They store no signalling address, so any free port will do. */
export class ServerSite extends Site {
  private readonly build: Build
  private signaling: Promise<string> | undefined

  constructor(build: Build, folder: string) {
    super(folder)
    this.build = build
  }

  /** @param options Of the join. */
  async start(name: string, options: object = { servers: 3 }): Promise<Database> {
    this.signaling ??= this.listen().then(listener => this.signal(listener))
    const cluster = { ...room, signaling: await this.signaling, ...options }
    return this.peer<Database>(this.build, name, { ...withoutApp, cluster })
  }

  /** Creates the room in this server's store, because declared servers create none. */
  async create(name: string): Promise<void> {
    await (await this.start(name, { role: 'server', bootstrap: true })).close()
  }

  /** An embedded database. */
  startAlone(name: string): Promise<Database> {
    return this.peer<Database>(this.build, name, withoutApp)
  }

  async startReady(...names: string[]): Promise<Database[]> {
    const servers = await Promise.all(names.map(name => this.start(name)))
    await untilReady(...servers)
    return servers
  }
}

const untilReady = (...servers: Database[]): Promise<void> =>
  until('the servers are ready', () => servers.every(db => db.cluster.status().health === 'ok'))

export async function makeServers(build: Build, folder: string): Promise<StoredServers> {
  const site = new ServerSite(build, join(folder, 'vacant'))
  const copyTo = (moment: string) => cpSync(site.folder, join(folder, moment), { recursive: true })
  const clusterId = await makeRoom(site, copyTo).finally(() => site.close())
  rmSync(join(site.folder, 'c'), { recursive: true })
  return { files: filesIn(folder), clusterId }
}

async function makeRoom(site: ServerSite, copyTo: (moment: string) => void): Promise<string | undefined> {
  await site.create('a')
  const [a, b, c] = (await site.startReady('a', 'b', 'c')) as [Database, Database, Database]
  const { clusterId } = a.cluster.status()
  await a.put('sold', 1)
  await b.space('hall').put('seat', 'ada')
  for (const db of [a, b, c]) await db.space('hall').get('seat')
  await untilReady(a, b, c)
  copyTo('killed')

  await c.close()
  await a.put('sold', 2)
  await b.close()
  await a.close()
  copyTo('closed')

  const [, , leaving] = await site.startReady('a', 'b', 'c')
  await leaving!.cluster.leave()
  return clusterId
}
