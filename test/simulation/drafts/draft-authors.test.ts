/** A draft means what its author's code, schema and screen have meant (D29 to D31). */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, DatabaseEvent, MigrationStep, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { arrayRemove, patch } from '../../../src/app/collections/operators.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { EncryptedOutbox } from '../../../src/app/drafts/outbox/encrypted-outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { openGuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf, type Note } from '../../../src/hosting/sync/client/guest-drafts.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { convertDocument, dropField, keepMutators, renameField } from '../../../src/index.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { Profile } from '../../../tools/runs/lifetime/profile.ts'
import { fixedKey } from '../../support/fixed-key.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { codeOfDraft } from '../../support/outcomes.ts'
import { GuestWorld } from '../guests/guest-world.ts'

const [id, text] = [z.number(), z.string().optional()]
const anyNote = z.object({ id, body: text, text, colour: text, tag: text, style: z.object({ font: text }).optional() })
type AnyNote = z.infer<typeof anyNote>
const widest = { notes: collection({ key: 'id', schema: anyNote }) }
type Release = typeof widest
const release = (schema: object, more = {}) =>
  ({ notes: collection({ key: 'id', schema, ...more } as never) }) as unknown as Release

/** Its version keeps all mutators. */
const releaseAfter = (schema: object, ...steps: MigrationStep[]) =>
  release(schema, { migrations: { 2: [...steps, keepMutators(...Object.keys(mutators), 'checked', 'sign')] } })

const first = release(anyNote.omit({ text: true, tag: true }))

type Tx = Transaction<Release>
const mutators = {
  save: (tx: Tx, note: AnyNote) => tx.collections.notes.put(note),
  edit: (tx: Tx, { id, ...fields }: AnyNote) => tx.collections.notes.update(id, fields),
  quietly: (tx: Tx, note: AnyNote) => tx.collections.notes.put(note).catch(() => {}),
  convert: (tx: Tx, { body, ...note }: AnyNote) => tx.collections.notes.put({ ...note, text: body }),
  tidy: (tx: Tx, { body, ...note }: AnyNote) => tx.collections.notes.insert({ ...note, text: body!.trim() }),
  pluck: (tx: Tx, element: object) => tx.collections.notes.update(1, { list: arrayRemove(element) } as never),
  restyle: (tx: Tx, font: string | undefined) => tx.collections.notes.update(1, { style: patch({ font }) }),
  purge: (tx: Tx, tag: string) => tx.collections.notes.deleteMany({ where: { tag } }),
  tagged: (tx: Tx, tag: string) => tx.collections.notes.find({ where: { or: [{ tag }] } }),
  ranked: (tx: Tx, _: string) => tx.collections.notes.count({ orderBy: 'style.font' }),
  misspelt: (tx: Tx, tga: string) => tx.collections.notes.page({ where: { tga } as object }),
  async file({ collections: { notes } }: Tx, bodies: string[]) {
    const last = (await notes.find()).at(-1)?.id ?? 0
    await notes.insertMany(bodies.map((body, i) => ({ id: last + 1 + i, body })))
  },
  async ensure({ collections: { notes } }: Tx, ids: number[]) {
    for (const id of ids) if ((await notes.get(id)) === undefined) await notes.insert({ id })
  },
  async jot(tx: Tx, body: string): Promise<void> {
    await mutators.ensure(tx, [1])
    await mutators.file(tx, [body])
  },
}

/** They rename `body`, move `style.font` to `tag`, and drop `colour`. */
const steps = [
  dropField('colour'),
  convertDocument(({ id, body, style }: AnyNote) => ({ id, text: body ?? '', tag: style?.font ?? '', style: {} })),
]
const renamed = releaseAfter(z.object({ id, text, tag: text, style: z.object({}).optional() }), ...steps)

type Args = Record<'save' | 'edit' | 'quietly' | 'convert' | 'checked', AnyNote> & { file: string[]; ensure: number[] }
type App = Database<
  Release,
  Args &
    Record<'tagged' | 'ranked' | 'misspelt', string> & {
      sign: number
      tidy: AnyNote
      pluck: object
      restyle: string | undefined
      purge: string
      jot: string
    }
>
type Kind = 'peer' | 'guest'

async function scene(kind: Kind, ofRoom: Release) {
  const cluster = simulate('draft authors')
  const [host] = (await cluster.peers(1, { collections: ofRoom })) as unknown as [SimulatedPeer]
  const world = new GuestWorld(cluster, 'draft authors')
  world.latencyMs = 50
  const rules = {
    ...strict,
    version: 1,
    collections: ofRoom,
    calls: { ...withAnyArgs(mutators), checked: { args: ofRoom.notes.schema, run: mutators.save } },
    guests: { limits: { writesBurst: 100, requestsBurst: 500 } },
    read: () => [{ notes: true }],
    write: { notes: { collection: 'notes', allow: () => true } },
  } as unknown as Rules
  if (kind === 'guest') await cluster.run(world.serve(host, rules))
  const profile = new Profile(cluster.world.process('browser'))
  const { clock } = cluster.world.process('page').platform
  const random = seededRandom('page')
  const sleep = (ms = 1000) => pause(clock, ms)
  const note: Note = {
    read: () => profile.texts.get('note') ?? null,
    write: noted => void profile.texts.set('note', noted),
  }
  const errors: string[] = []
  const onEvent = (event: DatabaseEvent) => void (event.type === 'error' && errors.push(event.error.message))

  /** A tab gets the outbox lock only after `send`. */
  async function open(collections = ofRoom, { name = '', isEncrypted = false } = {}) {
    const connect = () =>
      openGuestCore(world.address, new Uint8Array(32), {
        clock,
        random,
        openSocket: (_, events) => world.connect('page', events),
      })
    const client = kind === 'guest' ? await connect() : undefined
    const core = client ?? Object.assign(coreOf(host), { close: async () => {} })
    const layers = { collections: collectionLayer(collections, () => {}, false), live: createLivePage }
    const db = createDatabase(core, undefined, layers) as unknown as App
    const shared = await profile.openOutbox('outbox', { clock, ended: new Promise(() => {}) })
    const { exclusively } = shared
    let allow = (): void => {}
    const allowed = new Promise<void>(resolve => (allow = resolve))
    shared.exclusively = work => allowed.then(() => exclusively(work))
    await openDrafts(db, {
      core,
      outbox: isEncrypted ? new EncryptedOutbox(shared, fixedKey(1)) : shared,
      mutators: {
        ...mutators,
        checked: mutators.save,
        sign: (tx: Tx, id: number) => mutators.save(tx, { id, body: name }),
      },
      random,
      onEvent,
      elsewhere: client && draftsOf(client, note),
    })
    /** Returns the codes of the drafts that were listed. */
    const send = async () => {
      allow()
      return Promise.all((await db.drafts.ready).map(codeOfDraft))
    }
    const show = async () => {
      const list = db.collections.notes.live()
      list.subscribe(() => {})
      await sleep()
      return list
    }
    return { db, send, show, outbox: shared }
  }
  /** Also reads the file of the outbox anew. */
  const quit = (db: App) => db.close().then(() => profile.stop('kept'))
  return { cluster, open, quit, sleep, errors, stored: (host.db as unknown as App).collections.notes }
}

function story(
  kind: Kind,
  title: string,
  ofRoom: Release,
  run: (given: Awaited<ReturnType<typeof scene>>) => Promise<void>,
) {
  it(title, async () => {
    const made = await scene(kind, ofRoom)
    await made.cluster.run(() => run(made), 600_000)
  })
}

describe('D31', () => {
  story('peer', 'each of two tabs runs its own calls', first, async ({ open, stored }) => {
    const tabs = [await open(first, { name: 'old' }), await open(first, { name: 'new' })]
    const drafts = [1, 1, 0, 1, 0].map((tab, id) => tabs[tab]!.db.mutate.sign(id))
    for (const { send } of tabs) void send()
    await Promise.all(drafts.map(codeOfDraft))
    expect((await stored.find()).map(({ body }) => body)).toEqual(['new', 'new', 'old', 'new', 'old'])
  })

  story('peer', 'another tab waits once for a frozen author', first, async ({ open, sleep, stored }) => {
    const [frozen, other] = [await open(), await open()]
    for (const id of [1, 2, 3]) frozen.db.mutate.sign(id)
    // The time counts from when the drafts could be sent.
    await sleep(60_000)
    void other.send()
    await sleep(2000)
    expect(await stored.count()).toBe(0)
    await sleep(2000)
    expect(await stored.count()).toBe(3)
  })

  const colours = (...all: string[]) => release(z.object({ id, colour: z.enum(all) }))
  for (const isEncrypted of [false, true])
    story('peer', `an older tab leaves db.draft to its author (encrypted: ${isEncrypted})`, first, async given => {
      const older = await given.open(colours('red'), { isEncrypted })
      const { db, send } = await given.open(colours('red', 'blue'), { isEncrypted })
      void older.send()
      const drafts = [
        db.draft.notes.insert({ id: 1, colour: 'blue' }),
        db.draft.notes.put({ id: 2, colour: 'blue' }),
        older.db.draft.notes.put({ id: 3, colour: 'red' }),
        db.draft.notes.update(2, { colour: 'blue' }),
      ]
      await given.sleep()
      void send()
      expect(await Promise.all(drafts.map(codeOfDraft))).toEqual(['ok', 'ok', 'ok', 'ok'])
    })

  story('peer', 'another tab takes over all kinds of drafts at once', first, async ({ open, sleep, stored }) => {
    const [frozen, other] = [await open(), await open()]
    frozen.db.draft.notes.insert({ id: 1 })
    frozen.db.mutate.sign(2)
    frozen.db.draft.notes.insert({ id: 3 })
    void other.send()
    await sleep(2000)
    expect(await stored.count()).toBe(0)
    await sleep(2000)
    expect(await stored.count()).toBe(3)
  })

  story('guest', 'any tab sends db.draft to a host at once', first, async ({ open, sleep, stored }) => {
    const [frozen, other] = [await open(), await open()]
    frozen.db.draft.notes.insert({ id: 1 })
    void other.send()
    await sleep(2000)
    expect(await stored.count()).toBe(1)
  })
})

const styled = (name: string) => z.object({ id, style: z.object({ [name]: text }).default({ [name]: 'serif' }) })

describe('D29', () => {
  for (const mutator of ['save', 'quietly'] as const)
    story('peer', `an older tab leaves a new field to its author: ${mutator}`, first, async given => {
      const [older, newer] = [await given.open(first), await given.open(widest)]
      newer.db.mutate[mutator]({ id: 1, body: 'known' })
      newer.db.mutate[mutator]({ id: 2, tag: 'new' })
      void older.send()
      await given.sleep(20_000)
      expect(await given.stored.find()).toEqual([{ id: 1, body: 'known' }])
      expect(given.errors).toEqual([expect.stringContaining('the field "tag" of "notes"')])
      expect(await newer.send()).toEqual(['ok'])
      expect(await newer.db.collections.notes.get(2)).toEqual({ id: 2, tag: 'new' })
    })

  const plain = release(z.object({ id, style: z.object({}).optional() }))
  for (const mutator of ['restyle', 'purge', 'tagged', 'ranked'] as const)
    story('peer', `an older tab does not refuse a call for a new field: ${mutator}`, plain, async given => {
      const [older, newer] = [await given.open(plain), await given.open(widest)]
      await given.stored.put({ id: 1 })
      newer.db.mutate[mutator]('new')
      void older.send()
      await given.sleep(20_000)
      expect(await newer.send()).toEqual(['ok'])
    })

  story('peer', 'an older tab refuses a query by a field that no tab declares', plain, async ({ open }) => {
    const [older, newer] = [await open(plain), await open(widest)]
    const draft = newer.db.mutate.misspelt('new')
    void older.send()
    expect(await codeOfDraft(draft)).toBe('VALIDATION')
  })

  const listed = (more: object) =>
    release(z.object({ id, list: z.array(z.object({ name: z.string().trim(), ...more })) }))
  story('peer', 'an older tab does not remove an element for lack of a new field', listed({}), async given => {
    const [older, newer] = [await given.open(), await given.open(listed({ tag: text }))]
    const note = { id: 1, list: [{ name: 'a', tag: 'new' }] }
    await newer.db.collections.notes.put(note)
    newer.db.mutate.pluck({ name: 'a ' })
    void older.send()
    await given.sleep(20_000)
    expect(await newer.send()).toEqual(['ok'])
    expect(await given.stored.get(1)).toEqual(note)
  })

  story('peer', 'a shown default gets the new names of its fields', release(styled('font')), async given => {
    const { db, show } = await given.open()
    await show()
    db.mutate.save({ id: 1 })
    await given.sleep()
    await given.quit(db)
    const next = await given.open(release(styled('face'), { migrations: { 2: [] } }))
    expect(await next.send()).toEqual(['ok'])
    expect(await next.db.collections.notes.get(1)).toEqual({ id: 1, style: { face: 'serif' } })
  })

  const variants = (more: object) =>
    release(v.object({ id: v.number(), style: v.variant('kind', [v.object({ kind: v.literal('a'), ...more })]) }))
  story('guest', 'the fields of a variant count', variants({}), async ({ open }) => {
    const { db, send } = await open(variants({ font: v.string() }))
    db.mutate.save({ id: 1, style: { kind: 'a', font: 'serif' } } as AnyNote)
    expect(await send()).toEqual(['VALIDATION'])
  })

  const maps = {
    zod: (isNew: boolean) =>
      z.object({ id, map: z.record(z.string(), z.object({ text, ...(isNew && { tag: text }) })) }),
    valibot: (isNew: boolean) =>
      v.object({ id: v.number(), map: v.record(v.string(), isNew ? v.object({ tag: v.string() }) : v.object({})) }),
  }
  for (const [name, schemaOf] of Object.entries(maps))
    story('guest', `the fields in the values of a map count: ${name}`, release(schemaOf(false)), async ({ open }) => {
      const { db, send } = await open(release(schemaOf(true)))
      for (const value of [{ tag: 'new' }, { undeclared: true }]) db.mutate.save({ id: 1, map: { value } } as AnyNote)
      expect(await send()).toEqual(['VALIDATION', 'ok'])
    })

  story('guest', 'an older host refuses a new field that an older tab sends', first, async ({ open, sleep }) => {
    const [older, newer] = [await open(first), await open(widest)]
    newer.db.mutate.save({ id: 1, tag: 'new' })
    newer.db.mutate.checked({ id: 2, tag: 'new' })
    newer.db.mutate.save({ id: 3, undeclared: true } as AnyNote)
    await sleep()
    expect(await older.send()).toEqual(['VALIDATION', 'VALIDATION', 'ok'])
  })
})

describe.each(['peer', 'guest'] as const)('on a %s', kind => {
  for (const isEncrypted of [false, true])
    story(
      kind,
      `D29 a newer version refuses only what it would lose, with a key: ${isEncrypted}`,
      renamed,
      async given => {
        const { db } = await given.open(first, { isEncrypted })
        await given.stored.put({ id: 1, text: 'old' })
        db.mutate.edit({ id: 1, body: 'typed' })
        db.mutate.checked({ id: 2, body: 'typed' })
        db.mutate.save({ id: 3, style: { font: 'serif' } })
        db.mutate.checked({ id: 4, colour: 'red' })
        await db.mutate.convert({ id: 5, body: 'typed' }).kept
        await given.quit(db)
        const { send } = await given.open(renamed, { isEncrypted })
        expect(await send()).toEqual(['VALIDATION', 'VALIDATION', 'VALIDATION', 'ok', 'ok'])
        expect(await given.stored.find()).toEqual([{ id: 1, text: 'old' }, { id: 4 }, { id: 5, text: 'typed' }])
      },
    )

  story(
    kind,
    'D29 an insert may convert in another way than the migration',
    renamed,
    async ({ open, quit, stored }) => {
      const { db } = await open(first)
      await db.mutate.tidy({ id: 1, body: 'typed ' }).kept
      await quit(db)
      expect(await (await open()).send()).toEqual(['ok'])
      expect(await stored.find()).toEqual([{ id: 1, text: 'typed' }])
    },
  )

  const defaulted = releaseAfter(
    z.object({ id, text, tag: z.string().default('red') }),
    convertDocument(({ body, colour, ...rest }: AnyNote) => ({ ...rest, ...(body && { text: body }), tag: colour })),
  )
  story(kind, 'D29 the removal of a renamed field is not lost', defaulted, async ({ open, quit, stored }) => {
    const { db } = await open(release(z.object({ id, body: text, colour: z.string().default('red') })))
    await stored.putMany([{ id: 1, text: 'old' }, { id: 2 }])
    db.mutate.edit({ id: 1, body: undefined })
    // Only the function knows whether these two would change anything.
    db.mutate.edit({ id: 2, body: undefined })
    db.mutate.edit({ id: 1, colour: undefined })
    await db.mutate.edit({ id: 1, text: undefined }).kept
    await quit(db)
    expect(await (await open()).send()).toEqual(['VALIDATION', 'VALIDATION', 'VALIDATION', 'ok'])
  })

  const moved = releaseAfter(
    z.object({ id, text: z.string().nullish() }),
    convertDocument(({ id, body }: AnyNote) => ({ id, text: body })),
  )
  story(kind, 'D29 a null in a renamed field is not lost', moved, async ({ open, quit, stored }) => {
    const { db } = await open(release(z.object({ id, body: z.string().nullish() })))
    await stored.put({ id: 1 })
    await db.mutate.edit({ id: 1, body: null } as never).kept
    await quit(db)
    expect(await (await open()).send()).toEqual(['VALIDATION'])
  })

  const passing = releaseAfter(type({ id: 'number', 'text?': 'string', 'tag?': 'string' }), ...steps)
  story(kind, 'D29 so does a schema that passes the former field on', passing, async ({ open, quit, stored }) => {
    const { db } = await open(release(type({ id: 'number', 'body?': 'string', 'tag?': 'string' })))
    await stored.put({ id: 1, body: 'left over', text: 'old' })
    db.mutate.edit({ id: 1, body: 'typed' })
    await db.mutate.edit({ id: 1, tag: 'typed' }).kept
    await quit(db)
    expect(await (await open()).send()).toEqual(['VALIDATION', 'ok'])
  })

  const listOf = (name: string) => z.object({ id, list: z.array(z.object({ [name]: z.string() })) })
  story(
    kind,
    'an element of an older version is removed, or refused',
    releaseAfter(
      listOf('to'),
      convertDocument(note => note),
    ),
    async given => {
      const { db } = await given.open(release(listOf('from')))
      await given.stored.put({ id: 1, list: [{ to: 'a' }, { to: 'b' }] } as AnyNote)
      db.mutate.pluck({ from: 'a' })
      await db.mutate.pluck({ to: 'b' }).kept
      await given.quit(db)
      expect(await (await given.open()).send()).toEqual(['VALIDATION', 'ok'])
    },
  )

  story(
    kind,
    'K31 drafts and writes by query keep their order, whichever tab sends',
    first,
    async ({ open, stored }) => {
      await stored.put({ id: 0 })
      const [other, { db, send }] = [await open(), await open()]
      void other.send()
      void send()
      const calls = [1, 2, 3].flatMap(id => [
        db.draft.notes.insert({ id }).committed,
        db.collections.notes.deleteMany({}),
      ])
      await db.draft.notes.insert({ id: 4 }).committed
      expect((await Promise.all(calls)).filter(one => 'count' in one)).toEqual([
        { count: 2 },
        { count: 1 },
        { count: 1 },
      ])
      expect(await stored.find()).toEqual([{ id: 4 }])
    },
  )

  story(kind, 'D29 the removal of a renamed field is refused', renamed, async ({ open, quit, stored }) => {
    const { db } = await open(first)
    await stored.put({ id: 1, text: 'old' })
    db.mutate.edit({ id: 1, body: undefined })
    db.mutate.edit({ id: 1, colour: undefined })
    db.mutate.save({ id: 1, body: undefined })
    await db.mutate.save({ id: 1 }).kept
    await quit(db)
    expect(await (await open()).send()).toEqual(['VALIDATION', 'ok', 'VALIDATION', 'ok'])
  })

  const faced = releaseAfter(styled('face'), renameField('style.font', 'face'))
  story(kind, 'D29 so is the removal of a renamed field inside an object', faced, async ({ open, quit, stored }) => {
    const { db } = await open(first)
    await stored.put({ id: 1, style: { face: 'serif' } } as AnyNote)
    await db.mutate.restyle(undefined).kept
    await quit(db)
    expect(await (await open()).send()).toEqual(['VALIDATION'])
  })

  story(
    kind,
    'D30 an edit that is made before the first preview has a prediction, too',
    first,
    async ({ open, stored }) => {
      await stored.put({ id: 1 })
      const { db, show, send } = await open()
      db.mutate.file(['a'])
      db.draft.notes.delete(2)
      await show()
      await stored.put({ id: 2 })
      expect(await send()).toEqual(['ok', 'ABSENT'])
    },
  )

  const bodiesOf = (notes: readonly AnyNote[]) => notes.map(({ body }) => body)
  for (const way of ['at once', 'after a reload', 'by another tab', 'after a lost answer'])
    story(kind, `D30 edits of numbers that have moved are refused ${way}`, first, async given => {
      const { open, quit, sleep, stored } = given
      await stored.put({ id: 1, body: 'old' })
      let tab = await open()
      const { db, outbox } = tab
      db.mutate.file(['a', 'b'])
      const list = await tab.show()
      db.draft.notes.update(2, { body: 'a, edited' })
      db.draft.notes.delete(3)
      await db.draft.notes.update(1, { body: 'edited' }).kept
      await stored.put({ id: 2, body: 'of another user' })
      await sleep()
      expect(bodiesOf(list.current!)).toEqual(['edited', 'of another user', 'a', 'b'])
      if (way === 'after a lost answer') {
        outbox.refuse = () => Promise.reject(new HarmonyError('QUOTA', 'the page ends here'))
        void tab.send()
        await sleep()
        expect(await stored.count()).toBe(4)
      }
      if (way.startsWith('after')) await quit(db)
      if (way !== 'at once') tab = await open()
      expect(await tab.send()).toEqual(['ok', 'ABSENT', 'ABSENT', 'ok'])
      expect(bodiesOf(await stored.find())).toEqual(['edited', 'of another user', 'a', 'b'])
    })

  story(kind, 'D30 an edit means the document that a later mutator has put', first, async ({ open, stored }) => {
    await stored.put({ id: 1 })
    const { db, show, send } = await open()
    db.mutate.file(['a'])
    db.mutate.save({ id: 2, body: 'put' })
    await show()
    await db.draft.notes.update(2, { body: 'edited' }).kept
    await stored.put({ id: 2 })
    expect(await send()).toEqual(['ok', 'ok', 'ok'])
  })

  story(kind, 'D30 a mutator that finds its document refuses nothing', first, async ({ open, stored }) => {
    await stored.put({ id: 0 })
    const { db, show, send } = await open()
    db.mutate.ensure([1, 2])
    await show()
    for (const id of [1, 2]) await db.draft.notes.update(id, { body: 'edited' }).kept
    await stored.put({ id: 1 })
    expect(await send()).toEqual(['ok', 'ok', 'ok'])
  })

  story(kind, 'D30 a mutator skips one number, and moves another', first, async ({ open, stored }) => {
    await stored.put({ id: 0 })
    const { db, show, send } = await open()
    db.mutate.jot('line')
    await show()
    for (const id of [1, 2]) await db.draft.notes.update(id, { body: 'edited' }).kept
    await stored.putMany([{ id: 1 }, { id: 2, body: 'of another user' }])
    expect(await send()).toEqual(['ok', 'ABSENT', 'ABSENT'])
    expect(bodiesOf(await stored.find())).toEqual([undefined, undefined, 'of another user', 'line'])
  })

  story(kind, 'D30 edits of numbers that stay leave with their mutators', first, async ({ open, stored }) => {
    await stored.put({ id: 0 })
    const { db, show, send } = await open()
    for (let id = 1; id <= 4; id++) {
      db.mutate.file(['new'])
      await show()
      await db.draft.notes.update(id, { body: 'edited' }).kept
    }
    const inFlight: number[] = []
    db.drafts.subscribe(all => inFlight.push(all!.filter(({ state }) => state === 'sending').length))
    expect(await send()).toEqual(Array(8).fill('ok'))
    expect(inFlight.find(count => count > 0)).toBe(8)
  })
})
