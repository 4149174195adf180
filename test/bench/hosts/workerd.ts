/**
 * Durable Objects on SQLite, in a workerd that miniflare starts. A worker in that process visits
 * the objects, as the callers of a host are in its process.
 */
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { miniflareOptions } from '../../support/miniflare.ts'
import { type StartServer, valueBytes, valuesInRoom } from './room-server.ts'

const folder = 'test/node/cloudflare/packages'
export const workerdAdvice = `run npm ci --prefix ${folder}`
export const hasWorkerd = (root: string): boolean => existsSync(join(root, folder, 'node_modules/miniflare'))

const script = `
import { DurableObject } from 'cloudflare:workers'

const value = () => crypto.getRandomValues(new Uint8Array(${valueBytes}))

export class Room extends DurableObject {
  create() {
    const { storage } = this.ctx
    storage.transactionSync(() => {
      storage.sql.exec('CREATE TABLE kv (k INTEGER PRIMARY KEY, v BLOB)')
      for (let k = 0; k < ${valuesInRoom}; k++) storage.sql.exec('INSERT INTO kv VALUES (?, ?)', k, value())
    })
  }
  read() {
    const { v } = this.ctx.storage.sql.exec('SELECT v FROM kv WHERE k = 7').one()
    if (v.byteLength !== ${valueBytes}) throw new Error('a wrong value was read')
  }
  write(k = 7) {
    this.ctx.storage.sql.exec('INSERT OR REPLACE INTO kv VALUES (?, ?)', k, value())
  }
}

export default {
  async fetch(request, { rooms: all }) {
    const { visit, rooms, callers, seconds } = await request.json()
    const roomOf = name => all.get(all.idFromName(name))
    const together = call => Promise.all(Array.from({ length: callers }, call))
    let next = 0
    if (visit === undefined) {
      const room = roomOf(rooms[0])
      const endMs = Date.now() + seconds * 1000
      await together(async () => {
        while (Date.now() < endMs) await room.write(next++)
      })
      return Response.json(next)
    }
    const durations = []
    await together(async () => {
      while (next < rooms.length) {
        const begunMs = performance.now()
        await roomOf(rooms[next++])[visit]()
        durations.push(performance.now() - begunMs)
      }
    })
    return Response.json(durations)
  },
}`

interface Miniflare {
  readonly ready: Promise<URL>
  dispose(): Promise<void>
}

const running = new Set<number>()
export function endWorkerd(): void {
  for (const pid of running) process.kill(pid, 'SIGKILL')
}

/** A request keeps the objects that it has visited awake, so it visits no more than this. */
const roomsForRequest = 300

export const workerdIn =
  (root: string): StartServer =>
  async (dir, sleeps) => {
    const { Miniflare } = createRequire(join(root, folder, 'package.json'))('miniflare') as {
      readonly Miniflare: new (options: object) => Miniflare
    }
    const begunMs = performance.now()
    const miniflare = new Miniflare(miniflareOptions({ script, dir, binding: 'rooms', staysAwake: !sleeps }))
    const address = await miniflare.ready
    const startMs = performance.now() - begunMs
    const pid = childNamed('workerd')
    running.add(pid)
    const ask = async <T>(order: object): Promise<T> => {
      // workerd may close an idle connection just when it is used again.
      const headers = { connection: 'close' }
      const response = await fetch(address, { method: 'POST', headers, body: JSON.stringify(order) })
      if (!response.ok) throw new Error(`workerd has failed: ${await response.text()}`)
      return (await response.json()) as T
    }
    return {
      pid,
      startMs,
      async visit(visit, all, callers) {
        const durations: number[] = []
        for (let from = 0; from < all.length; from += roomsForRequest)
          durations.push(...(await ask<number[]>({ visit, rooms: all.slice(from, from + roomsForRequest), callers })))
        return durations
      },
      put: (room, callers, seconds) => ask<number>({ rooms: [room], callers, seconds }),
      awake: async () => openFiles(pid).filter(path => /[0-9a-f]{64}\.sqlite$/.test(path)).length,
      async stop() {
        running.delete(pid)
        await miniflare.dispose()
      },
    }
  }

function childNamed(name: string): number {
  const isIt = new RegExp(`^\\d+ \\(${name}\\) [^Z] ${process.pid} `)
  const pids = readdirSync('/proc').filter(one => /^\d+$/.test(one))
  const pid = pids.find(one => isIt.test(orNothing(() => readFileSync(`/proc/${one}/stat`, 'latin1'))))
  if (pid === undefined) throw new Error(`miniflare has started no process named ${name}`)
  return Number(pid)
}

const openFiles = (pid: number): string[] =>
  readdirSync(`/proc/${pid}/fd`).map(file => orNothing(() => readlinkSync(`/proc/${pid}/fd/${file}`)))

/** Processes and files end while /proc is read. */
function orNothing(read: () => string): string {
  try {
    return read()
  } catch {
    return ''
  }
}
