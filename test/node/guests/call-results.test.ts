/** USER5 and USER6: arguments and results of calls, by `db.call`, `db.mutate` and HTTP. */
// @vitest-environment-options { "isolated": "guests/call-results" }
import { once } from 'node:events'
import http from 'node:http'
import { describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { type DatabaseOf, defineRules, openDatabase, type Transaction } from '../../../platform/node/entry.ts'
import { coreOfHost } from '../../../platform/node/hosting/create-host.ts'
import { resultRows } from '../../../src/hosting/sync/server/call-results.ts'
import { OldRows } from '../../../src/hosting/sync/server/old-rows.ts'
import { pagesOf } from '../../../src/kv/ports/pages.ts'
import type { Data } from '../../../src/kv/ports/ports.ts'
import { strict } from '../../support/open-rules.ts'
import { patiently } from '../../support/patiently.ts'
import { authenticate, type Hosted, post, startHosted } from '../hosts/hosted-kit.ts'
import { startHost } from './guest-kit.ts'

let onRun = (): void => {}
const large = (tx: Transaction, bytes: number) => [tx.put('count', -1), 'x'.repeat(bytes)][1]
const mutator = (tx: Transaction) => [tx.put('count', 7), () => {}]
const rules = defineRules({
  ...strict,
  version: 1,
  authenticate,
  read: () => [['count']],
  guests: { limits: { writesBurst: 100, messageBytes: 2_000, ruleMs: 60_000 } },
  calls: {
    add: {
      args: z.object({ by: z.number().default(1) }),
      run: async (tx, { by }) => {
        const count = ((await tx.get<number>('count')) ?? 0) + by
        if (count < 0) throw tx.abort('too few')
        tx.put('count', count)
        onRun()
        return { count }
      },
    },
    large: { args: z.number(), run: large },
    mutator: { args: null, run: mutator },
    who: { args: null, run: tx => tx.who.id },
    odd: { args: null, run: () => ({ big: 1n, bytes: Uint8Array.of(1), set: new Set([1]), date: new Date(0) }) },
    bug: { args: null, run: () => (undefined as unknown as { secret: 1 }).secret },
  },
})
type Room = DatabaseOf<typeof rules>

async function start(given: Parameters<typeof startHosted>[0] = rules) {
  onRun = () => {}
  const hosted = await startHosted(given)
  await hosted.host.rooms.create('hall')
  return hosted
}
const enter = async (hosted: Hosted, name = 'ada', options?: object) =>
  (await hosted.guest('hall', { token: `good:${name}` }, options)) as unknown as Room
const call = (hosted: Hosted, name: string, body?: unknown, headers?: Record<string, string>) =>
  post(`${hosted.url}/rooms/hall/calls/${name}`, body, headers)
const ada = { authorization: 'Bearer good:ada' }

async function countOfResults(core: Data): Promise<number> {
  let count = 0
  for await (const page of pagesOf(core, resultRows, 100)) count += page.count
  return count
}

describe('a call', () => {
  it('gets what its schema makes of the argument, and tells its result or why it refuses', async () => {
    await using hosted = await start()
    const db = await enter(hosted)
    expect(await db.call.add({})).toEqual({ count: 1 })
    expect(await db.mutate.add({ by: 2 }).committed).toMatchObject({ result: { count: 3 } })
    const issues = [{ path: ['by'] }]
    await expect(db.call.add({ by: '1' as never })).rejects.toMatchObject({ code: 'VALIDATION', issues })
    await expect(db.mutate.add({ by: '1' as never }).committed).rejects.toMatchObject({
      code: 'REFUSED',
      cause: { issues },
    })
    await expect(db.call.add({ by: -9 })).rejects.toMatchObject({ code: 'REFUSED', message: 'too few' })
    await expect(db.call.bug()).rejects.toMatchObject({ code: 'REFUSED', message: 'bug has failed' })
    await expect(db.call['none' as 'who']()).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect(await db.get('count')).toBe(3)
    // Neither of them asks the host.
    expect([await db.call, JSON.stringify(db.mutate)]).toEqual([db.call, '{}'])
  })

  it('changes nothing if its result cannot be stored, unless it is a draft whose result is too large', async () => {
    await using hosted = await start()
    const db = await enter(hosted)
    await expect(db.call.large(16 * 1024)).rejects.toMatchObject({ code: 'TOO_LARGE' })
    await expect(db.call.mutator()).rejects.toMatchObject({ code: 'REFUSED' })
    await expect(db.mutate.mutator().committed).rejects.toMatchObject({ code: 'REFUSED' })
    expect(await db.get('count')).toBeUndefined()
    expect(await db.mutate.large(16 * 1024).committed).toEqual({ version: expect.any(String) })
    expect(await db.get('count')).toBe(-1)
    expect(await db.call.large(16_000)).toHaveLength(16_000)
  })

  it('returns its result after its answer was lost, and takes effect once', async () => {
    await using hosted = await start()
    const db = await enter(hosted)
    const cutOnce = (): void => {
      onRun = () => {}
      hosted.cut()
    }
    onRun = cutOnce
    expect(await db.call.add({})).toEqual({ count: 1 })
    onRun = cutOnce
    expect(await db.mutate.add({}).committed).toMatchObject({ result: { count: 2 } })
    expect(await db.get('count')).toBe(2)
  })

  it('takes effect once for each user and key, by both ways and after a restart', async () => {
    await using hosted = await start()
    const once = { idempotencyKey: 'once' }
    const header = { 'idempotency-key': 'once' }
    const first = await Promise.all([1, 2, 3].map(() => call(hosted, 'add', {}, { ...ada, ...header })))
    expect(first.map(({ body }) => body)).toEqual([{ count: 1 }, { count: 1 }, { count: 1 }])
    expect(new Set(first.map(({ headers }) => headers.get('harmonydb-version'))).size).toBe(1)
    await hosted.restart()
    const db = await enter(hosted)
    expect(await db.call.add({}, once)).toEqual({ count: 1 })
    await expect(db.call.add({ by: 5 }, once)).rejects.toThrow('the first call has taken effect')
    expect(await (await enter(hosted, 'bob')).call.add({}, once)).toEqual({ count: 2 })
    for (const _ of [1, 2]) expect((await call(hosted, 'add', {}, header)).body).toEqual({ count: 3 })
  })

  it('is a repetition also if the fields of its argument come in another order', async () => {
    await using hosted = await start()
    const header = { ...ada, 'idempotency-key': 'once' }
    const first = await call(hosted, 'add', { by: 2, for: [{ a: 1, b: 2 }] }, header)
    const second = await call(hosted, 'add', { for: [{ b: 2, a: 1 }], by: 2 }, header)
    const other = await call(hosted, 'add', { for: [{ b: 1, a: 2 }], by: 2 }, header)
    expect([first.body, second.body, other.status]).toEqual([{ count: 2 }, { count: 2 }, 400])
  })

  it('waits as a draft while the host is away, with or without a preview, and the host decides', async () => {
    await using hosted = await start()
    const db = await enter(hosted, 'ada', {
      mutators: { add: (tx: Pick<Room, 'put'>) => void tx.put('count', 'soon') },
    })
    const shown: unknown[] = []
    const unsubscribe = db.live(['count'], read => read.get('count')).subscribe(count => shown.push(count))
    let drafts: Promise<{ result: unknown }>[] = []
    await hosted.restart(async () => {
      const made = [db.mutate.who(), db.mutate.add({})]
      await Promise.all(made.map(({ kept }) => kept))
      drafts = made.map(({ committed }) => committed)
    })
    expect(await Promise.all(drafts)).toMatchObject([{ result: 'token:ada' }, { result: { count: 1 } }])
    await vi.waitFor(() => expect(shown.at(-1)).toBe(1), patiently)
    unsubscribe()
  })

  it('leaves one result for each tab, and none after 30 days', async () => {
    await using hosted = await start()
    const options = { storage: { dir: `${hosted.dir}/device` } }
    for (let tab = 0; tab < 10; tab++) {
      await using db = await enter(hosted, 'ada', options)
      for (const _ of [1, 2]) await db.call.who()
    }
    await call(hosted, 'who')
    await call(hosted, 'who', undefined, { 'idempotency-key': 'k' })
    const { room, release } = await coreOfHost(hosted.host).enter('hall')
    // Each tab also has the outcome that it has not acknowledged.
    expect(await countOfResults(room.core)).toBe(2 * 8 + 1)
    const sweep = async (days: number): Promise<void> => {
      const clock = Object.create(room.core.clock, { wall: { value: () => Date.now() + days * 24 * 3_600_000 } })
      const later = new OldRows(Object.create(room.core, { clock: { value: clock } }), error =>
        hosted.reports.push(error),
      )
      await later.start()
      later.close()
    }
    for (const days of [40, 0]) await sweep(days)
    expect(await countOfResults(room.core)).toBe(2 * 8 + 1)
    await sweep(32)
    // For these sweeps, a slow clock has dated this call. It gets a grace period of its own.
    await call(hosted, 'who', undefined, { 'idempotency-key': 'late' })
    await sweep(39)
    // Its result, and the notice.
    expect(await countOfResults(room.core)).toBe(2)
    await sweep(46)
    expect(await countOfResults(room.core)).toBe(0)
    release()
  })

  it('works with `serve --rules`, by the guest key and by the name of its room', async () => {
    onRun = () => {}
    const served = await startHost(rules)
    try {
      const host = `http://${new URL(served.address).host}`
      expect(await (await served.guest()).call['add']!({})).toEqual({ count: 1 })
      await using db = await openDatabase<typeof rules>({ name: 'guest', cluster: { host, room: 'shop' } })
      expect((await db.mutate.add({}).committed).result).toEqual({ count: 2 })
      expect(await post(`${host}/rooms/shop/calls/add`, {})).toMatchObject({ status: 200, body: { count: 3 } })
      expect(await post(`${host}/rooms/other/calls/add`, {})).toMatchObject({ status: 404 })
      const other = http.get(`${host}/guest`, { headers: { connection: 'upgrade', upgrade: 'other' } })
      expect((await once(other, 'response'))[0].statusCode).toBe(400)
      expect(() => served.db.call).toThrow('db.call asks a host')
    } finally {
      await served.close()
    }
  })
})

describe('a call over HTTP', () => {
  it('has JSON in and out, and a status for each error', async () => {
    await using hosted = await start()
    const failed = (status: number, code: string) => ({ status, body: { code, retryable: false } })
    expect(await call(hosted, 'who', undefined, ada)).toMatchObject({ status: 200, body: 'token:ada' })
    expect((await call(hosted, 'who', undefined, { cookie: 'token=good:ada' })).body).toMatch(/^visitor:[\da-f]{32}$/)
    expect((await call(hosted, 'odd')).body).toEqual({
      big: '1',
      bytes: 'AQ==',
      set: [1],
      date: '1970-01-01T00:00:00.000Z',
    })
    expect(await call(hosted, 'add', { by: 'a' })).toMatchObject({ status: 400, body: { issues: [{ path: ['by'] }] } })
    expect(await call(hosted, 'add', '{')).toMatchObject(failed(400, 'VALIDATION'))
    expect(await call(hosted, 'add', '['.repeat(900) + ']'.repeat(900))).toMatchObject({ status: 400 })
    expect(await call(hosted, 'add', {}, { 'idempotency-key': 'k'.repeat(257) })).toMatchObject(
      failed(400, 'VALIDATION'),
    )
    expect(await call(hosted, 'add', {}, { authorization: 'Basic YQ==' })).toMatchObject(failed(401, 'UNAUTHORIZED'))
    expect(await call(hosted, 'toString')).toMatchObject(failed(403, 'FORBIDDEN'))
    expect(await call(hosted, 'add', { by: -1 })).toMatchObject({ status: 422, body: { message: 'too few' } })
    await hosted.host.use('hall', db => db.cluster.revoke('token:ada'))
    expect(await call(hosted, 'add', {}, ada)).toMatchObject(failed(401, 'UNAUTHORIZED'))
    await hosted.host.rooms.update('hall', { limits: { bytes: 1 } })
    expect(await call(hosted, 'add', {})).toMatchObject(failed(507, 'QUOTA'))

    const url = `${hosted.url}/rooms/hall/calls/add`
    expect((await fetch(url)).status).toBe(405)
    const { status, headers } = await fetch(url, { method: 'OPTIONS' })
    expect([status, headers.get('access-control-allow-origin')]).toEqual([204, '*'])
    expect(headers.get('access-control-allow-headers')).toContain('idempotency-key')
    expect(hosted.host.stats().links).toBe(0)
  })

  it('USER3 asks `access` first, and is answered if it takes the right of its own caller away', async () => {
    await using hosted = await start(
      defineRules({
        ...rules,
        access: async (who, read) => who.id === 'token:ada' && !(await read.get('left')) && 'member',
        calls: { leave: { args: null, run: tx => [tx.put('left', true), 'bye'][1] } },
      }),
    )
    expect(await call(hosted, 'leave')).toMatchObject({ status: 403, body: { code: 'FORBIDDEN' } })
    expect(await call(hosted, 'leave', undefined, ada)).toMatchObject({ status: 200, body: 'bye' })
    expect(await call(hosted, 'leave', undefined, ada)).toMatchObject({ status: 403 })
  })

  it('runs once, however many others its user makes at the same time', async () => {
    await using hosted = await start()
    let runs = 0
    onRun = () => void runs++
    const answers = await Promise.all(Array.from({ length: 12 }, () => call(hosted, 'add', {}, ada)))
    expect([new Set(answers.map(({ body }) => JSON.stringify(body))).size, runs]).toEqual([12, 12])
  })

  it('shares the limits of its user, and those of its address if it has no token', async () => {
    await using hosted = await start({ ...rules, guests: { limits: { writesBurst: 2, writesPerSecond: 0.001 } } })
    await (await enter(hosted)).call.who()
    const statuses = async (headers: Record<string, string>) => {
      const all: number[] = []
      for (const _ of [1, 2, 3]) all.push((await call(hosted, 'who', undefined, headers)).status)
      return all
    }
    expect(await statuses(ada)).toEqual([200, 429, 429])
    expect(await statuses({})).toEqual([200, 200, 429])
  })

  it('is refused before the end of a body that is too large, or does not come', async () => {
    await using hosted = await start()
    const unfinished = (headers: http.OutgoingHttpHeaders, beginning: string) =>
      new Promise((resolve, reject) => {
        const request = http.request(`${hosted.url}/rooms/hall/calls/add`, { method: 'POST', headers }, response => {
          resolve(response.statusCode)
          request.destroy()
        })
        request.on('error', reject).write(beginning)
      })
    expect(await unfinished({ 'content-length': 2 ** 32 }, '[')).toBe(413)
    expect(await unfinished({}, 'x'.repeat(5_000_000))).toBe(413)
    // The numbers take more room as a value than as JSON.
    expect((await call(hosted, 'who', Array(450).fill(0.1))).status).toBe(413)
    const real = setTimeout
    const hurried = (run: () => void, ms: number) => real(run, ms === 10_000 ? 1 : ms)
    const timers = vi.spyOn(globalThis, 'setTimeout').mockImplementation(hurried as never)
    try {
      expect(await unfinished({ 'content-length': 2 }, '[')).toBe(503)
    } finally {
      timers.mockRestore()
    }
  })

  it('gets its answer from a host that closes meanwhile', async () => {
    await using hosted = await start()
    onRun = () => void hosted.host.close()
    expect(await call(hosted, 'add', {})).toMatchObject({ status: 200, body: { count: 1 } })
  })
})
