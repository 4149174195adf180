/**
 * Lets a released build of `harmonydb/cloudflare` store two rooms on workerd. The fixture has the
 * tables of each Durable Object. It has no SQLite files, whose layout belongs to workerd.
 *
 *   objects   the ledger, the witness of `board.ts`, and the tombstone of a room that has dropped it
 *   laptop    has all commits
 *   phone     lacks the last commit, and has waiting drafts
 */
import { Cloud } from '../node/cloudflare/workerd.ts'
import type { Build } from './app.ts'
import { decideEdits, fillBoard, leaveEdits } from './board-content.ts'
import { Site, storedPorts, untilWitnessIs } from './board-site.ts'
import { type Files, filesIn } from './fixture.ts'

interface Table {
  readonly name: string
  /** The statement that creates it. */
  readonly sql: string
  /** The bytes of each column. */
  readonly rows: readonly (readonly number[])[][]
}

export interface StoredObjects {
  /** Of the devices. */
  readonly files: Files
  readonly link: string
  /** By the name of the object. */
  readonly objects: Readonly<Record<string, readonly Table[]>>
}

/** The worker at this path, with routes that copy the tables of its objects out and in. */
export const copyingWorker = (path: string): string => `
import worker, { Room as Plain } from ${JSON.stringify(path)}

export class Room extends Plain {
  constructor(state, env) {
    super(state, env)
    this.sql = state.storage.sql
  }
  async fetch(request) {
    if (new URL(request.url).hostname !== 'tables') return super.fetch(request)
    for (const { name, sql, rows } of await request.json()) {
      this.sql.exec(sql)
      for (const row of rows) {
        const columns = row.map(bytes => new Uint8Array(bytes))
        this.sql.exec('INSERT INTO ' + name + ' VALUES (' + row.map(() => '?') + ')', ...columns)
      }
    }
    const tables = this.sql.exec("SELECT name, sql FROM sqlite_master WHERE name GLOB 'harmonydb*'").toArray()
    const rowsOf = name => [...this.sql.exec('SELECT * FROM ' + name).raw()]
    const plain = row => row.map(bytes => [...new Uint8Array(bytes)])
    return Response.json(tables.map(table => ({ ...table, rows: rowsOf(table.name).map(plain) })))
  }
}

// All objects share this module, because local workerd has one isolate.
const names = new Set(['ledger'])
export default {
  async fetch(request, env) {
    const { pathname, searchParams } = new URL(request.url)
    if (searchParams.has('room')) names.add('room ' + searchParams.get('room'))
    if (pathname === '/delete') return Response.json(await Room.delete(env, await request.json()))
    if (pathname !== '/objects') return worker.fetch(request, env)
    const given = await request.json()
    const objects = {}
    for (const name of new Set([...names, ...Object.keys(given)])) {
      const body = JSON.stringify(given[name] ?? [])
      const response = await env.HARMONYDB.getByName(name).fetch('https://tables/', { method: 'POST', body })
      const tables = await response.json()
      if (tables.length > 0) objects[name] = tables
    }
    return Response.json(objects)
  },
}`

/**
 * Adds the given tables, and returns those of all objects that the worker has seen since its start.
 */
export const objectsIn = (cloud: Cloud, added: StoredObjects['objects'] = {}) =>
  cloud.json<StoredObjects['objects']>('/objects', added)

/** @param worker The path of the release's `harmonydb/cloudflare`. */
export async function makeObjects(build: Build, worker: string, folder: string): Promise<StoredObjects> {
  const [site, cloud] = [new Site(folder), new Cloud()]
  try {
    await cloud.start({ source: copyingWorker(worker) })
    const line = await site.line({ url: cloud.http }, storedPorts.objects)
    const share = async (name: string) => {
      const db = await site.peer(build, name)
      await fillBoard(db)
      const link = await db.cluster.share({ via: `ws://${line.address}/signal`, witness: true })
      await untilWitnessIs(db, 'ok')
      return { db, link }
    }
    const { db: dropping } = await share('dropping')
    await dropping.cluster.setWitness(false)
    await dropping.close()
    const { db: laptop, link } = await share('laptop')
    const phone = await site.peer(build, 'phone')
    await phone.cluster.join(link)
    await decideEdits(phone, 'phone')
    await phone.close()
    await laptop.put('missed', true)
    await laptop.close()
    const objects = await objectsIn(cloud)
    await cloud.kill()
    await leaveEdits(await site.peer(build, 'phone'), 'phone')
    await site.close()
    return { files: filesIn(folder), link, objects }
  } finally {
    await site.close()
    await cloud.close()
  }
}
