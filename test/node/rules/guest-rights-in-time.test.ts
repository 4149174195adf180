/** U13: a guest gets a version of the data only if its rule allows that in the same version. */

import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/node/entry.ts'
import type { Database, Op, WatchOptions } from '../../../src/api/types.ts'
import { isInRange } from '../../../src/base/bytes.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { rulesRow, watchedRows } from '../../../src/hosting/sync/server/guest-rows.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { blockedRow } from '../../../src/kv/rows/blocked-guests.ts'
import { strict } from '../../support/open-rules.ts'
import { until } from '../../support/waiting.ts'
import { startHost, type TestHost } from '../guests/guest-kit.ts'

const cards = collection({
  schema: z.object({ id: z.number(), board: z.string(), text: z.string() }),
  key: 'id',
  indexes: { byBoard: ['board'] },
})
const collections = { cards }
let host: TestHost
let member: Database<typeof collections>
let guest: Database<typeof collections>
/** The rule waits for it after it has read. */
let gate: Promise<void>
let runs: number

const rules: Rules = {
  ...strict,
  version: 1,
  collections,
  read: async (_who, read) => {
    const { boards = [] } = (await read.get<{ boards: string[] }>('member')) ?? {}
    runs++
    await gate
    return [
      { cards: { byBoard: ['none'] } },
      ...boards.flatMap(name => [['board', name], { cards: { byBoard: [name] } }]),
    ]
  },
  write: { free: { prefix: 'free', allow: () => true } },
  guests: { limits: { ruleMs: 60_000, requestsPerSecond: 1000 } },
}

beforeEach(async () => {
  gate = Promise.resolve()
  runs = 0
  host = await startHost(rules)
  member = host.db as never
})
afterEach(() => host.close())

const note = ['board', 'a', 'note']
const put = (value: unknown): Op => ({ type: 'put', key: note, value })
const opens = (...boards: string[]): Op => ({ type: 'put', key: 'member', value: { boards } })
const connect = async (): Promise<void> => {
  guest = await host.guest({}, collections)
}

/** Makes the rule slow while `work` runs, and for two more round trips of the guest. */
async function whileRuleWaits(work: () => Promise<unknown>): Promise<void> {
  let open = (): void => {}
  gate = new Promise(resolve => {
    open = resolve
  })
  await work()
  for (let i = 0; i < 2; i++) await (await guest.snapshot()).close()
  open()
}

function watchBoard(options?: WatchOptions) {
  const seen: unknown[] = []
  void (async () => {
    for await (const { resync, events } of guest.watch({ prefix: ['board', 'a'] }, options))
      seen.push(...(resync ? ['resync'] : []), ...events.map(event => (event.type === 'put' ? event.value : 'deleted')))
  })().catch(error => seen.push(error.code))
  return { seen, has: (value: unknown) => until(() => seen.includes(value), `the watch reports ${value}`) }
}

describe('a right that is lost', () => {
  beforeEach(async () => {
    await member.batch([opens('a'), put('open')])
    await connect()
  })

  it('a watch does not report the commit that takes it away', async () => {
    const { seen, has } = watchBoard({ since: (await member.put('other', 1)).version })
    await member.put(note, 'first')
    await has('first')
    await member.batch([opens(), put('secret')])
    await has('FORBIDDEN')
    expect(seen).toEqual(['first', 'FORBIDDEN'])
  })

  it('a watch reports nothing of the time until it is given back, also if the rule never saw that', async () => {
    const { seen, has } = watchBoard({ since: (await member.put('other', 1)).version })
    await member.put(note, 'first')
    await has('first')
    await whileRuleWaits(async () => {
      await member.batch([opens('a'), put('second')])
      await until(() => runs > 1, 'the rule runs')
      for (const ops of [[opens()], [put('secret')], [opens('a'), put('third')]]) await member.batch(ops)
    })
    await has('third')
    expect(seen).toEqual(['first', 'second', 'resync', 'third'])
  })

  it('live results do not show the commit that takes it away', async () => {
    await member.collections.cards.insert({ id: 1, board: 'a', text: 'open' })
    const results = [
      guest.live(['note'], state => state.get(note)),
      guest.collections.cards.live({ index: 'byBoard', eq: ['a'] }),
      guest.collections.cards.liveOne(1),
    ] as const
    const shown: unknown[] = []
    for (const result of results) result.subscribe((value: unknown) => void shown.push(value))
    await Promise.all(results.map(({ ready }) => ready))
    await whileRuleWaits(() => loseWithSecrets())
    await until(() => results[2].current === null, 'the card is gone')
    expect(results.map(({ error }) => (error as { code?: string })?.code)).toEqual([
      'FORBIDDEN',
      'FORBIDDEN',
      undefined,
    ])
    expect(JSON.stringify(shown)).not.toContain('secret')
  })

  it('reads and conditions wait for the rule, and are refused', async () => {
    const { version } = (await member.getEntry(note))!
    await guest.collections.cards.get(1)
    let outcomes: Promise<unknown>[] = []
    await whileRuleWaits(async () => {
      await loseWithSecrets()
      const snapshot = await guest.snapshot()
      outcomes = [
        guest.get(note),
        guest.get(note, { consistency: 'local' }),
        guest.scan({ prefix: ['board', 'a'] }).toArray(),
        snapshot.get(note),
        guest.collections.cards.find({ index: 'byBoard', eq: ['a'] }),
        guest.batch([{ type: 'put', key: 'free', value: 1 }], { check: [{ key: note, version }] }),
        guest.collections.cards.get(1),
      ].map(outcome => outcome.catch(error => error.code))
    })
    expect(await Promise.all(outcomes)).toEqual([...Array(6).fill('FORBIDDEN'), undefined])
  })

  const loseWithSecrets = () =>
    member.transaction(async tx => {
      tx.put('member', { boards: [] })
      tx.put(note, 'secret')
      await tx.collections.cards.put({ id: 1, board: 'a', text: 'secret' })
    })
})

describe('a guest whose connection the host is about to close', () => {
  /** As on a follower, whose newest reads wait for the leader. Returns what ends the wait. */
  function delayRowsOfHost(): () => void {
    let end = (): void => {}
    const delay = new Promise<void>(resolve => {
      end = resolve
    })
    const core = host.core as { getMany: Core['getMany'] }
    const getMany = core.getMany.bind(core)
    core.getMany = (keys, options) =>
      options.consistency === 'linearizable' && keys.every(key => isInRange(key, watchedRows))
        ? delay.then(() => getMany(keys, options))
        : getMany(keys, options)
    return end
  }
  const block = (id: string) => [blockedRow(id), Date.now() + 1] as const
  const replaceRules = () => [rulesRow, { ...strict, version: 2, hash: 'b' }] as const

  it.each([
    ['it is blocked', block],
    ['other rules are in force', replaceRules],
  ])('gets nothing that was written after %s', async (_, change) => {
    await member.batch([opens('a'), put('open')])
    await connect()
    const { seen, has } = watchBoard({ since: (await member.put('other', 1)).version })
    await member.put(note, 'first')
    await has('first')
    const [key, value] = change(member.cluster.guests()[0]!.id)
    const endDelay = delayRowsOfHost()
    const ops = [{ type: 'put', key, value: encodeValue(value) }] as const
    await host.core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 10_000 })
    await member.put(note, 'secret')
    guest.get(note).then(
      value => seen.push(value),
      () => {},
    )
    await until(() => seen.length > 1 || member.cluster.guests().length === 0, 'the host answers, or disconnects')
    endDelay()
    expect(seen).toEqual(['first'])
  })
})

describe('a right that is new', () => {
  it('a watch since an earlier version begins with resync, and with the commit that gave it', async () => {
    const { version: since } = await member.put('other', 1)
    for (const ops of [[put('secret')], [put('secret')], [opens('a'), put('first')], [put('second')]])
      await member.batch(ops)
    await connect()
    const { seen, has } = watchBoard({ since })
    await has('second')
    expect(seen).toEqual(['resync', 'first', 'second'])
  })

  it('new rules do not open what happened under the old ones', async () => {
    const { version: since } = await member.put('other', 1)
    await member.put(note, 'secret')
    const next = await host.also({ ...strict, version: 2, read: () => [['board']] })
    guest = (await openDatabase({ name: 'guest', cluster: { guest: next.address } })) as never
    const { seen, has } = watchBoard({ since })
    await member.put(note, 'first')
    await has('first')
    expect(seen).toEqual(['resync', 'first'])
    await guest.close()
    next.close()
  })

  it('a snapshot from before it stays closed', async () => {
    await member.put(note, 'secret')
    await member.collections.cards.insert({ id: 1, board: 'a', text: 'secret' })
    await connect()
    const snapshot = await guest.snapshot()
    await member.batch([opens('a'), put('open')])
    expect(await guest.get(note)).toBe('open')
    await expect(snapshot.get(note)).rejects.toMatchObject({ code: 'SNAPSHOT_TOO_OLD' })
    await expect(snapshot.scan({ prefix: note }).toArray()).rejects.toMatchObject({ code: 'SNAPSHOT_TOO_OLD' })
    expect(await snapshot.collections.cards.get(1)).toBeUndefined()
  })

  it('holds for the next read, however slow the rule is', async () => {
    await connect()
    let reading: Promise<unknown> | undefined
    await whileRuleWaits(async () => {
      await member.batch([opens('a'), put('open')])
      reading = guest.get(note).catch(error => error.code)
    })
    expect(await reading).toBe('open')
  })
})

it('a watch goes on without a gap over a new connection, and over changes that leave the rights as they are', async () => {
  const { version: since } = await member.batch([opens('a')])
  await connect()
  const { seen, has } = watchBoard({ since })
  for (const value of [1, 2, 3]) await member.batch([opens('a'), put(value)]).then(() => guest.get(note))
  await has(3)
  host.stop()
  for (const value of [4, 5]) await member.put(note, value)
  await host.restart()
  await has(5)
  expect(seen).toEqual([1, 2, 3, 4, 5])
})
