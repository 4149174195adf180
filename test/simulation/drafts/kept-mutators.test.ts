/** An old call of a mutator has its former effect, or is refused (D29, D38). */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { EncryptedOutbox } from '../../../src/app/drafts/outbox/encrypted-outbox.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { openGuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf, type Note } from '../../../src/hosting/sync/client/guest-drafts.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import {
  collection,
  convertDocument,
  convertField,
  deriveFields,
  dropField,
  keepMutators,
  renameField,
} from '../../../src/index.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { Profile } from '../../../tools/runs/lifetime/profile.ts'
import { fixedKey } from '../../support/fixed-key.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { codeOfDraft } from '../../support/outcomes.ts'
import { GuestWorld } from '../guests/guest-world.ts'

type Row = Record<string, unknown>
const anyRow = z.looseObject({ id: z.number() })
const widest = { rows: collection({ key: 'id', schema: anyRow }) }
type Collections = typeof widest
type Tx = Transaction<Collections>
type App = Database<Collections, Record<string, Row | undefined>>

interface Release {
  readonly collections: Collections | undefined
  readonly mutators: Readonly<Record<string, (tx: Tx, args: never) => unknown>>
}

const declaring = (names: string) =>
  z.object({ id: z.number(), ...Object.fromEntries(names.split(' ').map(name => [name, z.unknown().optional()])) })

const save = (tx: Tx, row: Row) => tx.collections.rows.put({ id: 1, ...row })
const edit = (tx: Tx, change: Row) => tx.collections.rows.update(1, change)
const count = async (tx: Tx) => tx.put('count', Number((await tx.get('count')) ?? 0) + 1)

const release = (schema: object, more = {}, mutators: Release['mutators'] = { save, edit, count }): Release => ({
  collections: { rows: collection({ key: 'id', schema, ...more } as never) } as unknown as Collections,
  mutators,
})

interface Opening {
  /** As release 0.5, which stores no author. */
  readonly isUnsigned?: boolean
  /** The page ends before it has stored an outcome. */
  readonly losesAnswers?: boolean
  readonly key?: number
}

/** A peer has no collections of its own, and a host those of `served`. */
async function scene(kind: 'peer' | 'guest') {
  const cluster = simulate('kept mutators')
  const world = new GuestWorld(cluster, 'kept mutators')
  const profile = new Profile(cluster.world.process('browser'))
  const { clock } = cluster.world.process('page').platform
  const random = seededRandom('page')
  const note: Note = {
    read: () => profile.texts.get('note') ?? null,
    write: noted => void profile.texts.set('note', noted),
  }
  let host: SimulatedPeer

  async function start({ collections, mutators }: Release): Promise<App> {
    ;[host] = (await cluster.peers(1, { ...(collections && { collections }) })) as unknown as [SimulatedPeer]
    const write = { rows: { collection: 'rows', allow: () => true } }
    const rules = {
      ...strict,
      version: 1,
      collections,
      calls: withAnyArgs(mutators),
      read: () => [{ rows: true }],
      write,
    }
    if (kind === 'guest') await cluster.run(world.serve(host, rules as unknown as Rules))
    return host.db as unknown as App
  }

  async function open({ collections, mutators }: Release, { isUnsigned, losesAnswers, key }: Opening = {}) {
    const openSocket: Parameters<typeof openGuestCore>[2]['openSocket'] = (_, events) => world.connect('page', events)
    const client =
      kind === 'guest'
        ? await openGuestCore(world.address, new Uint8Array(32), { clock, random, openSocket })
        : undefined
    const core = client ?? Object.assign(coreOf(host), { close: async () => {} })
    const layer = collections && collectionLayer(collections, () => {}, false)
    const db = createDatabase(core, undefined, { collections: layer, live: createLivePage }) as unknown as App
    const shared: Outbox = await profile.openOutbox('outbox', { clock, ended: new Promise(() => {}) })
    const [exclusively, add] = [shared.exclusively, shared.add.bind(shared)]
    let allow = (): void => {}
    const allowed = new Promise<void>(resolve => (allow = resolve))
    shared.exclusively = work => allowed.then(() => exclusively(work))
    if (isUnsigned) shared.add = ({ author: _, ...draft }, ...more) => add(draft, ...more)
    if (losesAnswers) shared.remove = () => Promise.reject(new Error('the page has ended'))
    const outbox = key === undefined ? shared : new EncryptedOutbox(shared, fixedKey(key))
    await openDrafts(db, { core, outbox, mutators, random, elsewhere: client && draftsOf(client, note) })
    return {
      db,
      allow,
      /** Returns the codes of the drafts that were listed. */
      async send() {
        const drafts = await db.drafts.ready
        allow()
        return Promise.all(drafts.map(codeOfDraft))
      },
      quit: () => db.close().then(() => profile.stop('kept')),
    }
  }

  /** Makes these calls offline, and returns the page after its update. */
  async function carry(old: Release, next: Release, calls: readonly (readonly [string, Row?])[], as?: Opening) {
    const page = await open(old, as)
    for (const [name, argument] of calls) await page.db.mutate[name]!(argument).kept
    await page.quit()
    return open(next)
  }
  return { cluster, start, open, carry, sleep: () => pause(clock, 5000) }
}

const first = release(declaring('title price seen'))
const steps = [renameField('title', 'name'), convertField('price', (euros: number) => euros * 100), dropField('seen')]
const second = (...kept: string[]) =>
  release(declaring('name price'), { migrations: { 2: [...steps, keepMutators(...kept)] } })

describe.each(['peer', 'guest'] as const)('on a %s', kind => {
  type Scene = Awaited<ReturnType<typeof scene>>
  const story = (title: string, served: Release, run: (given: Scene, room: App) => Promise<void>) =>
    it(title, async () => {
      const made = await scene(kind)
      const room = await made.start(served)
      await made.cluster.run(() => run(made, room), 600_000)
    })

  story('D38 only a kept mutator runs, and a refusal holds up no other', second('count'), async ({ carry }, room) => {
    const { db, send } = await carry(first, second('count'), [['save', { price: 3 }], ['count']])
    expect(await send()).toEqual(['VALIDATION', 'ok'])
    const [refused] = db.drafts.current!
    expect(refused).toMatchObject({ state: 'refused', code: 'VALIDATION', args: { price: 3 } })
    expect(refused!.reason).toContain('"save" was made before version 2 of "rows", whose keepMutators')
    expect([await room.collections.rows.count(), await room.get('count')]).toEqual([0, 1])
    expect(await codeOfDraft(db.mutate['save']!({ price: 300 }))).toBe('ok')
  })

  story('D38 a preview does not run it either', second(), async ({ carry, sleep }) => {
    const { db } = await carry(first, second(), [['save', { price: 3 }]])
    const list = db.collections.rows.live()
    list.subscribe(() => {})
    await sleep()
    expect(list.current).toEqual([])
    expect(db.drafts.current![0]!.wouldBeRefused?.code).toBe('VALIDATION')
  })

  const without = { ...second('count', 'gone'), mutators: { count } }
  story('D38 a mutator that the new code lacks is refused, too', without, async ({ carry }) => {
    const { send } = await carry(first, without, [['save', { price: 3 }], ['count']])
    expect(await send()).toEqual(['VALIDATION', 'ok'])
  })

  const third = release(declaring('label price'), {
    migrations: {
      2: [...steps, keepMutators('count')],
      3: [renameField('name', 'label'), keepMutators('count', 'save')],
      4: [dropField('other')],
    },
  })
  story('D38 each version that it crosses has to keep it', third, async ({ carry }) => {
    const calls = [['save', {}], ['edit', {}], ['count']] as const
    const skipping = await carry(first, third, calls)
    expect(await skipping.send()).toEqual(['VALIDATION', 'VALIDATION', 'ok'])
    for (const draft of skipping.db.drafts.current!) if (draft.state === 'refused') await draft.dismiss()
    await skipping.quit()
    expect(await (await carry(second(), third, calls)).send()).toEqual(['ok', 'VALIDATION', 'ok'])
  })

  const withoutRows: Release = { collections: undefined, mutators: { count } }
  const withOthers = { ...withoutRows, collections: { others: widest.rows } as unknown as Collections }
  for (const [i, old] of [withoutRows, withOthers].entries())
    story(`D38 an author without the collection is exempt (${i})`, second(), async ({ carry }) => {
      expect(await (await carry(old, second(), [['count']])).send()).toEqual(['ok'])
    })

  const opaque = { '~standard': { version: 1, vendor: 'none', validate: (value: unknown) => ({ value }) } }
  const hidden = release(opaque, { migrations: { 2: [...steps, keepMutators()] } })
  story('D38 a schema that shows no fields has a version all the same', hidden, async ({ carry }) => {
    const { db, send } = await carry(release(opaque), hidden, [['count']])
    expect(await send()).toEqual(['VALIDATION'])
    expect(await codeOfDraft(db.mutate['count']!(undefined))).toBe('ok')
  })

  const late = release(declaring('name price'), { migrations: { 2: [], 3: [], 4: [...steps, keepMutators('save')] } })
  story('D38 a draft without an author crosses all steps', late, async ({ carry }) => {
    const calls = [['count'], ['save', { title: 'a' }], ['save', { seen: true }]] as const
    const old = release(declaring('title price seen'), { migrations: { 2: [], 3: [] } })
    expect(await (await carry(old, late, calls, { isUnsigned: true })).send()).toEqual([
      'VALIDATION',
      'VALIDATION',
      'ok',
    ])
  })

  const toTitle = convertDocument(({ heading, ...rest }) => ({ ...rest, title: heading }))
  const both = release(declaring('name price'), {
    migrations: { 2: [toTitle, keepMutators()], 3: [...steps, keepMutators()] },
  })
  story('D11 only a new document crosses convertDocument, and then the other steps', both, async ({ open }, room) => {
    const old = await open(release(declaring('heading price')))
    old.db.draft.rows.insert({ id: 1, heading: 'a', price: 2 })
    old.db.draft.rows.put({ id: 2, heading: 'c', price: 4 })
    old.db.draft.rows.put({ id: 2, heading: 'd', price: 5 })
    await old.db.draft.rows.update(1, { heading: 'b', price: 3 }).kept
    await old.quit()
    expect(await (await open(both)).send()).toEqual(['ok', 'ok', 'VALIDATION', 'VALIDATION'])
    expect(await room.collections.rows.find()).toEqual([
      { id: 1, name: 'a', price: 200 },
      { id: 2, name: 'c', price: 400 },
    ])
  })

  const steady = { ...first, collections: second().collections }
  if (kind === 'peer') {
    story('D38 a draft whose answer was lost is committed', first, async ({ open, sleep }, room) => {
      const old = await open(first, { losesAnswers: true })
      old.db.mutate['count']!(undefined)
      old.allow()
      await sleep()
      await old.quit()
      expect(await (await open({ ...steady, mutators: {} })).send()).not.toContain('VALIDATION')
      expect(await room.get('count')).toBe(1)
    })

    story('D7 a draft under another key still waits', second(), async ({ open, sleep }) => {
      const old = await open(second(), { key: 1 })
      await old.db.mutate['count']!(undefined).kept
      await old.quit()
      const other = await open(second(), { key: 2 })
      other.allow()
      await sleep()
      await other.quit()
      expect(await (await open(second(), { key: 1 })).send()).toEqual(['ok'])
    })
  } else {
    const forgetful = release(declaring('title price'), { migrations: { 2: [] } })
    story('K15 the refusal for a forgotten dropField names that step', forgetful, async ({ open }) => {
      const { db, allow } = await open(first)
      allow()
      const draft = db.draft.rows.insert({ id: 1, seen: true })
      expect(await codeOfDraft(draft)).toBe('VALIDATION')
      expect(draft.reason).toMatch(/seen: .*dropField/)
    })

    story('D38 a host judges the drafts of a page that is not updated', second('count'), async ({ open }) => {
      const { db, allow } = await open(first)
      allow()
      const drafts = [db.mutate['save']!({ price: 3 }), db.mutate['count']!(undefined)]
      expect(await Promise.all(drafts.map(codeOfDraft))).toEqual(['VALIDATION', 'ok'])
    })
  }

  const part = (names: string) => declaring(names).omit({ id: true })
  const nested = (place: string, names: string) =>
    declaring('a b total forgotten').extend({ [place]: part(names).optional(), items: z.array(part(names)).optional() })
  const before = release(nested('place', 'zip fax city').extend({ title: z.unknown().optional() }))
  const migrations = {
    2: [
      renameField('title', 'name'),
      renameField('place.zip', 'code'),
      renameField('place', 'address'),
      dropField('address.fax'),
      renameField('items.*.zip', 'code'),
      dropField('items.*.fax'),
      deriveFields(['a', 'b'], ['total'], ({ a = 0, b = 0 }) => ({ total: a + b })),
      dropField('a'),
      keepMutators('save', 'edit'),
    ],
  }
  const [vPart, aPart] = [
    v.object({ code: v.optional(v.any()), city: v.optional(v.any()) }),
    type({ 'code?': 'unknown' }),
  ]
  const any = v.optional(v.any())
  const schemas = {
    zod: nested('address', 'code city')
      .omit({ a: true, forgotten: true } as never)
      .extend({ name: z.any().optional() }),
    valibot: v.object({
      ...{ id: v.number(), name: any, b: any, total: any },
      address: v.optional(vPart),
      items: v.optional(v.array(vPart)),
    }),
    arktype: type({
      id: 'number',
      'name?': 'unknown',
      'b?': 'unknown',
      'total?': 'unknown',
      'address?': aPart,
      'items?': aPart.array(),
    }),
  }
  const writes: readonly (readonly [Row, string])[] = [
    [{ name: 'a' }, 'ok'],
    [{ title: 'a' }, 'VALIDATION'],
    [{ title: undefined }, 'VALIDATION'],
    [{ place: { city: 'a' } }, 'VALIDATION'],
    [{ address: { zip: 1 } }, 'VALIDATION'],
    [{ address: { code: 1, fax: 1 } }, 'ok'],
    [{ items: [{ code: 1 }, { zip: 1 }] }, 'VALIDATION'],
    [{ items: [{ fax: 1 }] }, 'ok'],
    [{ a: 1 }, 'VALIDATION'],
    [{ b: 1, stray: 1 }, 'ok'],
  ]
  for (const [vendor, schema] of Object.entries(schemas)) {
    const after = release(schema, { migrations })
    story(`D29 a kept mutator writes no former field, unless it is only dropped (${vendor})`, after, async given => {
      // ArkType keeps a field that no step drops.
      const all = [...writes, [{ forgotten: 1 }, vendor === 'arktype' ? 'ok' : 'VALIDATION'] as const]
      const { send } = await given.carry(before, after, [['save', {}], ...all.map(([one]) => ['edit', one] as const)])
      expect(await send()).toEqual(['ok', ...all.map(([, code]) => code)])
    })
  }
})

describe('a missing keepMutators', () => {
  const layerOf = (migrations: object) => collectionLayer(release(declaring('name price'), { migrations }).collections!)

  it('names the version and the mutators, and says what to write', () => {
    expect(() => layerOf({ 2: [], 3: steps }).assertKeepMutators({ save, count })).toThrow(
      /collections\.rows\.migrations\.3 .* 'save', 'count', keep those whose arguments mean the same/,
    )
  })

  it('is no error without mutators, or for a version that only drops and adds', () => {
    layerOf({ 2: steps }).assertKeepMutators({})
    layerOf({ 2: [], 3: [dropField('seen')] }).assertKeepMutators({ save })
    layerOf({ 2: [...steps, keepMutators()] }).assertKeepMutators({ save })
  })

  it('keeps a host from starting', async () => {
    const cluster = simulate('missing')
    const { collections } = release(declaring('name price'), { migrations: { 2: steps } })
    const [host] = (await cluster.peers(1, { collections: collections! })) as unknown as [SimulatedPeer]
    const rules = { ...strict, version: 1, collections, calls: withAnyArgs({ save }) } as unknown as Rules
    const serve = async () => new GuestWorld(cluster, 'missing').serve(host, rules)
    await expect(cluster.run(serve)).rejects.toThrow('needs the step keepMutators')
  })
})
