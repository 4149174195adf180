/** Guests as users have them: a host with rules, and pages that read from it. */

import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { Live } from '../../../src/api/types.ts'
import { encodeGuestKey } from '../../../src/engine/mesh/guest-key.ts'
import { parseGuestAddress } from '../../../src/hosting/sync/protocol/guest-address.ts'
import { strict } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'
import { sleep } from '../../support/waiting.ts'
import { startHost, type TestHost } from './guest-kit.ts'

let host: TestHost
const forbidden = expect.objectContaining({ code: 'FORBIDDEN', retryable: false })

describe('a guest', () => {
  beforeEach(async () => {
    host = await startHost({ ...strict, version: 3, read: who => [['seat'], ['order', who.id], ['news']] })
    await host.db.batch([
      { type: 'put', key: ['seat', 1], value: 'Ada' },
      { type: 'put', key: ['seat', 2], value: null },
      { type: 'put', key: ['phone', 'Ada'], value: 'marker' },
      { type: 'put', key: 'news', value: ['hello'] },
      { type: 'put', key: 'newsletter', value: 'marker' },
    ])
  })
  afterEach(() => host.close())

  it('reads what the rules allow, with every kind of read', async () => {
    const db = await host.guest()
    const { guest } = db.cluster.status()
    expect(guest).toEqual({
      id: expect.stringMatching(/^visitor:[0-9a-f]{32}$/),
      host: host.db.cluster.status().self,
      rules: 3,
    })
    expect(await db.get(['seat', 1])).toBe('Ada')
    expect(await db.get(['seat', 3])).toBe(undefined)
    expect(await db.get('news')).toEqual(['hello'])
    expect(await db.getEntry(['seat', 2])).toEqual(await host.db.getEntry(['seat', 2]))
    expect(await db.getMany([['seat', 2], 'news', ['order', guest!.id, 1]])).toEqual([null, ['hello'], undefined])
    expect(await db.scan({ prefix: 'seat' }).toArray()).toEqual(await host.db.scan({ prefix: 'seat' }).toArray())
    expect(await db.get(['seat', 1], { consistency: 'local' })).toBe('Ada')
    expect(await db.transaction(async tx => [await tx.get(['seat', 1]), await tx.get('news')])).toEqual([
      'Ada',
      ['hello'],
    ])
  })

  it('U11 gets FORBIDDEN for everything else, never less than it has asked for', async () => {
    const db = await host.guest()
    await expect(db.get(['phone', 'Ada'])).rejects.toEqual(forbidden)
    await expect(db.get('newsletter')).rejects.toEqual(forbidden)
    await expect(db.get(['order', 'visitor:other', 1])).rejects.toEqual(forbidden)
    await expect(
      db.getMany([
        ['seat', 1],
        ['phone', 'Ada'],
      ]),
    ).rejects.toEqual(forbidden)
    await expect(db.scan().toArray()).rejects.toEqual(forbidden)
    await expect(db.scan({ start: ['order'], end: ['seat', 9] }).toArray()).rejects.toEqual(forbidden)
    await expect(db.watch({ prefix: 'phone' }).next()).rejects.toEqual(forbidden)
    await expect(db.live(['phone'], state => state.get(['phone', 'Ada'])).ready).rejects.toEqual(forbidden)
    // A live result that may not be read does not stop the others.
    const news = db.live(['news'], state => state.get('news'))
    expect(await news.ready).toEqual(['hello'])
    const changed = new Promise<void>(resolve => {
      news.subscribe(value => (value as string[] | undefined)?.[0] === 'sold out' && resolve())
    })
    await host.db.put('news', ['sold out'])
    await changed
  })

  it('has no call that only peers have, and sends nothing for it', async () => {
    const db = await host.guest()
    const calls = [
      () => db.transaction(tx => tx.get(['seat', 1], { forUpdate: true })),
      () => db.prepared.list(),
      () => db.spaces(),
      async () => db.space('other'),
      () => db.cluster.remove('0'.repeat(32)),
      () => db.cluster.recover({ confirmDataLoss: true }),
      () => db.cluster.transferLeadership(),
      () => db.cluster.join({ room: 'shop', secret }),
      () => db.compact(),
      () => db.at('00000000000001'),
    ]
    for (const call of calls)
      await expect(call(), `${call}`).rejects.toMatchObject({
        code: 'FORBIDDEN',
        message: expect.stringContaining('only peers'),
      })
    expect(await host.db.get(['seat', 1])).toBe('Ada')
  })

  it('reads one state in many pages, also while members write', async () => {
    const ops = Array.from({ length: 1000 }, (_, i) => ({ type: 'put' as const, key: ['seat', i], value: i }))
    await host.db.batch(ops)
    const db = await host.guest()
    const seen: unknown[] = []
    for await (const { value } of db.scan({ prefix: 'seat' })) {
      if (seen.length === 10) await host.db.batch(ops.map(op => ({ ...op, value: 'new' })))
      seen.push(value)
    }
    expect(seen).toEqual(ops.map(({ value }) => value))
    const first = db.scan({ prefix: 'seat' }, { limit: 3 })
    await first.toArray()
    await host.db.delete(['seat', 3])
    const next = await db.scan({ prefix: 'seat' }, { limit: 1, cursor: first.cursor }).toArray()
    expect(next.map(({ key }) => key)).toEqual([['seat', 3]])
    await using snapshot = await db.snapshot()
    await host.db.put('news', 'later')
    expect(await snapshot.get('news')).toEqual(['hello'])
  })

  it('keeps its watches when the connection breaks, and misses nothing', async () => {
    const db = await host.guest()
    const watch = db.watch({ prefix: 'seat' })
    const seen: unknown[] = []
    const next = async (): Promise<void> => {
      const { value } = await watch.next()
      for (const event of value?.events ?? []) seen.push([event.key[1], event.value])
    }
    const first = next()
    await db.get('news')
    await host.db.put(['seat', 7], 'a')
    await first
    await host.restart()
    await host.db.put(['seat', 8], 'b')
    await host.db.put(['seat', 9], 'c')
    while (seen.length < 3) await next()
    expect(seen).toEqual([
      [7, 'a'],
      [8, 'b'],
      [9, 'c'],
    ])
    expect(await db.get(['seat', 9])).toBe('c')
  })

  it('U1 leaves a host that is not of the room, without a word about itself', async () => {
    const other = `${host.address.split('#')[0]}#${encodeGuestKey(new Uint8Array(32).fill(7))}`
    await expect(openDatabase({ name: 'guest', cluster: { guest: other } })).rejects.toMatchObject({
      code: 'UNAUTHORIZED',
    })
  })

  it('refuses addresses and secrets in the place of each other, and addresses without TLS', async () => {
    const key = host.address.split('#')[1]!
    const opening = (guest: string) => openDatabase({ name: 'guest', cluster: { guest } })
    await expect(opening(`wss://shop.example/guest#${secret}`)).rejects.toThrow(/never publish/)
    await expect(opening(`ws://shop.example/guest#${key}`)).rejects.toThrow(/wss/)
    // Browsers read a backslash as a slash.
    expect(() => parseGuestAddress(`ws://shop.example\\a.localhost/guest#${key}`)).toThrow(/guest must be/)
    await expect(opening('wss://shop.example/guest')).rejects.toMatchObject({ code: 'VALIDATION' })
    const joining = openDatabase({ name: 'guest', storage: 'memory', cluster: { room: 'shop', secret: key } })
    await expect(joining).rejects.toThrow(/guest key/)
  })
})

describe('a rule that reads the database', () => {
  it('runs again when that changes, and ends watches on what is lost', async () => {
    host = await startHost({
      ...strict,
      version: 1,
      read: async (_who, read) => ((await read.get<string[]>('open')) ?? []).map(board => ['board', board]),
    })
    await host.db.put('open', ['a'])
    await host.db.put(['board', 'a', 1], 'x')
    const db = await host.guest()
    expect(await db.get(['board', 'a', 1])).toBe('x')
    await expect(db.get(['board', 'b', 1])).rejects.toMatchObject({ code: 'FORBIDDEN' })
    const watch = db.watch({ prefix: ['board', 'a'] })
    const lost = watch.next()
    await db.get(['board', 'a', 1])
    await host.db.put('open', ['b'])
    await expect(lost).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect(await db.get(['board', 'b', 1])).toBe(undefined)
    await expect(db.get(['board', 'a', 1])).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await host.close()
  })

  it('shows live results that it opens, also if the guest was away meanwhile', async () => {
    host = await startHost({
      ...strict,
      version: 1,
      read: async (_who, read) => ((await read.get<string[]>('open')) ?? ['a']).map(name => ['board', name]),
    })
    for (const name of ['a', 'b', 'c']) await host.db.put(['board', name], name)
    const db = await host.guest()
    const [a, b, c] = ['a', 'b', 'c'].map(name => db.live([name], state => state.get<string>(['board', name])))
    const shows = (live: Live<unknown> | undefined, value: string) =>
      new Promise<void>(resolve => live?.subscribe(shown => shown === value && resolve()))
    await shows(a, 'a')
    expect([b?.error, c?.error]).toEqual([forbidden, forbidden])
    await host.db.put('open', ['a', 'b'])
    await shows(b, 'b')
    host.stop()
    await host.db.put('open', ['a', 'b', 'c'])
    await host.restart()
    await shows(c, 'c')
    await host.close()
  })

  it('keeps live results open over many prefixes, between which other keys are closed', async () => {
    const boards = Array.from({ length: 150 }, (_, i) => ['board', 2 * i])
    host = await startHost({ ...strict, version: 1, read: () => boards })
    const db = await host.guest()
    let runs = 0
    const last = db.live(['boards'], async state => {
      runs++
      return (await state.getMany(boards)).at(-1)
    })
    const shown = new Promise<void>(resolve => {
      last.subscribe(value => value === 'new' && resolve())
    })
    await last.ready
    await sleep(1000)
    expect(runs).toBe(1)
    await host.db.put(boards.at(-1)!, 'new')
    await shown
    await host.close()
  })

  it('closes everything if it fails, and tells only the operator why', async () => {
    host = await startHost({
      ...strict,
      version: 1,
      read: () => {
        throw new Error('marker')
      },
    })
    const db = await host.guest()
    const refusal = expect.objectContaining({
      code: 'TIMEOUT',
      retryable: true,
      message: expect.not.stringContaining('marker'),
    })
    await expect(db.get('a')).rejects.toEqual(refusal)
    expect(host.reports).toMatchObject([{ cause: { message: 'marker' } }])
    await host.close()
  })
})
