/** One object: bad frames, reads, expiry and deletion. */

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { closeCodes } from '../../../platform/network/signal-wire.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { RawClient } from './raw-client.ts'
import { countsOf, source, storedIn } from './watched-worker.ts'
import { describeOnWorkerd, startCloud } from './workerd.ts'

const photo = new Uint8Array(randomBytes(100_000))

/** `/tables?kitchen` asks the object of the room `kitchen`. */
const withRoutes = `
import worker, { Room as Plain } from 'harmonydb/cloudflare'

export class Room extends Plain {
  constructor(state, env) {
    super(state, env)
    const { storage } = state
    this.routes = {
      '/refuse-writes': () => void (storage.setAlarm = () => Promise.reject(new Error('no rows are left today'))),
      '/allow-writes': () => delete storage.setAlarm,
      '/break': () => void (state.getWebSockets = () => { delete state.getWebSockets; throw new Error('the runtime has failed') }),
      '/sockets': () => state.getWebSockets().length,
      '/ring': () => (this.hasRung = false, storage.setAlarm(Date.now() + 1)),
      '/has-rung': () => this.hasRung,
      '/alarm': () => storage.getAlarm(),
      '/tables': () => [...storage.sql.exec('SELECT name FROM sqlite_master ORDER BY name').raw()].flat(),
      '/put': () => storage.put('visits', 1),
      '/create': () => void storage.sql.exec('CREATE TABLE visits (at)'),
    }
  }
  async fetch(request) {
    const route = this.routes[new URL(request.url).pathname]
    return route ? Response.json((await route()) ?? null) : super.fetch(request)
  }
  async alarm() {
    await super.alarm()
    this.hasRung = true
  }
}

export default {
  fetch(request, env) {
    const { pathname, search } = new URL(request.url)
    if (pathname === '/signal') return worker.fetch(request, env)
    return env.HARMONYDB.getByName('room ' + search.slice(1)).fetch(request.url)
  },
}`

describeOnWorkerd('the object of a room', () => {
  test('a bad frame, or an exception, ends only its own socket', async () => {
    const cloud = await startCloud({ source })
    const [ada, bob] = [await RawClient.connect(cloud, 'r'), await RawClient.connect(cloud, 'r')]
    await ada.openTo(bob)
    const cases = [
      ['{', 4400],
      [new Uint8Array(70_000), 1009],
      ['{"to":"*","message":"boom"}', 1011],
    ] as const
    for (const [frame, code] of cases) {
      const client = await RawClient.connect(cloud, 'r')
      client.socket.send(frame)
      await expect.poll(() => client.closeCode).toBe(code)
    }
    expect(cloud.log).toContain('boom')

    // Data without a mark changes no attachment.
    await ada.served()
    const before = await countsOf(cloud)
    for (let sent = 1; sent <= 5; sent++) {
      ada.write(1, Uint8Array.of(sent))
      await expect.poll(() => bob.got('data').length).toBe(sent)
    }
    expect(await countsOf(cloud)).toMatchObject({ attachments: before.attachments, wakes: 1 })
  })

  test('a read writes no row, and is not confirmed once storage refuses the object', async () => {
    const cloud = await startCloud({ source })
    const { db } = await cloud.share()
    await db.put('key', 1)
    await db.get('key')
    const { writes } = await countsOf(cloud)
    for (let reads = 0; reads < 10; reads++) expect(await db.get('key')).toBe(1)
    expect((await countsOf(cloud)).writes).toBe(writes)

    await cloud.json('/replace', true)
    await expect(db.get('key', { timeoutMs: 1000 })).rejects.toMatchObject({ retryable: true })
    await expect.poll(async () => (await countsOf(cloud)).refusedAccesses).toBeGreaterThan(0)
    await cloud.json('/replace', false)
    await expect.poll(() => db.get('key').catch(() => undefined)).toBe(1)
  })

  test('the alarm spares a room with a device, expires it afterwards, and then stops', async () => {
    const cloud = await startCloud({ source, limits: { expireAfterDays: 1 / 86_400 } })
    const { db } = await cloud.share()
    await db.put('photo', photo)
    await new Promise(resolve => setTimeout(resolve, 1200))
    // Instead of waiting 30 seconds for the next heartbeat.
    await cloud.json('/ring')
    await expect.poll(async () => (await storedIn(cloud)).alarmMs).toBeGreaterThan(Date.now() + 10_000)
    await db.put('still', 'here')
    expect((await storedIn(cloud)).bytes).toBeGreaterThan(photo.length)

    await db.close()
    await expect.poll(async () => (await storedIn(cloud)).sockets).toBe(0)
    await cloud.json('/ring')
    await expect.poll(async () => (await storedIn(cloud)).bytes).toBeLessThan(1000)
    await expect.poll(async () => (await storedIn(cloud)).alarmMs).toBe(null)
  })

  test('an alarm that fails is set again, because the runtime would give it up', async () => {
    const cloud = await startCloud({ source: withRoutes })
    await cloud.json('/break?kitchen')
    await cloud.json('/ring?kitchen')
    await expect.poll(() => cloud.json('/has-rung?kitchen')).toBe(true)
    expect(await cloud.json<number>('/alarm?kitchen')).toBeGreaterThan(Date.now() + 60_000)
  })

  test.each(['2025-09-01', '2026-04-01'])('only an unused database is deleted, at the date %s', async date => {
    const cloud = await startCloud({ source: withRoutes, miniflare: { compatibilityDate: date } })
    const tablesAfterAlarm = async (room: string): Promise<string[]> => {
      await cloud.json(`/ring?${room}`)
      await expect.poll(() => cloud.json(`/has-rung?${room}`)).toBe(true)
      return cloud.json(`/tables?${room}`)
    }
    await cloud.json('/put?values')
    await cloud.json('/create?tables')
    for (const [room, left] of [
      ['plain', []],
      ['values', ['_cf_KV', '_cf_METADATA']],
      ['tables', ['_cf_METADATA', 'visits']],
    ] as const) {
      const client = await RawClient.connect(cloud, room)
      expect(await tablesAfterAlarm(room)).toContain('_cf_METADATA')
      client.socket.close()
      await expect.poll(() => client.closeCode).toBeDefined()
      expect(await tablesAfterAlarm(room)).toEqual(left)
    }

    await RawClient.connect(cloud, 'plain')
    expect(await cloud.json('/alarm?plain')).toBeGreaterThan(Date.now())
    expect(cloud.log).toBe('')
  })

  test('LEVEL9: a client that is too old is told to update, and takes no place in the room', async () => {
    const cloud = await startCloud({ source: withRoutes })
    const [code, reason] = await once(new WebSocket(`${cloud.via}?room=r&id=${'a'.repeat(32)}`), 'close')
    expect([code, String(reason)]).toEqual([closeCodes.outdated, expect.stringContaining('update it')])
    expect(await cloud.json('/sockets?r')).toBe(0)
  })

  test('connections that fail while the account may not write take no place in the room', async () => {
    const cloud = await startCloud({ source: withRoutes, limits: { connectionsPerRoomMax: 3 } })
    await cloud.json('/refuse-writes?r')
    for (let attempts = 0; attempts < 3; attempts++) {
      const socket = new WebSocket(`${cloud.via}?room=r&id=${'a'.repeat(32)}&v=2&level=${buildLevel}`)
      await expect(once(socket, 'open')).rejects.toThrow('500')
    }
    expect(await cloud.json('/sockets?r')).toBe(0)
    await cloud.json('/allow-writes?r')
    const client = await RawClient.connect(cloud, 'r')
    await client.served()
    expect(client.closeCode).toBeUndefined()
  })

  test('the owner deletes a room by its link, or by the name in a log line, and a client cannot', async () => {
    const cloud = await startCloud({ source, limits: { roomBytesMax: 150_000 } })
    const full = await cloud.share()
    await full.db.put('photo', photo)
    await expect(full.db.put('another', photo)).rejects.toMatchObject({ code: 'QUOTA' })
    const logged = () => /limit roomBytesMax, room (\w{32})/.exec(cloud.log)?.[1]
    await expect.poll(logged).toBeDefined()
    const byClient = await fetch(`${cloud.http}/signal?room=${logged()}&id=${'0'.repeat(32)}`, { method: 'DELETE' })
    expect(byClient.status).toBe(404)

    const { db, link } = await cloud.share()
    await db.put('photo', photo)
    expect(await cloud.json('/delete', `https://example.com/#${link}`)).toBe(true)
    await expect.poll(() => db.cluster.status().witness).toBe('lost')
    expect((await storedIn(cloud)).bytes).toBeLessThan(1000)
    expect(await db.get('photo', { consistency: 'local' })).toEqual(photo)
    expect(await cloud.json('/delete', link)).toBe(false)
    expect(await cloud.json('/delete', 'kitchen')).toBe('VALIDATION')

    await full.db.put('spared', 1)
    expect(await cloud.json('/delete', logged())).toBe(true)
    await expect.poll(() => full.db.cluster.status().witness).toBe('lost')
  })
})
