/** `db.draft.NAME.upsert` on a device whose drafts wait. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { decodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import {
  arrayUnion,
  collection,
  convertDocument,
  type Draft,
  increment,
  patch,
  type Transaction,
} from '../../../src/index.ts'
import { decodeDraft } from '../../../src/kv/database/draft-format/decode.ts'
import { writtenFields } from '../../../src/kv/database/draft-format/types.ts'
import { isIdempotent } from '../../../src/kv/encoding/operator.ts'
import { offlineDevice, shownBy } from './device.ts'

const uuid = z.string().default(() => crypto.randomUUID())
const schema = z.object({
  id: z.string(),
  token: uuid,
  name: z.string().optional(),
  home: z.string().trim().default(''),
  visits: z.number().default(0),
  items: z.array(z.object({ id: uuid, text: z.string() })).default([]),
  extra: z.object({ id: uuid, size: z.number() }).optional(),
})
const collections = { settings: collection({ schema, key: 'id', indexes: { name: { on: ['name'], unique: true } } }) }
type Tx = Transaction<typeof collections>
const mutators = { visit: (tx: Tx, id: string) => tx.collections.settings.upsert(id, { visits: increment(1) }) }

const start = async () => (await offlineDevice(collections, mutators))()
const outcomesOf = (drafts: readonly Draft[]) =>
  Promise.all(
    drafts.map(draft =>
      draft.committed.then(
        () => 'committed',
        ({ cause }) => cause.code,
      ),
    ),
  )

/** A withdrawal needs the outbox's lock, which the device withholds from its sender. */
async function withdraw(draft: Draft, outbox: Outbox): Promise<void> {
  const { exclusively } = outbox
  outbox.exclusively = work => work()
  await draft.withdraw()
  outbox.exclusively = exclusively
}

const withIds = { home: ' Bern ', items: arrayUnion({ text: 'tea' }), extra: patch({ size: 1 }) }

it('D10 it stores the document that it has shown, also after a restart', async () => {
  const restart = await offlineDevice(collections, mutators)
  const first = await restart()
  await first.db.draft.settings.upsert('a', withIds).kept
  const shown = await shownBy(first.db.collections.settings.liveOne('a'), Boolean)
  expect(shown).toMatchObject({ home: 'Bern', visits: 0, items: [{ text: 'tea' }] })
  await first.db.close()
  const { db, connect } = await restart()
  connect()
  await db.drafts.current![0]!.committed
  expect(await db.collections.settings.get('a')).toEqual(shown)
})

it("it keeps another user's fields and defaults, and the ids of its own new parts", async () => {
  const { db, connect } = await start()
  const draft = db.draft.settings.upsert('a', withIds)
  const { items, extra } = (await shownBy(db.collections.settings.liveOne('a'), Boolean))!
  const { document } = await db.transaction(async tx => ({
    document: await tx.collections.settings.insert({ id: 'a', visits: 7 }),
  }))
  connect()
  await draft.committed
  expect(await db.collections.settings.get('a')).toEqual({ ...document, home: 'Bern', items, extra })
})

it('it creates a document anew that was deleted meanwhile', async () => {
  const { db, connect } = await start()
  await db.collections.settings.insert({ id: 'a', name: 'gone', visits: 7 })
  const draft = db.draft.settings.upsert('a', { visits: increment(1) })
  await draft.kept
  await db.transaction(tx => tx.collections.settings.delete('a'))
  connect()
  await draft.committed
  expect(await db.collections.settings.get('a')).toEqual({
    id: 'a',
    token: expect.any(String),
    home: '',
    visits: 1,
    items: [],
  })
})

it('K37 the call throws for what could not insert', async () => {
  const strict = collection({ schema: schema.required({ name: true }), key: 'id' })
  const slow = collection({ schema: schema.refine(async () => true), key: 'id' })
  const { db } = await (await offlineDevice({ strict, slow }, {}))()
  await db.collections.strict.insert({ id: 'a', name: 'Ada' })
  for (const change of [{ home: 'Bern' }, { name: 'Ada', id: 'b' }, () => ({}), undefined] as never[])
    expect(() => db.draft.strict.upsert('a', change)).toThrow(expect.objectContaining({ code: 'VALIDATION' }))
  expect(() => db.draft.slow.upsert('a', {})).toThrow('asynchronous')
  expect(db.drafts.current).toEqual([])
})

it('D37 it is stored as an update above any schema, with each value once', async () => {
  const { db, outbox } = await start()
  const name = 'x'.repeat(10_000)
  const draft = db.draft.settings.upsert('a', { name })
  await db.draft.settings.upsert('a', { visits: increment(1) }).kept
  const [plain, counting] = await outbox.drafts()
  expect(plain!.mutator).toBe('draft.settings.update')
  expect(decodeArgument(plain!.args)).toMatchObject({ version: Number.MAX_SAFE_INTEGER - 1, schemaVersion: 1 })
  expect(plain!.args.length).toBeLessThan(2 * name.length)
  const changes = [plain, counting].map(one => writtenFields(decodeDraft('update', decodeArgument(one!.args))))
  expect(changes.map(change => !Object.values(change).every(isIdempotent))).toEqual([false, true])
  expect(draft.args).toMatchObject({ version: 1, id: 'a', change: { name }, orInsert: { id: 'a', name, visits: 0 } })
})

it('components get the fields of a shown document during the call, also from a mutator', async () => {
  const save = (tx: Tx, home: string) => tx.collections.settings.upsert('a', { home })
  const { db } = await (await offlineDevice(collections, { save }))()
  await db.collections.settings.insert({ id: 'a' })
  const live = db.collections.settings.liveOne('a')
  await live.ready
  const { view } = live as unknown as { view: { current(): object; subscribe(listener: () => void): void } }
  view.subscribe(() => {})
  db.draft.settings.upsert('a', { name: 'Ada' })
  db.mutate.save('Bern')
  expect(view.current()).toMatchObject({ name: 'Ada', home: 'Bern' })
})

describe.each([false, true])('D24 with a screen: %s', isWatched => {
  async function device() {
    const made = await start()
    const { db } = made
    await db.collections.settings.insert({ id: 'other', name: 'taken' })
    const live = db.collections.settings.live()
    if (isWatched) live.subscribe(() => {})
    const shown = async (draft: Draft) => {
      await draft.kept
      if (isWatched) await shownBy(live, all => all.length > 1)
      return draft
    }
    const rival = () => db.transaction(tx => tx.collections.settings.insert({ id: 'a', home: 'theirs' }))
    return { ...made, shown, rival, settings: db.draft.settings, stored: () => db.collections.settings.get('a') }
  }

  it('an upsert is refused with the insert whose id another user has taken', async () => {
    const { connect, shown, rival, settings, stored } = await device()
    const drafts = [await shown(settings.insert({ id: 'a' })), settings.upsert('a', { home: 'mine' })]
    drafts.push(settings.update('a', { home: 'mine' }))
    await drafts[2]!.kept
    await rival()
    connect()
    expect(await outcomesOf(drafts)).toEqual(['EXISTS', 'ABSENT', 'ABSENT'])
    expect(await stored()).toMatchObject({ home: 'theirs' })
  })

  it('later drafts outlive an upsert that is withdrawn or refused', async () => {
    const { connect, outbox, shown, settings, stored } = await device()
    const first = await shown(settings.upsert('a', { visits: 5 }))
    const drafts = [settings.upsert('a', { name: 'taken' }), settings.upsert('a', { home: 'Bern' })]
    drafts.push(settings.update('a', { visits: increment(1) }))
    await drafts[2]!.kept
    await withdraw(first, outbox)
    connect()
    expect(await outcomesOf(drafts)).toEqual(['UNIQUE', 'committed', 'committed'])
    expect(await stored()).toMatchObject({ home: 'Bern', visits: 1 })
  })

  it('an insert that fails on an upserted document takes no later draft with it', async () => {
    const { connect, settings } = await device()
    const drafts = [settings.upsert('a', {}), settings.insert({ id: 'a' }), settings.update('a', { home: 'Bern' })]
    connect()
    expect(await outcomesOf(drafts)).toEqual(['committed', 'EXISTS', 'committed'])
  })

  it("an edit follows a mutator's upsert into another user's document", async () => {
    const { db, connect, shown, rival, settings, stored } = await device()
    const drafts = [await shown(db.mutate.visit('a')), settings.update('a', { name: 'Ada' })]
    await drafts[1]!.kept
    await rival()
    connect()
    expect(await outcomesOf(drafts)).toEqual(['committed', 'committed'])
    expect(await stored()).toMatchObject({ home: 'theirs', visits: 1, name: 'Ada' })
  })
})

describe('D11 over convertDocument', () => {
  const text = z.string().default('')
  const before = z.object({ id: z.string(), first: text, last: text, town: text })
  const first = { people: collection({ schema: before, key: 'id' }) }
  const second = {
    people: collection({
      schema: z.object({ id: z.string(), name: text, home: text }),
      key: 'id',
      migrations: {
        2: [convertDocument(({ id, first, last, town }) => ({ id, name: `${first}/${last}`, home: town }))],
      },
    }),
  }

  async function upgraded(changes: readonly object[], theirs?: object, withdrawn = 0) {
    const restart = await offlineDevice(first, {})
    const old = await restart()
    const live = old.db.collections.people.liveOne('a')
    live.subscribe(() => {})
    const made: Draft[] = []
    for (const change of changes) {
      made.push(old.db.draft.people.upsert('a', change))
      await made.at(-1)!.kept
      await shownBy(live, Boolean)
    }
    for (const draft of made.slice(0, withdrawn)) await withdraw(draft, old.outbox)
    await old.db.close()
    const { db, connect } = await restart(undefined, second as never)
    if (theirs) await db.transaction(tx => tx.collections.people.insert({ id: 'a', ...theirs }))
    const outcomes = outcomesOf(db.drafts.current!)
    connect()
    return [await outcomes, await db.collections.people.get('a')]
  }

  it('the new document is converted, and the next change of it is refused', async () => {
    expect(await upgraded([{ first: 'Ada', town: 'Bern' }, { last: 'King' }])).toEqual([
      ['committed', 'VALIDATION'],
      { id: 'a', name: 'Ada/', home: 'Bern' },
    ])
  })

  it.each([0, 1])("no default replaces a part of another user's field, after %i withdrawals", async withdrawn => {
    const theirs = { name: 'Bob/Byron', home: 'Rome' }
    const changes = [{ first: 'A' }, { first: 'Ada' }]
    expect(await upgraded(changes, theirs, withdrawn)).toEqual([
      changes.slice(withdrawn).map(() => 'VALIDATION'),
      { id: 'a', ...theirs },
    ])
  })
})
