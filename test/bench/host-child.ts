/** A host of the suite `host`. Its parent calls the functions of `calls` over IPC. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pathToFileURL } from 'node:url'
import type { Host, HostOptions } from '../../platform/node/hosting/entry.ts'
import type { Database, Rules, Transaction } from '../../src/index.ts'
import { pushes, rulesFor, startPushing } from './hosts/pushes.ts'
import { type Visit, valueBytes, valuesInRoom } from './hosts/room-server.ts'

const server = createServer()
let host: Host

const rules: Rules = {
  version: 1,
  strict: true,
  access: () => false,
  jobs: {
    count: async (tx: Transaction, { n }: { n: number }) =>
      tx.put(['count', n], ((await tx.get<number>(['count', n])) ?? 0) + 1),
  },
}

const value = (): Uint8Array => crypto.getRandomValues(new Uint8Array(valueBytes))

const visits: Record<Visit, (room: string) => Promise<unknown>> = {
  async create(room) {
    await host.rooms.create(room)
    const ops = Array.from({ length: valuesInRoom }, (_, k) => ({ type: 'put', key: [k], value: value() }) as const)
    await host.use(room, db => db.batch(ops))
  },
  async read(room) {
    const found = await host.use(room, db => db.get<Uint8Array>([7]))
    if (found?.length !== valueBytes) throw new Error('a wrong value was read')
  },
  write: room => host.use(room, db => db.put([7], value())),
}

async function together(callers: number, call: () => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: callers }, call))
}

/** Returns the duration for each room. */
async function each(rooms: readonly string[], callers: number, run: (room: string) => Promise<unknown>) {
  const durations: number[] = []
  let next = 0
  await together(callers, async () => {
    while (next < rooms.length) {
      const begunMs = performance.now()
      await run(rooms[next++]!)
      durations.push(performance.now() - begunMs)
    }
  })
  return durations
}

/** As an app does while a host of its cell is down. */
async function patiently(run: () => Promise<unknown>): Promise<void> {
  for (;;) {
    try {
      return void (await run())
    } catch (error) {
      if (!['TIMEOUT', 'NO_QUORUM'].includes((error as { code: string }).code)) throw error
      await new Promise(resolve => setTimeout(resolve, 20))
    }
  }
}

const calls = {
  async listen(port: number): Promise<number> {
    await once(server.listen(port, '127.0.0.1'), 'listening')
    return (server.address() as AddressInfo).port
  },
  async start(modulePath: string, options: Omit<HostOptions, 'rules'>, push?: string): Promise<void> {
    const built = (await import(pathToFileURL(modulePath).href)) as { createHost(options: HostOptions): Promise<Host> }
    host = await built.createHost({ ...options, rules: push === undefined ? rules : rulesFor(pushes[push]!) })
    host.attach(server)
    await host.started
  },
  /** Makes this process a client of another host, until it is killed. */
  push: async (url: string, name: string) => void (await startPushing(url, pushes[name]!)),
  stats: async () => host.stats(),
  visit: (visit: Visit, rooms: readonly string[], callers: number) => each(rooms, callers, visits[visit]),
  /** All rooms at once, each until it has succeeded. */
  writeAll: (rooms: readonly string[]) => each(rooms, rooms.length, room => patiently(() => visits.write(room))),
  async put(room: string, callers: number, seconds: number): Promise<number> {
    const endMs = performance.now() + seconds * 1000
    let puts = 0
    await together(callers, async () => {
      while (performance.now() < endMs) await host.use(room, db => db.put([puts++], value()))
    })
    return puts
  },
  /** Gives each room `count` timers, which are due at even distances within the span. */
  async schedule(rooms: readonly string[], count: number, fromMs: number, spanMs: number): Promise<void> {
    await each(rooms, 8, room =>
      host.use(room, db =>
        db.transaction(tx => {
          for (let n = 0; n < count; n++) {
            const atMs = fromMs + (spanMs * (n + rooms.indexOf(room) / rooms.length)) / count
            tx.schedule('count', { n }, { afterMs: Math.max(0, Math.round(atMs - tx.nowMs)) })
          }
        }),
      ),
    )
  },
  /** How often each timer has taken effect. Those that never did are left out. */
  async effects(rooms: readonly string[]): Promise<number[]> {
    const counts: number[] = []
    const read = async (db: Database): Promise<void> => {
      const entries = await db.scan<number>({ prefix: ['count'] }).toArray()
      counts.push(...entries.map(entry => entry.value))
    }
    await each(rooms, 8, room => patiently(() => host.use(room, read)))
    return counts
  },
  close: () => host.close(),
}

export type HostCalls = typeof calls

process.on('message', ([name, args]: [keyof HostCalls, never[]]) => {
  const call: (...args: never[]) => Promise<unknown> = calls[name]
  call(...args).then(
    result => process.send?.({ result }),
    (error: Error) => process.send?.({ failure: error.stack ?? `${error}` }),
  )
})
process.on('disconnect', () => process.exit(1))
