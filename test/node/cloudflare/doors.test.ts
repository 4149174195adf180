/** Guest links through a door of a worker. */
import { expect, test } from 'vitest'
import { healthOf, mutators, startRoom } from '../links/link-kit.ts'
import { describeOnWorkerd, startCloud } from './workerd.ts'

/** It counts what the object of a door does. Asking for `/counts` wakes no object. */
const source = `
import worker, { Room as Plain } from 'harmonydb/cloudflare'

const wakes = {}
let door, connections = 0, eventMs = 0

export class Room extends Plain {
  constructor(state, env) {
    super(state, env)
    this.state = state
    wakes[state.id] = (wakes[state.id] ?? 0) + 1
  }
  async fetch(request) {
    const { storage, id } = this.state, { pathname, search } = new URL(request.url)
    if (pathname === '/ring') return Response.json((await storage.setAlarm(Date.now())) ?? true)
    if (pathname === '/stored') return Response.json({
      tables: storage.sql.exec("SELECT name FROM sqlite_master WHERE name != '_cf_METADATA'").toArray(),
      sockets: this.state.getWebSockets().length,
      hasAlarm: (await storage.getAlarm()) !== null,
    })
    if (search.includes('room=hd1_')) door = id.toString(), connections++
    return super.fetch(request)
  }
  webSocketMessage(...all) {
    if (this.state.id.toString() === door) eventMs = Date.now()
    return super.webSocketMessage(...all)
  }
}

export default {
  fetch(request, env) {
    switch (new URL(request.url).pathname) {
      case '/counts': return Response.json({ wakes: wakes[door], connections, quietMs: Date.now() - eventMs })
      case '/ring': case '/stored': return env.HARMONYDB.get(env.HARMONYDB.idFromString(door)).fetch(request.url)
      default: return worker.fetch(request, env)
    }
  },
}`

describeOnWorkerd('a door', () => {
  test('carries guests across hibernation, stores nothing, and has no alarm once it is empty', async () => {
    const cloud = await startCloud({ source })
    const counts = () => cloud.json<{ wakes: number; connections: number; quietMs: number }>('/counts')
    const { ada, open } = await startRoom({ via: cloud.via, witness: true })
    const link = await ada.cluster.guestLink({ as: 'user', name: 'rita' })
    const rita = await open('rita', { link, mutators })
    await rita.mutate.claim(1).committed

    // workerd drops an object after ten quiet seconds.
    await expect.poll(async () => (await counts()).quietMs, { interval: 250 }).toBeGreaterThan(11_500)
    const before = await counts()
    await rita.mutate.claim(2).committed
    const after = await counts()
    expect([after.wakes > before.wakes, after.connections]).toEqual([true, before.connections])
    // The new instance must know which of the sockets is a keeper.
    const sam = await open('sam', { link: await ada.cluster.guestLink({ as: 'user', name: 'sam' }) })
    expect(await sam.get(['cell', 2])).toBe('invite:rita')
    await ada.cluster.revoke(link)
    await healthOf(rita).toBe('left')
    // As in any room, the alarm sends the heartbeats while there are sockets.
    expect(await cloud.json('/stored')).toEqual({ tables: [], sockets: 3, hasAlarm: true })

    await Promise.all([ada, rita, sam].map(db => db.close()))
    await expect.poll(() => cloud.json('/stored')).toMatchObject({ sockets: 0 })
    await cloud.json('/ring')
    await expect.poll(() => cloud.json('/stored')).toEqual({ tables: [], sockets: 0, hasAlarm: false })
  })
})
