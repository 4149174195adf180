/** Guests who write: rules, races, logins, invitations, and blocked guests. */

import { afterEach, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { defineRules, openDatabase, testRules } from '../../../platform/node/entry.ts'
import { openNodeSocket } from '../../../platform/node/guests/socket.ts'
import { nodeClock, nodeRandom } from '../../../platform/node/host.ts'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import type { ByteRange } from '../../../src/base/bytes.ts'
import { type ErrorCode, errorCodes, HarmonyError } from '../../../src/base/errors.ts'
import { openGuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import type { HostLink } from '../../../src/hosting/sync/client/host-link.ts'
import { errorAnswer, ForGuest } from '../../../src/hosting/sync/protocol/errors.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { usedKeyRows, visitorRows } from '../../../src/hosting/sync/server/guest-rows.ts'
import { OldRows } from '../../../src/hosting/sync/server/old-rows.ts'
import type { CoreTransaction } from '../../../src/kv/database/transaction/transaction.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { guestResultRows } from '../../../src/kv/rows/result-rows.ts'
import { strict } from '../../support/open-rules.ts'
import { sleep } from '../../support/waiting.ts'
import { startHost, type TestHost } from './guest-kit.ts'
import { issuer, newSigner } from './login-kit.ts'

let host: TestHost
afterEach(() => host.close())

const shop: Rules = {
  ...strict,
  version: 1,
  read: who => [['seat'], ['own', who.id]],
  write: {
    seats: {
      prefix: ['seat'],
      allow: async (who, change, read) =>
        (await read.get(change.key)) === null ? change.value === who.id : 'not free',
    },
    own: { prefix: ['own'], allow: (who, { key }) => key[1] === who.id },
    failing: {
      prefix: ['own', 'broken'],
      allow: () => {
        throw new Error('marker')
      },
    },
    pairs: {
      prefix: ['pair'],
      wholeWrite: true,
      allow: async (_who, _change, read) => (await read.after(['pair', 1])) === 1,
    },
  },
}
const idOf = (db: Database): string => db.cluster.status().guest!.id
const forbidden = (text: string) =>
  expect.objectContaining({ code: 'FORBIDDEN', message: expect.stringContaining(text) })

describe('writes of guests', () => {
  it('U7 need a rule that says true, and name the rule that refuses', async () => {
    host = await startHost(shop)
    await host.db.put(['seat', 12], null)
    const db = await host.guest()
    const { version } = await db.put(['seat', 12], idOf(db))
    expect(await host.db.getEntry(['seat', 12])).toMatchObject({ value: idOf(db), version })
    await expect(db.put(['seat', 12], idOf(db))).rejects.toEqual(forbidden('rule "seats": not free'))
    await expect(db.put(['seat', 13], 'x')).rejects.toEqual(forbidden('seats'))
    await expect(db.put('phone', 'x')).rejects.toEqual(forbidden('no rule'))
    // The longest prefix decides, and what a rule throws is for the operator.
    await expect(db.put(['own', 'broken', idOf(db)], 1)).rejects.toEqual(forbidden('failed'))
    expect(host.reports).toEqual([expect.objectContaining({ cause: expect.objectContaining({ message: 'marker' }) })])
    // All operations of a write, or none.
    const mine = { type: 'put' as const, key: ['own', idOf(db)], value: 1 }
    await expect(db.batch([mine, { type: 'delete', key: ['seat', 12] }])).rejects.toEqual(forbidden('seats'))
    expect(await db.get(['own', idOf(db)])).toBe(undefined)
    const pair = (value: number) => ({ type: 'put' as const, key: ['pair', value], value })
    await db.batch([pair(1), pair(2)])
    expect(
      await host.db.getMany([
        ['pair', 1],
        ['pair', 2],
      ]),
    ).toEqual([1, 2])
  })

  it('take effect on what the guest itself may read before they are answered', async () => {
    host = await startHost({
      ...strict,
      version: 1,
      read: async (who, state) => {
        const boards = (await state.get<string[]>(['boards of', who.id])) ?? []
        await sleep(20)
        return boards.map(board => ['board', board])
      },
      write: { boards: { prefix: ['boards of'], allow: (who, { key }) => key[1] === who.id } },
    })
    await host.db.put(['board', 'plans', 1], 'x')
    const db = await host.guest()
    await expect(db.get(['board', 'plans', 1])).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await db.put(['boards of', idOf(db)], ['plans'])
    expect(await db.get(['board', 'plans', 1])).toBe('x')
  })

  it('U6 sell the last seat once, however many ask at the same time', async () => {
    host = await startHost({ ...shop, guests: { limits: { handshakesPerSecond: 1000 } } })
    await host.db.put(['seat', 1], null)
    const guests = await Promise.all(Array.from({ length: 10 }, () => host.guest()))
    const results = await Promise.allSettled(guests.map(db => db.put(['seat', 1], idOf(db))))
    const winners = guests.filter((_, i) => results[i]?.status === 'fulfilled')
    expect(winners).toHaveLength(1)
    expect(await host.db.get(['seat', 1])).toBe(idOf(winners[0]!))
    for (const result of results) if (result.status === 'rejected') expect(result.reason.message).toContain('not free')
  })

  it('run transactions in the page, whose reads are checked by the host', async () => {
    host = await startHost(shop)
    const db = await host.guest()
    const counter = ['own', idOf(db), 'n']
    let runs = 0
    await db.transaction(async tx => {
      const n = (await tx.get<number>(counter)) ?? 0
      if (runs++ === 0) await host.db.put(counter, 10)
      tx.put(counter, n + 1)
    })
    expect([runs, await db.get(counter)]).toEqual([2, 11])
    await db.transaction(async tx => {
      const all = await tx.scan({ prefix: ['own', idOf(db)] }).toArray()
      tx.put(['own', idOf(db), 'count'], all.length)
    })
    expect(await db.get(['own', idOf(db), 'count'])).toBe(1)
    await expect(db.put(counter, 1, { ifVersion: null })).rejects.toMatchObject({ code: 'CONFLICT' })
    const check = [{ key: 'phone', version: null }]
    await expect(db.batch([{ type: 'put', key: counter, value: 1 }], { check })).rejects.toEqual(forbidden('read'))
  })

  it('U8 take effect once, also if the connection breaks while they are under way', async () => {
    host = await startHost({ ...shop, guests: { limits: { writesPerSecond: 1000 } } })
    const db = await host.guest()
    const key = ['own', idOf(db), 'log']
    for (let i = 0; i < 10; i++) {
      const adding = db.transaction(async tx => tx.put(key, [...((await tx.get<number[]>(key)) ?? []), i]))
      if (i % 3 === 0) await host.restart()
      await adding
    }
    expect(await host.db.get(key)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
    const first = await db.put(key, 1, { idempotencyKey: 'once' })
    expect(await db.put(key, 2, { idempotencyKey: 'once' })).toEqual(first)
    expect(await host.db.get(key)).toBe(1)
  })

  it.each([
    ['the host has no leader', new HarmonyError('NO_QUORUM', 'no leader')],
    ['a rule takes too long', new ForGuest(new HarmonyError('TIMEOUT', 'too slow'))],
  ])('U8 are never called undone if they may have taken effect, and then %s', async (_, failure) => {
    let begun = 0
    const begin: Database['begin'] = async options => {
      if (begun++ > 0) throw failure
      const tx = (await host.db.begin(options)) as CoreTransaction
      const commit = tx.commitAsOwner.bind(tx)
      tx.commitAsOwner = async () => {
        await commit()
        throw new HarmonyError('TIMEOUT', 'the answer is lost', { maybeCommitted: true })
      }
      return tx
    }
    host = await startHost(shop, db => Object.create(db, { begin: { value: begin } }))
    const db = await host.guest()
    const outcome = { code: 'COMMIT_UNKNOWN', retryable: false }
    await expect(db.put(['own', idOf(db)], 1)).rejects.toMatchObject(outcome)
    expect(await host.db.get(['own', idOf(db)])).toBe(1)
  })

  /** The next write of this guest is lost with its connection, so the host gets it as repeated. */
  function losingNext(db: Database): Database {
    const { link } = (db as unknown as { readonly core: { readonly link: HostLink } }).core
    vi.spyOn(link, 'send').mockImplementationOnce(() => queueMicrotask(() => link.reconnect()))
    return db
  }

  it('U8 of a tab that the host has forgotten fail only if they are repeated', async () => {
    host = await startHost(shop)
    const seed = new Uint8Array(32).fill(5)
    const options = { clock: nodeClock, random: nodeRandom, openSocket: openNodeSocket }
    const tab = async () => createDatabase(await openGuestCore(host.address, seed, options))
    const tabs = await Promise.all(Array.from({ length: 9 }, tab))
    const key = ['own', idOf(tabs[0]!)]
    for (const db of tabs) await db.put(key, 1)
    await expect(losingNext(tabs[0]!).put(key, 2)).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' })
    await tabs[0]!.put(key, 3)
    expect(await host.db.get(key)).toBe(3)
    await Promise.all(tabs.map(db => db.close()))
  })

  it('U8 are known for 30 days after the last one, and never executed twice', async () => {
    host = await startHost(shop)
    const [old, next] = [await host.guest(), await host.guest()]
    const write = (db: Database, value: number) => db.put(['own', idOf(db)], value, { idempotencyKey: `${value}` })
    await write(old, 1)
    const sweep = async (days: number): Promise<unknown> => {
      const wall = () => Date.now() + days * 24 * 60 * 60 * 1000
      const rows = new OldRows(Object.create(host.core, { clock: { value: { ...nodeClock, wall } } }), () => {})
      await rows.start()
      rows.close()
      const scan = { ...readDefaults, reverse: false, keysOnly: true, limit: 100, continuation: undefined }
      const count = async (range: ByteRange) => (await host.core.scan({ ...scan, ...range })).entries.count
      return (await count({ from: visitorRows.from, to: usedKeyRows.to })) + (await count(guestResultRows))
    }
    // The visitor, the rules, the key, and its result.
    expect(await sweep(29)).toBe(4)
    // A clock that is wrong for some days deletes nothing, however often that happens.
    for (const days of [40, 46, 0, 50, -40, 32]) expect(await sweep(days)).toBe(4)
    expect(await sweep(39)).toBe(1)
    await expect(write(losingNext(old), 2)).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' })
    await write(old, 3)
    expect(await host.db.get(['own', idOf(old)])).toBe(3)
    // This page began before the rows were deleted, too, and has written nothing.
    await expect(write(losingNext(next), 1)).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' })
    await write(next, 1)
  })

  it('name a rule that takes too long, and its limit', async () => {
    const allow = () => new Promise(() => {})
    host = await startHost({
      ...strict,
      version: 1,
      write: { slow: { prefix: 'a', allow } },
      guests: { limits: { ruleMs: 20 } },
    })
    const late = {
      code: 'TIMEOUT',
      message: expect.stringMatching(/"slow" has taken longer than 20 ms \(limit ruleMs/),
    }
    await expect((await host.guest()).put('a', 1)).rejects.toMatchObject(late)
    expect(host.reports).toHaveLength(1)
  })

  it('U10 stop at a host whose rules are no longer in force', async () => {
    host = await startHost(shop)
    const db = await host.guest()
    await db.put(['own', idOf(db)], 1)
    const newer = await host.also({ ...shop, version: 2, write: {} })
    await expect(db.put(['own', idOf(db)], 2, { timeoutMs: 1000 })).rejects.toThrow()
    expect(host.reports).toEqual([expect.objectContaining({ code: 'VERSION_MISMATCH' })])
    const other = await openDatabase({ name: 'guest', cluster: { guest: newer.address } })
    await expect(other.put(['own', idOf(other)], 1)).rejects.toEqual(forbidden('no rule'))
    expect(await host.db.get(['own', idOf(db)])).toBe(1)
    await other.close()
    newer.close()
  })
})

it('U12 errors of the host tell a guest whether its write may have taken effect, and no more', async () => {
  host = await startHost(shop)
  const reports: unknown[] = []
  const told = (code: ErrorCode, maybeCommitted = false) =>
    errorAnswer(new HarmonyError(code, 'marker', { maybeCommitted }), error => reports.push(error))
  expect(told('TIMEOUT', true)).toMatchObject({ code: 'COMMIT_UNKNOWN', retryable: false })
  expect(told('TIMEOUT')).toMatchObject({ code: 'TIMEOUT', retryable: true })
  expect(told('CORRUPT')).toMatchObject({ code: 'TIMEOUT', retryable: true })
  expect(reports).toHaveLength(1)
  const texts = errorCodes.map(code => told(code).message)
  expect(texts.filter(text => text.includes('marker'))).toEqual([])
})

it('testRules tells which rule decides, why, and what it has read', async () => {
  host = await startHost(shop)
  const book = (who: string, holder: string | null) => {
    const write = { type: 'put' as const, key: ['seat', 1], value: 'shop:ada' }
    return testRules(shop, { who, state: [[['seat', 1], holder]], write })
  }
  const free = await book('shop:ada', null)
  expect(free).toMatchObject({ allowed: true, verdicts: [{ rule: 'seats', reads: [['seat', 1]] }] })
  expect(await book('shop:ada', 'shop:bob')).toMatchObject({ allowed: false, rule: 'seats', reason: 'not free' })
  const allow = (_: unknown, { type, value }: { type: string; value: unknown }) => `${type} ${value}`
  const counted = { ...strict, version: 1, write: { likes: { prefix: 'likes', allow } } }
  const like = { type: 'add', key: 'likes', delta: 1 } as const
  expect(await testRules(counted, { who: 'a', state: [['likes', 4]], write: like })).toMatchObject({ reason: 'put 5' })
  const write = [{ type: 'delete' as const, key: 'phone' }]
  expect(await testRules(shop, { who: 'a', write })).toMatchObject({ allowed: false, rule: undefined })
  await expect(testRules(shop, { who: 'a', write: { type: 'delete', key: ['own', 'broken'] } })).rejects.toThrow(
    'marker',
  )
})

it('defineRules refuses two rules for the same keys, because only one can decide', async () => {
  host = await startHost(shop)
  const allow = () => true
  const write = { one: { prefix: 'seat', allow }, other: { prefix: ['seat'], allow } }
  const refusal = expect.objectContaining({ code: 'VALIDATION', message: expect.stringMatching(/one.*other/) })
  expect(() => defineRules({ ...strict, version: 1, write })).toThrow(refusal)
  defineRules({ ...strict, version: 1, write: { ...write, other: { prefix: ['seat', 1], allow } } })
})

describe('users with a token', () => {
  const signedIn = async (token: string): Promise<Database> =>
    openDatabase({ name: 'guest', cluster: { guest: host.address, token: () => token } })

  it('are known by their login and name, whichever key has signed', async () => {
    const now = Math.floor(Date.now() / 1000)
    const signer = newSigner(undefined)
    const signers = [signer, newSigner(undefined, 'ec'), newSigner(undefined, 'rsa')]
    const login = { issuer, audience: 'shop', jwks: { keys: signers.map(({ jwk }) => jwk) } }
    host = await startHost({
      ...shop,
      claims: z.object({ role: z.string().optional() }),
      read: who => [['role', String(who.claims.role)]],
      logins: { shop: login },
    })
    await host.db.put(['role', 'clerk'], 'welcome')
    for (const { token } of signers) {
      const db = await signedIn(token({ role: 'clerk' }))
      expect([idOf(db), await db.get(['role', 'clerk'])]).toEqual(['shop:ada', 'welcome'])
      await db.close()
    }
    const wrong = [
      'x.y.z',
      newSigner(undefined).token(),
      signer.token({}, { alg: 'none' }),
      signer.token({ aud: 'other' }),
      signer.token({ exp: now - 1 }),
      signer.token({ nbf: now + 900 }),
      signer.token({ sub: undefined }),
      signer.token({ sub: 'ada\0' }),
    ]
    for (const token of wrong) await expect(signedIn(token), token).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  })

  it('stay blocked with a token of another kind, unless a newer one is known to be newer', async () => {
    const expiresMs = Date.now() + 600_000
    const authenticate = async (token: string) => ({ sub: 'ada', claims: JSON.parse(token), expiresMs })
    host = await startHost({ ...shop, authenticate })
    const db = await signedIn('{}')
    expect(idOf(db)).toBe('token:ada')
    await db.close()
    await host.db.cluster.revoke('token:ada')
    await expect(signedIn('{}')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    await (await signedIn(JSON.stringify({ iat: Date.now() / 1000 + 1 }))).close()
  })

  it('are invited by any member, and blocked with everything that they have open', async () => {
    host = await startHost(shop)
    const token = await host.invite({ sub: 'ada', claims: { table: 4 } })
    const db = await signedIn(token)
    expect(idOf(db)).toBe('invite:ada')
    await db.put(['own', 'invite:ada'], 1)
    const watch = db.watch({ prefix: ['own', 'invite:ada'] })
    const next = watch.next()
    next.catch(() => {})
    await host.db.cluster.revoke('invite:ada')
    await expect(db.put(['own', 'invite:ada'], 2, { timeoutMs: 1000 })).rejects.toThrow(/blocked/)
    await expect(signedIn(token)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    expect(await host.db.get(['own', 'invite:ada'])).toBe(1)
    const again = await signedIn(await host.invite({ sub: 'ada' }))
    expect(idOf(again)).toBe('invite:ada')
    const visitor = await host.guest()
    await host.db.cluster.revoke(idOf(visitor))
    await expect(visitor.get(['seat', 1], { timeoutMs: 1000 })).rejects.toThrow(/blocked/)
    await Promise.all([db.close(), again.close()])
    await expect(host.db.cluster.revoke('ada')).rejects.toMatchObject({ code: 'VALIDATION' })
  })
})
