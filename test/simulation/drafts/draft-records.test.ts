/** A draft reaches the document that its author meant, or is refused (D22 to D24). */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, DatabaseEvent, Draft, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import type { OutboxChange } from '../../../src/app/drafts/outbox/outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { type Device, type GuestCoreOptions, openGuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf, type Note } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { Profile } from '../../../tools/runs/lifetime/profile.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { GuestWorld } from '../guests/guest-world.ts'

const uuid = z.string().default(() => crypto.randomUUID())
/** Stands for the time zone of the machine that runs the schema. */
let zone = 'Z'
const localTime = z.preprocess(given => (typeof given === 'string' ? new Date(given + zone) : given), z.date())
const item = z.object({
  id: uuid,
  link: uuid,
  name: z.string().default(''),
  count: z.number().default(0),
  parent: z.string().optional(),
  at: localTime.optional(),
  steps: z.array(z.object({ id: uuid, name: z.string().default('') })).default([]),
})
const shortId = z.string().default(() => crypto.randomUUID().slice(-12))
const collections = {
  items: collection({ key: 'id', schema: item }),
  orders: collection({ key: 'id', schema: z.object({ id: shortId }) }),
}
type Tx = Transaction<typeof collections>
type Need = { name?: string; count?: number }
const needsIn = async (tx: Tx) => (await tx.get<Need[]>(['needs']))!
const mutators = {
  async shop(tx: Tx) {
    for (const need of await needsIn(tx)) await tx.collections.items.insert(need)
  },
  async nest(tx: Tx) {
    for (const need of await needsIn(tx))
      await tx.collections.items.insert({ parent: (await tx.collections.items.insert(need)).id })
  },
  plan: async (tx: Tx) => tx.collections.items.put({ id: 'plan', steps: await needsIn(tx) }),
  order: (tx: Tx) => tx.collections.orders.insert({}),
  create: (tx: Tx, id: string) => tx.collections.items.insert({ id }),
  createLower: (tx: Tx, id: string) => tx.collections.items.insert({ id: id.toLowerCase() }),
  async drop(tx: Tx, id: string) {
    if ((await tx.collections.items.get(id))?.count !== 0) throw tx.abort('in use')
    await tx.collections.items.delete(id)
  },
  choose: (tx: Tx, { id }: { id: string }) => tx.put(['chosen'], id),
}
type Args = Record<'shop' | 'nest' | 'plan' | 'order', undefined> &
  Record<'create' | 'createLower' | 'createOnHost' | 'drop', string> & { choose: { id: string } }
type App = Database<typeof collections, Args>
type Kind = 'peer' | 'member' | 'guest'

async function scene(kind: Kind) {
  const cluster = simulate('draft records')
  const [host] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer]
  const world = new GuestWorld(cluster, 'draft records')
  world.latencyMs = 50
  const rules = {
    ...strict,
    version: 1,
    collections,
    calls: withAnyArgs({ ...mutators, createOnHost: mutators.create }),
    guests: { limits: { writesBurst: 100, requestsBurst: 500 } },
    authenticate: async (token: string) => ({ sub: token.split(' ')[0], expiresMs: 1e15 }),
    access: ({ id }: { id: string }) => id !== 'token:eve' && (kind === 'guest' ? 'guest' : 'member'),
    read: () => [['needs'], { items: true, orders: true }],
    write: Object.fromEntries(Object.keys(collections).map(name => [name, { collection: name, allow: () => true }])),
  } as unknown as Rules
  await cluster.run(world.serve(host, rules))
  const process = cluster.world.process('page')
  const profile = new Profile(process)
  const { clock } = process.platform
  const random = seededRandom('page')
  const sleep = (ms = 2000) => pause(clock, ms)
  const deviceWith = (store: SimulatedPeer): Device => ({
    hasReplica: async () => kind === 'member',
    noteReplica: async () => {},
    async open(to) {
      store.crash()
      await store.start()
      return Replica.open(coreOf(store), to)
    },
  })
  const devices = [0, 1].map(tab => deviceWith(cluster.peer(`store${tab}`)))
  let noted: string | null = null
  const note: Note = {
    read: () => noted,
    write(text) {
      noted = text
    },
  }
  const errors: string[] = []
  const onEvent = (event: DatabaseEvent) => void (event.type === 'error' && errors.push(event.error.message))

  /** It gets the outbox lock only after `send`. Tabs that are open together need two numbers. */
  async function open(
    token: GuestCoreOptions['token'] = 'ada',
    hasScreen = true,
    { tab = 0, user }: { tab?: number; user?: string } = {},
  ) {
    const openSocket: GuestCoreOptions['openSocket'] = (_, events) => world.connect('page', events)
    const options = { clock, random, openSocket, device: devices[tab]!, token, user }
    const client = kind === 'peer' ? undefined : await openGuestCore(world.address, new Uint8Array(32), options)
    const core = client ?? Object.assign(coreOf(host), { close: async () => {} })
    const layers = { collections: collectionLayer(collections, () => {}, false), live: createLivePage }
    const db = createDatabase(core, undefined, layers) as unknown as App
    const outbox = await profile.openOutbox('outbox', { clock, ended: new Promise(() => {}) })
    const { exclusively } = outbox
    let release = (): void => {}
    const released = new Promise<void>(resolve => (release = resolve))
    outbox.exclusively = work => released.then(() => exclusively(work))
    await openDrafts(db, { core, outbox, mutators, random, onEvent, elsewhere: client && draftsOf(client, note) })
    const [items, orders] = hasScreen ? [db.collections.items.live(), db.collections.orders.live()] : []
    for (const list of [items, orders]) list?.subscribe(() => {})
    await sleep()
    /** Returns the codes of the drafts that were listed. */
    async function send() {
      const drafts = db.drafts.current!
      release()
      return Promise.all(drafts.map(codeOf))
    }
    return { db, items: items!, orders: orders!, send, outbox }
  }
  const room = host.db as unknown as App
  const need = (needs: readonly Need[]) => room.put(['needs'], needs)
  const line = { cut: () => world.leave(host), mend: () => world.serve(host, rules) }
  return { cluster, open, sleep, room, stored: room.collections.items, need, errors, line }
}

const codeOf = ({ committed }: Draft): Promise<string> =>
  committed.then(
    () => 'ok',
    ({ cause }) => cause.code,
  )

const storiesOf = (kind: Kind) => (title: string, run: (given: Awaited<ReturnType<typeof scene>>) => Promise<void>) =>
  it(title, async () => {
    const made = await scene(kind)
    await made.cluster.run(() => run(made), 600_000)
  })

const [eggs, flour, milk] = [{ name: 'eggs' }, { name: 'flour' }, { name: 'milk' }]
const [one, two, three] = [{ count: 1 }, { count: 2 }, { count: 3 }]
/** The writes of two runs, and the heir of the first write. */
const runs: [string, Need[], Need[], Need | undefined][] = [
  ['an equal write', [flour, milk], [eggs, flour, milk], flour],
  ['an equal write behind a new one', [flour], [eggs, flour], flour],
  ['an equal write without texts', [one], [two, one], one],
  ['the only write with its texts', [flour, milk], [milk, { ...flour, ...two }], { ...flour, ...two }],
  ['the only insert', [flour], [eggs], eggs],
  ['no write that replaces it', [flour, milk], [eggs, milk], undefined],
  ['no write with other numbers', [one, two], [two, three], undefined],
  ['neither of two writes with its texts', [flour], [one, two].map(count => ({ ...flour, ...count })), undefined],
]

const creators = {
  insert: (db: App) => db.draft.items.insert({ id: 'a' }),
  mutator: (db: App) => db.mutate.create('a'),
}

describe.each(['peer', 'member', 'guest'] as const)('a %s', kind => {
  const story = storiesOf(kind)

  for (const [title, first, second, heir] of runs)
    for (const isShown of [false, true])
      story(`D22 an id goes to ${title}, ${isShown ? 'on the screen' : 'when it is sent'}`, async given => {
        const { open, need, sleep, stored, room } = given
        await need(first)
        const { db, items, send } = await open()
        db.mutate.shop(undefined)
        await sleep()
        const { name = '', count = 0 } = first[0]!
        const { id, link } = items.current!.find(row => row.name === name && row.count === count)!
        db.mutate.choose({ id })
        if (heir === undefined) db.draft.items.delete(id)
        await sleep()
        await need(second)
        if (isShown) await sleep()
        expect(await send()).toEqual(heir ? ['ok', 'ok'] : ['ok', 'ABSENT', 'ABSENT'])
        expect(await stored.get(id)).toEqual(heir && expect.objectContaining({ ...heir, link }))
        expect([await stored.count(), await room.get(['chosen'])]).toEqual([second.length, heir && id])
      })

  story('D22 the ids of children follow their parents', async ({ open, need, sleep, stored }) => {
    await need([flour])
    const { db, items, send } = await open()
    db.mutate.nest(undefined)
    await sleep()
    const shown = items.current!
    await need([eggs, flour])
    await send()
    expect(await stored.getMany(shown.map(({ id }) => id))).toEqual([shown[0], shown[1]])
  })

  story('D22 the ids in a list stay with their elements', async ({ open, need, sleep, stored }) => {
    await need([flour, milk])
    const { db, items, send } = await open()
    db.mutate.plan(undefined)
    await sleep()
    const { steps } = items.current![0]!
    for (const { id } of steps) await db.mutate.choose({ id }).kept
    await need([eggs, flour])
    expect(await send()).toEqual(['ok', 'ok', 'ABSENT'])
    expect((await stored.get('plan'))!.steps[1]).toEqual(steps[0])
  })

  story('D22 a draft that is sent at once shows no id of another document', async ({ open, need, stored }) => {
    await need([flour, milk])
    const { db, items, send } = await open()
    await send()
    const shown = new Set<string>()
    items.subscribe(rows => rows?.map(({ id, name }) => shown.add(`${id} ${name}`)))
    await need([eggs, flour, milk])
    await db.mutate.shop(undefined).committed
    expect(shown).toEqual(new Set((await stored.find()).map(({ id, name }) => `${id} ${name}`)))
  })

  story('D23 a short id is stored, or its drafts are refused', async ({ open, sleep, room, errors }) => {
    const first = await open()
    for (const _ of [0, 1]) first.db.mutate.order(undefined)
    await sleep()
    const [early, late] = first.orders.current!
    first.db.draft.orders.delete(early!.id)
    await first.db.close()
    const { db, send } = await open()
    const codes = [...(await send()), await codeOf(db.draft.orders.delete(late!.id))]
    expect([codes, await room.collections.orders.count(), errors]).toEqual(
      kind === 'peer'
        ? [['ok', 'ok', 'ok', 'ok'], 0, []]
        : [['ok', 'ok', 'ABSENT', 'ABSENT'], 2, [expect.stringContaining('as an argument')]],
    )
  })

  for (const [name, create] of Object.entries(creators)) {
    story(`D24 the drafts on a refused ${name} leave another user's document alone`, async given => {
      const { open, sleep, stored } = given
      const first = await open()
      create(first.db)
      first.db.draft.items.update('a', milk)
      first.db.draft.orders.insert({})
      first.db.draft.items.put({ id: 'a' })
      first.db.draft.items.delete('a')
      await first.db.close()
      const { document } = await stored.insert({ id: 'a', ...eggs })
      const { items, send } = await open()
      const frames = new Set<string | undefined>()
      items.subscribe(rows => frames.add(rows?.[0]?.name))
      expect(await send()).toEqual(['EXISTS', 'ABSENT', 'ok', 'ABSENT', 'ABSENT'])
      await sleep()
      expect([await stored.find(), ...frames]).toEqual([[document], 'eggs'])
    })

    story(`D24 what is typed into a refused ${name} on a slow screen stays there`, async given => {
      const { open, sleep, stored } = given
      const { db, items, send } = await open()
      db.live(['slow'], state => state.collections.items.find().then(() => sleep(700))).subscribe(() => {})
      // An app that hears of the refusal means the other user's document.
      const reaction = create(db).committed.catch(() => db.draft.items.update('a', two).committed)
      await sleep(5000)
      await stored.insert({ id: 'a', ...eggs })
      void send()
      for (; items.current![0]?.name === ''; await sleep(40)) db.draft.items.update('a', { parent: 'typed' })
      await reaction
      await sleep(20_000)
      const { parent, count } = (await stored.get('a'))!
      expect([parent, count]).toEqual([undefined, 2])
    })

    story(`D24 a document from find is known after a refused ${name}`, async ({ open, stored }) => {
      await stored.insert({ id: 'a' })
      const { db, send } = await open('ada', false)
      await db.collections.items.find()
      create(db)
      await db.draft.items.update('a', milk).kept
      expect(await send()).toEqual(['EXISTS', 'ok'])
    })

    story(`D24 a document that replaces a refused ${name} on the screen is known`, async ({ open, sleep, stored }) => {
      const { db, items, send } = await open()
      create(db)
      await sleep()
      await db.draft.items.update('a', two).kept
      await stored.insert({ id: 'a', ...eggs })
      await sleep()
      expect([await send(), items.current]).toMatchObject([['EXISTS', 'ABSENT'], [eggs]])
      await sleep()
      const again = [create(db), db.draft.items.update('a', milk)]
      expect(await Promise.all(again.map(codeOf))).toEqual(['EXISTS', 'ok'])
    })

    story(`D24 the drafts on a withdrawn ${name} are refused`, async ({ open, sleep, stored }) => {
      const { db, send } = await open()
      const created = create(db)
      await sleep()
      await db.draft.items.update('a', milk).kept
      await stored.insert({ id: 'a', ...eggs })
      const withdrawn = created.withdraw()
      await sleep()
      expect(await send()).toEqual(['ABORTED', 'ABSENT'])
      await withdrawn
      expect(await stored.get('a')).toMatchObject(eggs)
    })

    story(`D24 a put that undoes a delete is refused with its ${name}`, async ({ open, sleep, stored }) => {
      const { db, send } = await open()
      create(db)
      await sleep()
      db.draft.items.delete('a')
      await sleep()
      await db.draft.items.put({ id: 'a' }).kept
      await stored.insert({ id: 'a', ...eggs })
      expect(await send()).toEqual(['EXISTS', 'ABSENT', 'ABSENT'])
    })

    story(`D24 a put that undoes the delete of a known document goes on without its ${name}`, async given => {
      const { open, stored } = given
      await stored.insert({ id: 'a' })
      const { db, send } = await open('ada', false)
      await db.collections.items.find()
      create(db)
      for (const fields of [eggs, milk]) {
        db.draft.items.delete('a')
        db.draft.items.put({ id: 'a', ...fields })
      }
      await db.draft.items.update('a', two).kept
      expect(await send()).toEqual(['EXISTS', 'ok', 'ok', 'ok', 'ok', 'ok'])
      expect(await stored.get('a')).toMatchObject({ ...milk, ...two })
    })

    story(`D24 a put that undoes a delete in a burst is refused with its ${name}`, async ({ open, sleep, stored }) => {
      const { db, send } = await open('ada', false)
      create(db)
      db.draft.items.delete('a')
      await db.draft.items.put({ id: 'a' }).kept
      await sleep()
      await stored.insert({ id: 'a', ...eggs })
      expect(await send()).toEqual(['EXISTS', 'ABSENT', 'ABSENT'])
    })

    story(`D24 a delete means a withdrawn ${name} that is still shown`, async ({ open, sleep, stored }) => {
      const { db, items, send } = await open()
      db.live(['slow'], state => state.collections.items.find().then(() => sleep(700))).subscribe(() => {})
      const created = create(db)
      await sleep(5000)
      const withdrawn = created.withdraw()
      await sleep(100)
      await Promise.all([send(), withdrawn])
      const deleted = db.draft.items.delete(items.current![0]!.id)
      await stored.insert({ id: 'a', ...eggs })
      expect([await codeOf(deleted), await stored.count()]).toEqual(['ABSENT', 1])
    })

    story(`D24 an update of a known document goes on after a refused ${name}`, async ({ open, stored, sleep }) => {
      await stored.insert({ id: 'a' })
      const { db, items, send } = await open()
      create(db)
      db.draft.items.update('a', milk)
      await sleep()
      expect(items.current).toMatchObject([milk])
      expect(await send()).toEqual(['EXISTS', 'ok'])
    })
  }

  for (const name of kind === 'peer' ? (['create'] as const) : (['create', 'createOnHost'] as const))
    for (const when of ['in one tick', 'without live results', 'after a restart'])
      story(`D24 ${name} is a creator ${when}`, async ({ open, sleep, stored }) => {
        let { db, send } = await open('ada', when === 'in one tick')
        db.mutate.choose({ id: 'a' })
        db.mutate[name]('a')
        db.mutate.choose({ id: 'a' })
        if (when !== 'in one tick') await sleep()
        if (when === 'after a restart') ({ db, send } = await db.close().then(() => open('ada', false)))
        db.draft.items.update('a', milk)
        db.draft.items.delete('a')
        await db.draft.items.put({ id: 'b' }).kept
        const { document } = await stored.insert({ id: 'a', ...eggs })
        expect(await send()).toEqual(['ok', 'EXISTS', 'ok', 'ABSENT', 'ABSENT', 'ok'])
        expect(await stored.get('a')).toEqual(document)
      })

  for (const pauseMs of [0, 2000])
    story(`D24 an update ${pauseMs} ms after its insert spares what a mutator fails to delete`, async given => {
      const { open, sleep, stored } = given
      await stored.insert({ id: 'a', ...eggs })
      const { db, send } = await open()
      db.mutate.drop('a')
      await sleep()
      db.draft.items.insert({ id: 'a' })
      if (pauseMs > 0) await sleep(pauseMs)
      db.draft.items.update('a', milk)
      await sleep()
      await stored.update('a', one)
      expect((await send()).slice(1)).toEqual(['EXISTS', 'ABSENT'])
    })

  story('D24 an update of a new document spares the deleted one with its id', async ({ open, sleep, stored }) => {
    const { document } = await stored.insert({ id: 'a', ...eggs })
    const { db, send } = await open()
    const deleted = db.draft.items.delete('a')
    db.draft.items.insert({ id: 'a', ...milk })
    await db.draft.items.update('a', two).kept
    const withdrawn = deleted.withdraw()
    await sleep()
    expect(await send()).toEqual(['ABORTED', 'EXISTS', 'ABSENT'])
    await withdrawn
    expect(await stored.get('a')).toEqual(document)
  })

  story('D23 a put leaves the screen with its id', async ({ open, need, sleep }) => {
    await need([flour, milk])
    const { db, items, send } = await open()
    db.mutate.shop(undefined)
    await sleep()
    db.draft.items.put({ ...items.current!.find(({ name }) => name === 'flour')!, ...two })
    await sleep()
    await need([milk])
    await sleep()
    const counts = new Set([items.current!.length])
    items.subscribe(rows => counts.add(rows!.length))
    expect([await send(), ...counts]).toEqual([['ok', 'ABSENT'], 1])
  })

  story('D24 a draft does not wait for the answer to its insert', async ({ open }) => {
    const { db, send } = await open()
    for (let i = 0; i < 10; i++) await db.draft.items.update(db.draft.items.insert({}).document.id, milk).kept
    const inFlight: (number | undefined)[] = []
    db.drafts.subscribe(drafts => inFlight.push(drafts?.filter(({ state }) => state === 'sending').length))
    expect(await send()).toEqual(Array(20).fill('ok'))
    expect(inFlight).toContain(20)
  })

  story('D10 an update stores what the schema has made of it at the call', async ({ open, sleep, stored }) => {
    await stored.insert({ id: 'a' })
    const { db, items, send } = await open()
    zone = '-05:00'
    const change = { at: '2026-03-01T09:00', steps: [flour] }
    expect(db.draft.items.update('a', change as never).args).toEqual({ version: 1, id: 'a', change })
    await sleep()
    const shown = items.current!
    zone = 'Z'
    await send()
    expect(await stored.find()).toEqual([{ ...shown[0], at: new Date('2026-03-01T14:00Z') }])
  })
})

describe.each(['peer', 'member', 'guest'] as const)('the tabs of a %s', kind => {
  describe.each(['the author', 'the editor', 'a deaf author', 'a frozen author', 'a later one'])('sent by %s', by => {
    const story = storiesOf(kind)

    /** One tab creates documents, and the other one edits them. */
    async function tabs({ open, sleep }: Awaited<ReturnType<typeof scene>>) {
      const [author, editor] = [await open(), await open('ada', true, { tab: 1 })]
      const { onChange } = author.outbox
      const unheard: OutboxChange[] = []
      if (/deaf|frozen/.test(by)) author.outbox.onChange = change => unheard.push(change)
      /** Returns the codes of the drafts, as the editor hears them. */
      async function send(first?: 'withdrawn') {
        await sleep()
        const codes = Promise.all(editor.db.drafts.current!.map(codeOf))
        if (by === 'a frozen author') for (const change of unheard) onChange(change)
        if (by === 'a later one') await author.db.close()
        const sender = by === 'a later one' ? await open() : by === 'the editor' ? editor : author
        const withdrawn = first && sender.db.drafts.current![0]!.withdraw()
        await sleep()
        await Promise.all([sender.send(), withdrawn])
        return codes
      }
      return { author, editor, send }
    }

    story('D22 D23 an id stays with its document, or its drafts are refused', async given => {
      const { need, sleep, stored, room } = given
      await need([flour, milk])
      const { author, editor, send } = await tabs(given)
      author.db.mutate.shop(undefined)
      await sleep()
      expect(editor.items.current).toEqual(author.items.current)
      const shown = [milk, flour].map(({ name }) => editor.items.current!.find(row => row.name === name)!)
      for (const { id } of shown) {
        editor.db.mutate.choose({ id })
        editor.db.draft.items.update(id, one)
      }
      await need([eggs, milk])
      expect(await send()).toEqual(['ok', 'ok', 'ok', 'ABSENT', 'ABSENT'])
      expect(await stored.find({ where: one })).toEqual([{ ...shown[0], ...one }])
      expect(await room.get(['chosen'])).toBe(shown[0]!.id)
    })

    story('D23 a short id is stored, or its drafts are refused, also later ones', async given => {
      const { author, editor, send } = await tabs(given)
      for (const _ of [0, 1]) author.db.mutate.order(undefined)
      await given.sleep()
      const [early, late] = editor.orders.current!
      editor.db.draft.orders.delete(early!.id)
      const codes = await send()
      await given.sleep()
      editor.db.draft.orders.delete(late!.id)
      const code = kind === 'peer' ? 'ok' : 'ABSENT'
      expect([...codes, (await editor.send()).at(-1)]).toEqual(['ok', 'ok', code, code])
      expect(await given.room.collections.orders.count()).toBe(kind === 'peer' ? 0 : 2)
    })

    for (const [name, create] of Object.entries(creators)) {
      for (const end of [undefined, 'withdrawn'] as const)
        story(`D24 the drafts on a ${end ?? 'refused'} ${name} leave another user's document alone`, async given => {
          const { author, editor, send } = await tabs(given)
          create(author.db)
          await given.sleep()
          editor.db.draft.items.update('a', milk)
          editor.db.draft.orders.insert({})
          await editor.db.draft.items.delete('a').kept
          const { document } = await given.stored.insert({ id: 'a', ...eggs })
          expect(await send(end)).toEqual([end ? 'ABORTED' : 'EXISTS', 'ABSENT', 'ok', 'ABSENT'])
          await given.sleep()
          expect([await given.stored.find(), editor.items.current]).toEqual([[document], [document]])
        })

      story(`D24 an update of a known document goes on after a refused ${name}`, async given => {
        await given.stored.insert({ id: 'a' })
        const { author, editor, send } = await tabs(given)
        await create(author.db).kept
        editor.db.draft.items.update('a', milk)
        expect(await send()).toEqual(['EXISTS', 'ok'])
      })
    }

    story('D24 a put does not bring back a generated id of a withdrawn mutator', async given => {
      await given.need([flour])
      const { author, editor, send } = await tabs(given)
      author.db.mutate.shop(undefined)
      await given.sleep()
      editor.db.draft.items.put({ ...editor.items.current![0]!, ...one })
      expect([await send('withdrawn'), await given.stored.count()]).toEqual([['ABORTED', 'ABSENT'], 0])
    })
  })
})

describe.each(['member', 'guest'] as const)('a %s that reuses an id', kind => {
  const story = storiesOf(kind)
  type Scene = Awaited<ReturnType<typeof scene>>
  type Past = (given: Scene, page: Awaited<ReturnType<Scene['open']>>) => Promise<unknown>

  const withdrawn =
    (create: (db: App) => Draft): Past =>
    async ({ sleep }, { db, send }) => {
      const created = create(db)
      await sleep()
      const withdrawing = created.withdraw()
      await sleep(100)
      await Promise.all([send(), withdrawing])
    }
  const pasts: Record<string, Past> = {
    'a withdrawn insert': withdrawn(creators.insert),
    'a withdrawn mutator': withdrawn(creators.mutator),
    'a withdrawn put': withdrawn(db => db.draft.items.put({ id: 'a' })),
    async 'a document that another user has deleted'({ stored, sleep }, { send }) {
      await Promise.all([stored.insert({ id: 'a' }), send(), sleep()])
      await stored.delete('a')
    },
    async 'a document that a mutator has deleted'(_, { db, send }) {
      await send()
      await creators.insert(db).committed
      await db.mutate.drop('a').committed
    },
  }

  const withoutList: Record<string, Past> = {
    async 'a document that it has deleted directly'(_, { db, send }) {
      await Promise.all([db.collections.items.insert({ id: 'a' }), send()])
      await db.collections.items.delete('a')
    },
    async 'a document that it has found absent'({ stored, sleep }, { db, send }) {
      await Promise.all([db.collections.items.insert({ id: 'a' }), send()])
      await Promise.all([stored.delete('a'), sleep()])
      await db.collections.items.get('a')
    },
    async 'a withdrawn put that a slow function has read'(given, page) {
      page.db.live(['slow'], state => given.sleep(700).then(() => state.collections.items.find())).subscribe(() => {})
      await given.sleep(5000)
      await pasts['a withdrawn put']!(given, page)
    },
  }

  for (const [title, past] of Object.entries({ ...pasts, ...withoutList }))
    for (const pauseMs of [0, 2000])
      story(`D24 of ${title} edits only its own document, after ${pauseMs} ms`, async given => {
        const { open, sleep, line, stored } = given
        const page = await open('ada', title in pasts)
        await past(given, page)
        await sleep()
        line.cut()
        const created = creators.insert(page.db)
        if (pauseMs > 0) await sleep(pauseMs)
        const updated = page.db.draft.items.update('a', milk)
        await updated.kept
        await stored.insert({ id: 'a', ...eggs })
        await line.mend()
        expect(await Promise.all([created, updated].map(codeOf))).toEqual(['EXISTS', 'ABSENT'])
      })

  story('D24 knows a document from find after its live query has ended', async ({ open, sleep, stored }) => {
    const { db, send } = await open('ada', false)
    const stop = db.collections.items.live().subscribe(() => {})
    creators.insert(db)
    await sleep()
    stop()
    await sleep(60_000)
    await stored.insert({ id: 'a' })
    await send()
    await db.collections.items.find()
    const again = [creators.insert(db), db.draft.items.update('a', milk)]
    expect(await Promise.all(again.map(codeOf))).toEqual(['EXISTS', 'ok'])
  })
})

describe('a lost id that only one tab knows', () => {
  const story = storiesOf('member')

  story('D23 has its draft refused by a closing right after the call', async ({ open, sleep }) => {
    const { db, orders, send } = await open()
    db.mutate.order(undefined)
    await sleep()
    const { id } = orders.current![0]!
    await send()
    db.draft.orders.delete(id)
    await db.close()
    expect((await open()).db.drafts.current).toMatchObject([{ state: 'refused', code: 'ABSENT' }])
  })

  story('D23 holds its draft back until the refusal is stored', async ({ open, sleep }) => {
    const { db, orders, outbox, send } = await open()
    db.mutate.order(undefined)
    await sleep()
    const { id } = orders.current![0]!
    await send()
    await (await open('ada', true, { tab: 1 })).send()
    const { refuse } = outbox
    outbox.refuse = () => Promise.reject(new HarmonyError('QUOTA', 'the disk is full'))
    const code = codeOf(db.draft.orders.delete(id))
    await sleep(30_000)
    outbox.refuse = refuse
    expect(await code).toBe('ABSENT')
  })
})

describe('a late token', () => {
  const story = storiesOf('member')

  story('CLI3 is awaited while the host answers', async ({ open, sleep }) => {
    await (await open()).db.close()
    await expect(open(() => sleep(8000).then(() => 'eve'))).rejects.toMatchObject({ code: 'FORBIDDEN' })
  })

  story("CLI3 of another user opens nothing of the first user's offline", async ({ open, sleep, line }) => {
    const first = await open()
    first.db.draft.items.insert({ id: 'unsent' })
    await first.db.close()
    line.cut()
    await expect(open(() => sleep(8000).then(() => 'bob'))).rejects.toMatchObject({ code: 'TIMEOUT' })
  })

  const jwt = `e30.${Buffer.from('{"sub":"bob"}').toString('base64url')}.x`
  for (const [name, token, isSent] of [
    ['the same user', 'ada', true],
    ['the same user in a way that only the host can read', 'ada renewed', true],
    ['no user', '', false],
    ['another member', 'bob', false],
    ['a user without access', 'eve', false],
    ['another user while offline', jwt, false],
  ] as const)
    story(`that names ${name} lets only the owner send the drafts before it`, async ({ open, sleep, line, stored }) => {
      const ids = async () => (await stored.find()).map(({ id }) => id)
      const first = await open()
      first.db.draft.items.insert({ id: 'earlier' })
      await first.db.close()
      line.cut()
      const late = sleep(8000).then(() => token)
      const { db, send } = await open(() => late, true, { user: 'token:ada' })
      await db.draft.items.insert({ id: 'new' }).kept
      send().catch(() => {})
      if (token !== jwt) await line.mend()
      await sleep(30_000)
      expect(await ids()).toEqual(isSent ? ['earlier', 'new'] : [])
      if (!isSent && token !== '') expect(() => db.draft.items.insert({})).toThrow('another user')
      await db.close()
      if (token === jwt) await line.mend()
      await (await open()).send()
      expect(await ids()).toEqual(['earlier', 'new'])
    })
})

storiesOf('guest')('D24 an edit depends on a mutator that computes its id', async ({ open, sleep, stored }) => {
  const { db, items, send } = await open()
  db.mutate.createLower('A')
  db.draft.items.update('a', { name: 'mine' })
  await sleep()
  expect(items.current).toMatchObject([{ id: 'a', name: 'mine' }])
  await stored.insert({ id: 'a', name: 'theirs' })
  expect(await send()).toEqual(['EXISTS', 'ABSENT'])
  expect(await stored.get('a')).toMatchObject({ name: 'theirs' })
})
