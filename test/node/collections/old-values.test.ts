/**
 * U24: a guest that speaks the protocol by hand gets no old value of a document that fails to
 * migrate. It cannot test a guess either: a right one and a wrong one get the same answer.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import {
  collection,
  convertDocument,
  convertField,
  deriveFields,
  dropField,
  keepMutators,
} from '../../../platform/node/entry.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { behindAll, catalogKey, keyIn, rowsOf } from '../../../src/app/collections/format/layout.ts'
import { sumKeyOf } from '../../../src/app/collections/totals/shares.ts'
import { type ByteRange, concatBytes, keySuccessor } from '../../../src/base/bytes.ts'
import { messageOf } from '../../../src/base/errors.ts'
import { timestamp } from '../../../src/base/ids.ts'
import { keyText } from '../../../src/base/key-map.ts'
import type { Answer } from '../../../src/hosting/sync/protocol/answers.ts'
import { encodeRequest } from '../../../src/hosting/sync/protocol/requests.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import { unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { RawGuest } from '../guests/raw-guest.ts'
import { authenticate, post, startHosted } from '../hosts/hosted-kit.ts'

const schema = z.looseObject({ id: z.string(), owner: z.string(), phone: z.string(), bio: z.string().optional() })
const layout = {
  key: 'id',
  indexes: {
    mine: ['owner'],
    sorted: ['owner', 'phone'],
    byPhone: { on: ['phone'], unique: true },
    search: { on: ['owner'], words: ['bio'] },
  },
  totals: { perPhone: { by: ['owner', 'phone'] } },
} as const
const first = {
  people: collection({
    ...layout,
    schema: schema.extend({ pin: z.string().optional() }),
    indexes: { ...layout.indexes, byPin: ['pin'] },
  }),
}
type App = Database<typeof first>
type Person = z.infer<typeof schema>

const good = { id: 'good', owner: 'ada', phone: 'secret1', bio: 'secretone', pin: 'secretpin1', age: 36 }
const bad = { id: 'bad', owner: 'ada', phone: 'secret2', bio: 'secrettwo', pin: 'secretpin2', age: 'secretage' }
const wrongPhone = 'secret3'

const masked = (phone: unknown): string => `*${String(phone).slice(-1)}`
function checked(age: unknown): number {
  if (typeof age === 'number') return age
  throw new Error(`${age} is no age`)
}
const hiding = [convertField('bio', () => 'hidden'), dropField('pin'), keepMutators()]
const migrate = ({ pin: _, ...person }: Person) => ({ ...person, phone: masked(person.phone), bio: 'hidden' })

/** The ways in which `bad` fails. Each release masks the phone, and hides the bio and the pin. */
const failures = {
  'the schema refuses the result of the steps': { migrations: { 2: [convertField('phone', masked), ...hiding] } },
  'the step that masks it throws': {
    migrations: {
      2: [
        deriveFields(['phone', 'age'], ['phone'], one => ({ phone: checked(one['age']) && masked(one['phone']) })),
        ...hiding,
      ],
    },
  },
  'an earlier step throws': {
    migrations: {
      2: [
        convertField('age', checked),
        deriveFields(['phone', 'age'], ['phone'], ({ phone, age }) => ({ phone: age ? masked(phone) : phone })),
        ...hiding,
      ],
    },
  },
  'the schema refuses the result of convertDocument': { migrations: { 2: [convertDocument(migrate), keepMutators()] } },
  'convertDocument throws': {
    migrations: {
      2: [convertDocument((person: Person) => ({ ...migrate(person), age: checked(person['age']) })), keepMutators()],
    },
  },
}
const refusedBySchema = failures['the schema refuses the result of the steps']
const ofAda = { mine: ['ada'], search: ['ada'] }

const peopleOf = (tx: Transaction) => (tx as unknown as App).collections.people
const calls = withAnyArgs({
  get: (tx: Transaction) => peopleOf(tx).get('bad'),
  find: (tx: Transaction) => peopleOf(tx).find(),
  update: (tx: Transaction) => peopleOf(tx).update('bad', { bio: '' }),
  updateMany: (tx: Transaction) => peopleOf(tx).updateMany({ where: { owner: 'ada' } }, { bio: '' }),
  deleteMany: (tx: Transaction) => peopleOf(tx).deleteMany({ where: { owner: 'ada' } }),
  total: (tx: Transaction) => peopleOf(tx).total('perPhone', ['ada', bad.phone]),
  abort: (tx: Transaction) =>
    peopleOf(tx)
      .get('bad')
      .catch(error => tx.abort(error)),
})

async function start(migration: object, scope: unknown, { access = 'guest', others = [] as Person[] } = {}) {
  const rulesOf = (version: number, collections: object) =>
    ({
      ...strict,
      access: () => access,
      version,
      collections,
      authenticate,
      calls,
      read: () => ({ people: scope }),
      write: { people: { collection: 'people', allow: () => true } },
      guests: { limits: { ruleMs: 60_000, requestsBurst: 10_000, busyMsBurst: 60_000, writesBurst: 1000 } },
    }) as unknown as Rules
  const hosted = await startHosted(rulesOf(1, first))
  onTestFinished(() => hosted[Symbol.asyncDispose]() as Promise<void>)
  const use = <T>(work: (people: App['collections']['people']) => Promise<T>) =>
    hosted.host.use('hall', db => work((db as unknown as App).collections.people))
  await hosted.host.rooms.create('hall')
  await use(people => people.putMany([good, bad, ...others]))
  const age = z.number({ error: ({ input }) => `${input} is no age` })
  const collections = { people: collection({ ...layout, schema: schema.extend({ age }), ...migration } as never) }
  await hosted.restart(undefined, rulesOf(2, collections))
  const raw = await RawGuest.in(`${hosted.url.replace('http', 'ws')}/rooms/hall/guest`, 'admitted')
  onTestFinished(() => raw.end())
  const prober = new Prober(raw)
  await expect.poll(async () => (await prober.people()).rewrittenTo).toBe(2)
  const people = await prober.people()
  const numberOf = (on: string, words?: string) =>
    people.indexes.find(index => index.on.join() === on && index.words?.join() === words)!.number
  const keyOf = (number: number, ...parts: string[]) => keyIn(number, encodeKey(parts))
  const keys = {
    row: (id: string) => keyOf(people.number, id),
    mine: keyOf(numberOf('owner'), 'ada'),
    sorted: (...phoneAndId: string[]) => keyOf(numberOf('owner,phone'), 'ada', ...phoneAndId),
    byPhone: (phone: string) => keyOf(numberOf('phone'), phone),
    search: (...wordAndId: string[]) => keyOf(numberOf('owner', 'bio'), 'ada', ...wordAndId),
    sum: (phone: string) => sumKeyOf(people.totals![0]!.number, encodeKey(['ada', phone])),
  }
  /** Every range in which a guest may find something. */
  const ranges = [
    ...[people, ...people.indexes].map(({ number }) => rowsOf(number)),
    ...[keys.mine, keys.sorted(), keys.search(), keys.row('bad')].map(below),
  ]
  const page = (options: object = {}) =>
    hosted.guest('hall', {}, { collections, onEvent() {}, ...options }) as unknown as Promise<App>
  return { hosted, use, prober, keys, ranges, page }
}

const below = (from: Uint8Array): ByteRange => ({ from, to: concatBytes(from, behindAll) })
const only = (from: Uint8Array): ByteRange => ({ from, to: keySuccessor(from) })

class Prober {
  private readonly raw: RawGuest
  private count = 0
  private writes = 0

  constructor(raw: RawGuest) {
    this.raw = raw
  }

  /** All that the host has sent. */
  get received(): string {
    return this.raw.bytes.map(bytes => keyText(bytes)).join('')
  }

  async ask<T extends Answer['type']>(request: object): Promise<Answer & { type: T }> {
    return (await this.raw.ask({ ...request, number: ++this.count } as never)) as Answer & { type: T }
  }

  async people() {
    const { entries } = await this.ask<'entries'>({ type: 'get', at: at(0), keys: [catalogKey] })
    const row = new EntryReader(entries)
    row.next()
    return decodeCatalog(row.bytes, row.valueFrom, row.valueTo).collections[0]!
  }

  async get(key: Uint8Array, state = 0) {
    return found(await this.ask({ type: 'get', at: at(state), keys: [key] }))
  }

  async scan(range: ByteRange, { state = 0, keysOnly = false, follow = false } = {}) {
    const fixed = { reverse: false, limit: 100, keep: false, after: undefined, catalog: false }
    return found(await this.ask({ type: 'page', at: at(state), range, keysOnly, follow, ...fixed }))
  }

  /** The outcome of a write that requires these conditions. */
  async require(conditions: object) {
    const { version } = await this.ask<'latest'>({ type: 'latest' })
    const ops = [{ type: 'delete', key: keyIn((await this.people()).number, encodeKey('none')) }]
    const write = { serial: ++this.writes, startVersion: version, ops, checks: [], ranges: [], ...conditions }
    return found(await this.ask({ type: 'write', ...write }))
  }

  /** What the host says if it is asked to run `deleteMany` itself. */
  async deleteMany(where: object) {
    const { version } = await this.ask<'latest'>({ type: 'latest' })
    const terms = JSON.stringify([2, 'id', []])
    const intent = encodeValue({ collection: 'people', terms, steps: [['delete', { id: 0 }]], query: { where } })
    const write = { serial: ++this.writes, startVersion: version, ops: [], checks: [], ranges: [], intent }
    return (await this.ask<'error'>({ type: 'write', ...write })).details
  }

  /** Returns a function that gives the commits so far. */
  async watch(range: ByteRange, since?: number) {
    const started = await this.ask<'watching' | 'error'>({ type: 'watch', since, ranges: [range] })
    return async () => {
      if (started.type === 'error') return started.code
      const { watch } = started
      for (const commits = []; ;) {
        const next = this.ask<'commits'>({ type: 'next', watch })
        this.raw.send(encodeRequest({ type: 'requestProgress', watch }))
        const more = unpackBatches((await next).batches)
        commits.push(...more)
        if (more.length > 0) continue
        this.raw.send(encodeRequest({ type: 'unwatch', watch }))
        return commits
      }
    }
  }
}

const at = (state: number) => ({ state, staleMs: 0, seen: 0 })

/** How many rows an answer has, or else its code or type. */
function found(answer: Answer): number | string {
  if (answer.type === 'error') return answer.code
  if (!('entries' in answer)) return answer.type
  let count = 0
  for (const row = new EntryReader(answer.entries); row.next();) if (row.present) count++
  return count
}

const cases = Object.entries(failures).flatMap(([name, migration]) =>
  [true, ofAda].map(scope => ({ name, migration, scope })),
)

it.for(cases)('no old value leaves the host if $name, for a guest that reads $scope', async ({ migration, scope }) => {
  // This one keeps the migration from ending when `bad` is deleted.
  const others = [{ ...bad, id: 'worse', owner: 'bob', phone: 'secret9' }]
  const { use, prober, keys, ranges } = await start(migration, scope, { others })
  const guesses = (phone: string, word: string) => [
    keys.sorted(phone, 'bad'),
    keys.byPhone(phone),
    keys.search(word, 'bad'),
    keys.sum(phone),
  ]
  const [right, wrong] = [guesses(bad.phone, bad.bio), guesses(wrongPhone, 'secretsix')]
  async function expectAlike(what: string, probe: (key: Uint8Array) => Promise<unknown>): Promise<void> {
    for (const [i, key] of right.entries())
      expect.soft(await probe(key), `${what} ${i}`).toEqual(await probe(wrong[i]!))
  }

  expect(await prober.get(keys.row('good'))).toBe(1)
  expect(await prober.get(concatBytes(keys.mine, encodeKey('good')))).toBe(1)
  expect(await prober.get(keys.row('bad'))).toBe('VALIDATION')
  for (const range of ranges)
    for (const how of [{}, { keysOnly: true }, { follow: true }]) await prober.scan(range, how)
  expect.soft(prober.received, 'scans').not.toContain('secret')
  await expectAlike('get', key => prober.get(key))
  await expectAlike('count', key => prober.scan(only(key), { keysOnly: true }))
  await expectAlike('list', key => prober.scan(below(key)))
  await expectAlike('condition', key => prober.require({ checks: [{ key, at: timestamp(0) }] }))
  const { version, state } = await prober.ask<'state'>({ type: 'hold', at: at(0) })
  await expectAlike('range condition', key => prober.require({ ranges: [{ ...only(key), at: version, count: 0 }] }))
  expect.soft(await prober.deleteMany({ bio: bad.bio })).toEqual(await prober.deleteMany({ bio: 'secretsix' }))

  const watches = new Map<Uint8Array, () => Promise<unknown>>()
  for (const key of [...right, ...wrong]) watches.set(key, await prober.watch(only(key)))
  const wide = []
  for (const range of ranges) wide.push(await prober.watch(range))
  await use(people => people.put({ id: 'new', owner: 'ada', phone: '*4', age: 1 }))
  await use(people => people.delete('bad'))
  await expectAlike('watch', key => watches.get(key)!())
  for (const commits of wide) await commits()
  expect.soft(prober.received, 'watches').not.toContain('secret')

  // The repair ends the migration, but earlier states and commits still have the old entries.
  await use(people => people.delete('worse'))
  await expect.poll(async () => (await prober.people()).isMigrating).toBe(false)
  await expect.poll(() => prober.get(keys.sum('*4'))).toBe(1)
  await expectAlike('get in a held state', key => prober.get(key, state))
  for (const range of ranges) await prober.scan(range, { state })
  await expectAlike('watch of the past', async key => (await prober.watch(only(key), version))())
  expect(prober.received).not.toContain('secret')
})

describe.for(Object.entries(failures))('if %s', ([, migration]) => {
  it('the owner gets an error that names only the id, until the document is repaired', async () => {
    const { hosted, use, page } = await start(migration, ofAda)
    const db = await page({ mutators: {} })
    const { people } = db.collections
    const query = { where: { owner: 'ada' } }
    const errors = [
      await people.get('bad').catch(error => error),
      await people.find(query).catch(error => error),
      await people.update('bad', { bio: '' }).catch(error => error),
      await people.put({ ...good, id: 'bad' }).catch(error => error),
      await people.delete('bad').catch(error => error),
      await people.updateMany(query, { bio: '' }).catch(error => error),
      await people.deleteMany(query).catch(error => error),
      await db.draft.people.update('bad', { bio: '' }).committed.catch(error => error.cause),
    ]
    for (const error of errors) expect(error).toMatchObject({ code: 'VALIDATION', issues: [] })
    const taken = await people.insert({ id: 'new', owner: 'ada', phone: bad.phone, age: 1 }).catch(error => error)
    expect([...errors, taken].map(messageOf).join()).not.toContain('secret')

    for (const name of Object.keys(calls)) {
      const message = `${name} has failed`
      const call = (db.call as Record<string, (args: object) => Promise<unknown>>)[name]!
      await expect.soft(call({})).rejects.toMatchObject({ code: 'REFUSED', message, issues: [] })
      const { body } = await post(`${hosted.url}/rooms/hall/calls/${name}`, {}, { authorization: 'Bearer good:ada' })
      expect.soft(JSON.stringify(body)).toContain(message)
      expect.soft(JSON.stringify(body)).not.toContain('secret')
    }
    expect(hosted.reports.map(messageOf).join()).toContain(bad.age)

    const [list, count] = [people.live(query), people.liveCount({ ...query, orderBy: 'phone' } as never)]
    for (const live of [list, count]) live.subscribe(() => {})
    await Promise.allSettled([list.ready, count.ready])
    await use(room => room.put({ id: 'bad', owner: 'ada', phone: '*2', age: 2 }))
    await expect.poll(() => [list.current?.length, count.current]).toEqual([2, 2])
  })
})

// `convertDocument` might have changed the owner, too, unless the guest's scope names it.
const withKnownOwner = cases.filter(({ name, scope }) => !name.includes('convertDocument') || scope !== true)

describe.for(withKnownOwner)('if $name, a guest that reads $scope', ({ migration, scope }) => {
  // More than a page of entries.
  const others = Array.from({ length: 300 }, (_, i) => ({ ...good, id: `other ${i}`, phone: `${i}` }))
  const ofBob = { ...good, id: 'of bob', owner: 'bob', phone: 'b' }

  it('gets no list that silently lacks the document', async () => {
    const { use, page } = await start(migration, scope, { others: [ofBob] })
    const { people } = (await page()).collections
    const query = { index: 'sorted', eq: ['ada'] } as const
    const failure = { code: 'VALIDATION', message: expect.stringContaining('"bad"') }
    await expect(people.find(query)).rejects.toMatchObject(failure)
    await expect(people.count(query)).rejects.toMatchObject(failure)

    await use(room => room.putMany(others))
    await expect(people.find(query)).rejects.toMatchObject(failure)
    await expect(people.find({ ...query, reverse: true })).rejects.toMatchObject(failure)
    // Where the old value stands among the others must make no difference.
    for (const reverse of [false, true]) expect(await people.find({ ...query, reverse, limit: 3 })).toHaveLength(3)
    expect(await people.find({ ...query, eq: ['ada', '*1'] })).toMatchObject([{ id: 'good' }])
    if (scope === true) expect(await people.count({ ...query, eq: ['bob'] })).toBe(1)
  })
})

it('live results follow the other documents', async () => {
  const { use, page } = await start(refusedBySchema, true)
  const { people } = (await page()).collections
  const query = { where: { owner: 'bob' } }
  const [list, count] = [people.live(query), people.liveCount(query)]
  for (const live of [list, count]) live.subscribe(() => {})
  await Promise.all([list.ready, count.ready])
  await use(room => room.put({ id: 'new', owner: 'bob', phone: '*4', age: 1 }))
  await expect.poll(() => [list.current?.length, count.current]).toEqual([1, 1])
  await use(room => room.delete('new'))
  await expect.poll(() => [list.current?.length, count.current]).toEqual([0, 0])
})

it('a step that fails does not open the document to the readers of those without an owner', async () => {
  const owner = deriveFields(['owner', 'age'], ['owner'], one => ({ owner: checked(one['age']) && one['owner'] }))
  const { prober, keys } = await start({ migrations: { 2: [owner, keepMutators()] } }, { mine: [null] })
  expect(await prober.get(keys.row('bad'))).toBe(0)
})

it('a guest gets the stored document if the steps lose no value', async () => {
  const { page } = await start({ migrations: { 2: [] } }, ofAda)
  const { people } = (await page()).collections
  await expect(people.get('bad')).rejects.toMatchObject({ code: 'VALIDATION' })
  expect(await people.find({ where: { owner: 'ada', bio: good.bio } })).toEqual([good])
})

it('a member gets the stored entries, as its replica has them', async () => {
  const { prober, keys } = await start(refusedBySchema, true, { access: 'member' })
  expect(await prober.scan(only(keys.byPhone(bad.phone)))).toBe(1)
  expect(await prober.get(keys.byPhone(bad.phone))).toBe(1)
})
