/**
 * Lets a released build write what the application of `board.ts` stores in Node:
 *
 *   alone, backup.*           a database outside a room, and its exports
 *   laptop, encrypted-phone   a room by link. The phone has a merge conflict and waiting drafts
 *   tablet                    was closed in the middle of its merge into that room
 *   host, running             a host that was closed, and its files as a kill leaves them
 *   ada, encrypted-bob        members of that host, with a copy and waiting drafts
 *   guest                     a guest of that host, with waiting drafts
 *   cell                      three hosts, of which the last has missed a write
 *   rekeyed, rekeyedIdle      hosts whose key was changed. The second has an idle room
 */
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RoomInfo } from '../../src/hosting/host/types.ts'
import type { Build } from './app.ts'
import { decideEdits, fillBoard, leaveEdits, until } from './board-content.ts'
import { hostKey, Site, secondHostKey, storedPorts, untilCaughtUp, untilLed, untilSaved } from './board-site.ts'
import type { HostBuild } from './builds.ts'
import { type Files, filesIn } from './fixture.ts'

export interface StoredBoard {
  readonly files: Files
  /** By the name of their host. Release 0.3 has none for `running`. */
  readonly buckets: Readonly<Record<'host' | 'rekeyed' | 'rekeyedIdle', Files> & { running?: Files }>
  readonly link: string
  /** Of `host`. */
  readonly rooms: readonly RoomInfo[]
  /** Its room `home` was filled, and no user had entered. */
  readonly filledMs: number
  readonly endedMs: number
}

export const users = ['ada', 'encrypted-bob', 'guest']
export const tabletRows = 1000
/** The timer of the room `alarm` is due after this time. */
export const alarmMs = 3_600_000

type Release = Build & HostBuild

export async function makeBoard(build: Release, folder: string): Promise<StoredBoard> {
  const site = new Site(folder)
  const closing = <T>(making: Promise<T>): Promise<T> => making.finally(() => site.close())
  await closing(makeAlone(build, site))
  const link = await closing(makeLinked(build, site))
  const { bucket, running, ...facts } = await closing(makeHost(build, site))
  await closing(makeCell(build, site))
  const buckets = {
    host: bucket,
    running,
    rekeyed: await closing(changeKey(build, site, 'rekeyed', ['home'])),
    rekeyedIdle: await closing(changeKey(build, site, 'rekeyedIdle', ['home', 'idle'])),
  }
  return { files: filesIn(folder), buckets, link, ...facts, endedMs: Date.now() }
}

async function makeAlone(build: Release, site: Site): Promise<void> {
  const db = await site.peer(build, 'alone')
  await fillBoard(db)
  for (const format of ['binary', 'jsonl'] as const) {
    const bytes = await new Response(db.export({ format })).arrayBuffer()
    writeFileSync(join(site.folder, `backup.${format}`), new Uint8Array(bytes))
  }
}

async function makeLinked(build: Release, site: Site): Promise<string> {
  const via = site.signal(await site.listen(storedPorts.node))
  const merging = { onConflict: 'merge', role: 'learner' } as const
  const laptop = await site.peer(build, 'laptop')
  await fillBoard(laptop)
  const link = await laptop.cluster.share({ via })
  const phone = await site.peer(build, 'encrypted-phone')
  await phone.put('stock', 99)
  await phone.cluster.join(link, merging)
  await decideEdits(phone, 'phone')

  const tablet = await site.peer(build, 'tablet')
  await tablet.batch(Array.from({ length: tabletRows }, (_, n) => ({ type: 'put', key: ['row', n], value: n })))
  const firstRows = laptop.watch({ prefix: ['row'] }).next()
  tablet.cluster.join(link, merging).catch(() => {})
  await firstRows
  await tablet.close()
  if ((await laptop.get(['row', tabletRows - 1])) !== undefined) throw new Error('the merge has ended too early')

  await phone.close()
  await laptop.close()
  await leaveEdits(await site.peer(build, 'encrypted-phone'), 'phone')
  return link
}

async function makeHost(build: Release, site: Site) {
  const listener = await site.listen(storedPorts.node)
  const { backup, objects } = await site.bucket()
  const host = await site.host(build, 'host', { backup }, listener)
  await host.rooms.create('home', { limits: { bytes: 50e6 }, labels: { plan: 'free' } })
  await host.use('home', fillBoard)
  for (const name of ['alarm', 'paused', 'deleted']) await host.rooms.create(name)
  await host.rooms.update('paused', { timersPaused: true })
  await host.use('alarm', db =>
    db.transaction(tx => tx.schedule('log', { list: 'alarm', text: 'rang' }, { afterMs: alarmMs })),
  )
  await untilSaved(host)
  const filledMs = Date.now()
  await sleep(10)

  await host.rooms.delete('deleted')
  await host.use('home', db => db.cluster.revoke('token:blocked'))
  const devices = await Promise.all(users.map(name => site.user(build, name, listener)))
  for (const [at, db] of devices.entries()) await decideEdits(db, users[at]!)
  await devices[0]!.call['log']!({ list: 'calls', text: 'once' }, { idempotencyKey: 'first' })
  await untilSaved(host)
  const rooms = await host.rooms.list()
  cpSync(join(site.folder, 'host'), join(site.folder, 'running'), { recursive: true })
  // Closing uploads more, and a host whose directory is behind its bucket is fenced.
  const running = Object.fromEntries(objects)
  await host.close()
  for (const [at, db] of devices.entries()) await leaveEdits(db, users[at]!)
  return { bucket: Object.fromEntries(objects), running, rooms, filledMs }
}

async function makeCell(build: Release, site: Site): Promise<void> {
  const { start } = await site.cell()
  const hosts = await Promise.all([start(build, 0), start(build, 1), start(build, 2)])
  await untilCaughtUp(hosts)
  await hosts[0].rooms.create('home')
  await hosts[0].use('home', fillBoard)
  await hosts[2].use('home', db => db.get('stock'))
  await untilCaughtUp(hosts)
  await hosts[2].close()
  await untilLed(hosts[0])
  await hosts[0].use('home', db => db.put('missed', true))
}

/** Follows the manual's steps. Only `home` is written to after its first upload. */
async function changeKey(build: Release, site: Site, name: string, rooms: readonly string[]): Promise<Files> {
  const { backup, objects } = await site.bucket()
  const bases = (): number => [...objects.keys()].filter(object => object.endsWith('.base')).length
  const before = await site.host(build, name, { backup })
  for (const room of rooms) await before.rooms.create(room)
  await untilSaved(before)
  await before.use('home', fillBoard)
  await before.close()
  const basesBefore = bases()
  const during = await site.host(build, name, { backup, key: [secondHostKey, hostKey] })
  await until('the register and each room have a new base', () => bases() > basesBefore + rooms.length)
  await during.close()
  await (await site.host(build, name, { backup, key: secondHostKey })).close()
  return Object.fromEntries(objects)
}
