/** The way into a host: which rooms a connection may wake, create and see. */

import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import {
  type DatabaseEvent,
  defineRules,
  openDatabase,
  type Rules,
  type Transaction,
} from '../../../platform/node/entry.ts'
import { coreOfHost } from '../../../platform/node/hosting/create-host.ts'
import { strict } from '../../support/open-rules.ts'
import { patiently } from '../../support/patiently.ts'
import { authenticate, type Hosted, post, startHosted } from './hosted-kit.ts'

const rules = defineRules({
  ...strict,
  version: 1,
  authenticate,
  create: (who, room) => who.id === `token:${room.split('.')[0]}` || 'it is not yours',
  setUp: (tx, who) => tx.put(['k', 'founder'], who.id),
  read: who => (who.room === 'closed' ? [] : [['k']]),
  write: { k: { prefix: ['k'], allow: () => true } },
  calls: {
    where: { args: null, run: tx => [tx.who.room, tx.who.id] },
    put: { args: z.string(), run: (tx, value) => tx.put(['k', 1], value) },
    get: { args: null, run: tx => tx.get(['k', 1]) },
  },
})
const filesOf = ({ dir }: Hosted) =>
  readdirSync(dir, { recursive: true }).filter(name => /^rooms.*[\da-f]{32}$/.test(`${name}`))

/** With sleeping rooms. */
async function withRooms(names: readonly string[], ...given: Parameters<typeof startHosted>): Promise<Hosted> {
  const hosted = await startHosted(...given)
  for (const name of names) await hosted.host.rooms.create(name)
  await hosted.restart()
  return hosted
}

describe('a guest of a host', () => {
  it('SLEEP5 HOST1 wakes and creates nothing with a bad token, an unknown name, or without the right', async () => {
    await using hosted = await withRooms(['ada.hall'], rules)
    const before = { stats: hosted.host.stats(), files: filesOf(hosted) }
    expect([before.stats.awake, before.files.length]).toEqual([0, 1])
    const refused = (room: string, cluster: object, code: string) =>
      expect(hosted.guest(room, cluster), `${room} ${code}`).rejects.toMatchObject({ code, retryable: false })
    await refused('ada.hall', { token: 'bad' }, 'UNAUTHORIZED')
    await refused('ada.new', { token: () => 'bad', create: true }, 'UNAUTHORIZED')
    await refused('ada.new', { token: 'good:ada' }, 'ABSENT')
    await refused('ada.new', { token: 'good:bob', create: true }, 'FORBIDDEN')
    await refused('ada.new', { create: true }, 'FORBIDDEN')
    await refused('ada./../register', { token: 'good:ada', create: true }, 'VALIDATION')
    const call = (room: string, token: string) =>
      post(`${hosted.url}/rooms/${room}/calls/where`, undefined, { authorization: `Bearer ${token}` })
    expect(await call('ada.hall', 'bad')).toMatchObject({ status: 401 })
    expect(await call('ada.new', 'good:ada')).toMatchObject({ status: 404, body: { code: 'ABSENT' } })
    expect({ stats: hosted.host.stats(), files: filesOf(hosted) }).toEqual(before)
  })

  it('creates a room once, and holds it awake until it leaves', async () => {
    await using hosted = await startHosted(rules, { sleepAfterMs: 0 })
    const enter = () => hosted.guest('ada.hall', { token: 'good:ada', create: true })
    const [first, second] = await Promise.all([enter(), enter()])
    expect(await first.get(['k', 'founder'])).toBe('token:ada')
    expect(await second.call['where']!()).toEqual(['ada.hall', 'token:ada'])
    await first.close()
    await vi.waitFor(() => expect(hosted.host.stats().links).toBe(1), patiently)
    const { sleeps } = hosted.host.stats()
    await second.put(['k', 1], 1)
    expect(hosted.host.stats()).toMatchObject({ creations: 1, awake: 1, sleeps })
    await second.close()
    await vi.waitFor(() => expect(hosted.host.stats()).toMatchObject({ awake: 0, links: 0 }), patiently)
    expect(hosted.reports).toEqual([])
  })

  it('gets nothing of another room: no data, commit, result or invitation', async () => {
    const { authenticate: _, ...withInvitations } = rules
    await using hosted = await withRooms(['a', 'b', 'closed'], withInvitations)
    const invite = (room: string) => hosted.host.use(room, db => db.cluster.invite({ sub: 'ada' }))
    const [ofA, ofB] = [await invite('a'), await invite('b')]
    const [a, b] = [await hosted.guest('a', { token: ofA }), await hosted.guest('b', { token: ofB })]
    const { version } = await b.put(['k', 0], 0)
    const watch = b.watch({ prefix: ['k'] }, { since: version })
    await a.call['put']!('of a')
    expect(await a.call['get']!(undefined, { idempotencyKey: 'same' })).toBe('of a')
    expect(await b.call['get']!(undefined, { idempotencyKey: 'same' })).toBeUndefined()
    await b.put(['k', 2], 'of b')
    expect((await watch.next()).value).toMatchObject({ events: [{ value: 'of b' }] })
    await watch.return?.()
    expect(JSON.stringify(await b.scan({ prefix: ['k'] }).toArray())).not.toContain('of a')
    expect(await hosted.host.use('b', db => db.cluster.guests())).toMatchObject([{ id: 'invite:ada', connections: 1 }])

    const wrong = await hosted.guest('b', { token: ofA }).catch(error => error)
    expect(wrong).toMatchObject({ code: 'UNAUTHORIZED' })
    await expect(hosted.guest('unknown', { token: ofA })).rejects.toThrow(wrong.message)
    await expect((await hosted.guest('closed')).get(['k', 1])).rejects.toMatchObject({ code: 'FORBIDDEN' })
  })

  it('HOST5 brings neither drafts nor the room back after a deletion, also if the name is used again', async () => {
    await using hosted = await startHosted(rules)
    const errors: DatabaseEvent[] = []
    const options = {
      storage: { dir: join(hosted.dir, 'device') },
      onEvent: (event: DatabaseEvent) => event.type === 'error' && errors.push(event),
    }
    const cluster = { token: 'good:ada', create: true }
    const old = await hosted.guest('ada.hall', cluster, options)
    await hosted.host.rooms.delete('ada.hall')
    await vi.waitFor(() => expect(errors[0]).toMatchObject({ error: { code: 'ABSENT' } }), patiently)
    expect(await hosted.host.rooms.list()).toEqual([])
    const draft = (old.mutate as Record<string, (value: string) => { committed: Promise<unknown> }>)['put']!('old')
    await expect(draft.committed).rejects.toThrow('has been deleted')

    await hosted.host.rooms.create('ada.hall')
    const enter = vi.spyOn(coreOfHost(hosted.host), 'enter')
    const get = vi.spyOn(coreOfHost(hosted.host).registry, 'get')
    await vi.waitFor(() => expect(get).toHaveResolved(), patiently)
    await expect(old.put(['k', 1], 'old')).rejects.toMatchObject({ code: 'ABSENT' })
    expect(enter).not.toHaveBeenCalled()
    await old.close()
    const again = await hosted.guest('ada.hall', cluster, options)
    expect([again.drafts.current?.map(({ state }) => state), await again.get(['k', 1])]).toEqual([
      ['refused'],
      undefined,
    ])
  })

  it('HOST6 stores no results of calls in a full room, and lets a call with a key delete', async () => {
    const calls = { ...rules.calls, clear: { args: null, run: (tx: Transaction) => tx.delete(['k', 1]) } }
    await using hosted = await startHosted({ ...rules, calls } as Rules, { roomLimits: { bytes: 30_000 } })
    await hosted.host.rooms.create('a')
    await hosted.host.use('a', db => db.put(['k', 1], 'x'.repeat(8_000)))
    const call = async (name: string, key: string) =>
      (await post(`${hosted.url}/rooms/a/calls/${name}`, undefined, { 'idempotency-key': key })).status
    const statuses = []
    for (const key of ['1', '2', '3', '1']) statuses.push(await call('get', key))
    expect(statuses).toEqual([200, 200, 507, 200])
    await hosted.host.rooms.update('a', { limits: { bytes: 1 } })
    expect(await call('clear', '4')).toBe(200)
  })

  it('goes on after a restart of its host, and a call that has failed meanwhile never runs', async () => {
    await using hosted = await withRooms(['a'], rules)
    const db = await hosted.guest('a')
    const live = db.live(['k'], read => read.get(['k', 1]))
    const unsubscribe = live.subscribe(() => {})
    await hosted.restart(async () => {
      await vi.waitFor(() => expect(db.cluster.status().health).toBe('no-quorum'), patiently)
      const never = db.call['put']!('never', { timeoutMs: 20 })
      await expect(never).rejects.toMatchObject({ code: 'TIMEOUT', maybeCommitted: false })
    })
    expect(await db.call['get']!()).toBeUndefined()
    await hosted.host.use('a', own => own.put(['k', 1], 'later'))
    await vi.waitFor(() => expect(live.current).toBe('later'), patiently)
    unsubscribe()
  })

  it('HOST3 is told that a room is lost, but not where its files were', async () => {
    await using hosted = await withRooms(['a'], rules)
    await hosted.restart(async () => rmSync(join(hosted.dir, `${filesOf(hosted)[0]}`), { recursive: true }))
    const error = await hosted.guest('a').catch(error => error)
    expect(error).toMatchObject({ code: 'CORRUPT', message: expect.not.stringContaining(hosted.dir) })
  })

  it('is refused at the limits of its room and of the host, and may retry', async () => {
    const limited = { ...rules, guests: { limits: { linksPerAddress: 8 } } }
    await using hosted = await withRooms(['a', 'b', 'c'], limited, {
      limits: { awakeMax: 2 },
      roomLimits: { links: 1 },
    })
    const refusal = (limit: string) => ({
      code: 'TIMEOUT',
      retryable: true,
      message: expect.stringContaining(`(limit ${limit})`),
    })
    const call = (room: string) => post(`${hosted.url}/rooms/${room}/calls/where`)
    const first = await hosted.guest('a')
    await hosted.guest('b')
    expect(await call('a')).toMatchObject({ status: 503, body: refusal('links') })
    expect(await call('c')).toMatchObject({ status: 503, body: refusal('awakeMax') })
    const full = await hosted.guest('c').catch(error => error)
    // Not the end of the time that `open` has.
    expect(full).toMatchObject({ ...refusal('awakeMax'), message: expect.not.stringContaining('no answer within') })
    await first.close()
    await vi.waitFor(() => expect(hosted.host.stats().links).toBe(1), patiently)
    await hosted.host.rooms.update('b', { limits: { links: 10 } })
    for (const room of 'cbbbbbb') await hosted.guest(room)
    const crowded = await call('b')
    expect(crowded).toMatchObject({ status: 429, body: refusal('linksPerAddress') })
    expect(crowded.headers.get('retry-after')).toBe('1')
  })

  it('needs TLS, except on this machine, and options that make sense', async () => {
    const refused = (cluster: object, text: string) =>
      expect(
        openDatabase({ name: 'guest', cluster: { host: 'http://127.0.0.1:1', room: 'a', ...cluster } }),
      ).rejects.toMatchObject({
        code: 'VALIDATION',
        message: expect.stringContaining(text),
      })
    const { hostedAddress } = await import('../../../src/hosting/sync/protocol/guest-address.ts')
    expect(() => hostedAddress({ host: 'http://app.example/db', room: 'a' })).toThrow('needs https://')
    expect(hostedAddress({ host: 'https://app.example/db/', room: 'a@b' }).url).toBe(
      'wss://app.example/db/rooms/a%40b/guest',
    )
    await refused({ host: '/db' }, 'in a page also a path')
    await refused({ room: '..' }, 'room must be')
    await refused({ room: undefined }, 'room must be')
    await refused({ token: 1 }, 'token must be')
    await refused({ create: 'yes' }, 'create must be')
    await refused({ secret: 'x' }, 'unknown option')
  })
})
