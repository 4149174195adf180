/** An app changes its schema by declared steps, as `docs/documents/migrations.md` teaches. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import {
  collection,
  convertField,
  defineRules,
  deriveFields,
  dropField,
  increment,
  keepMutators,
  openDatabase,
  renameField,
  type Transaction,
} from '../../../platform/node/entry.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { authenticate, startHosted } from '../hosts/hosted-kit.ts'

const schema1 = z.object({ id: z.string(), title: z.string(), hours: z.number(), route: z.string(), seats: z.int() })
const schema2 = schema1.omit({ title: true, hours: true }).extend({ name: z.string(), minutes: z.int() })
const schema4 = schema2
  .omit({ route: true })
  .extend({ from: z.string(), to: z.string(), isGuided: z.boolean().default(false) })

const toVersion2 = [
  renameField('title', 'name'),
  renameField('hours', 'minutes'),
  convertField('minutes', (hours: number) => Math.round(hours * 60)),
  keepMutators('book'),
]
const toVersion3 = [
  deriveFields(['route'], ['from', 'to'], ({ route }: { route: string }) => {
    const [from = '', to = ''] = route.split(' - ')
    return { from, to }
  }),
  keepMutators('book', 'setLength'),
]

const first = { tours: collection({ schema: schema1, key: 'id' }) }
const second = { tours: collection({ schema: schema2, key: 'id', migrations: { 2: toVersion2 } }) }
const fourth = {
  tours: collection({
    schema: schema4,
    key: 'id',
    indexes: { byStart: ['from'] },
    migrations: { 2: toVersion2, 3: toVersion3, 4: [dropField('route')] },
  }),
}

const stored = { id: 'a', title: 'Lake', hours: 1.5, route: 'Thun - Spiez', seats: 8 }
const migrated = { id: 'a', name: 'Lake', minutes: 90, from: 'Thun', to: 'Spiez', seats: 8, isGuided: false }

function newDevice() {
  const folder = temporaryFolder()
  onTestFinished(folder.remove)
  return { name: 'tours', storage: { dir: folder.path }, onEvent() {} }
}

test.each([false, true])('a stored document takes each step once (release 2 is skipped: %s)', async isSkipped => {
  const device = newDevice()
  {
    await using db = await openDatabase({ ...device, collections: first })
    await db.collections.tours.insert(stored)
  }
  if (!isSkipped) {
    await using db = await openDatabase({ ...device, collections: second })
    expect(await db.collections.tours.get('a')).toMatchObject({ name: 'Lake', minutes: 90 })
  }
  await using db = await openDatabase({ ...device, collections: fourth })
  expect(await db.collections.tours.find({ where: { from: 'Thun' } })).toEqual([migrated])
})

const book = (tx: Transaction, id: string) =>
  (tx as Transaction<typeof first>).collections.tours.update(id, { seats: increment(-1) })
const setHours = (tx: Transaction<typeof first>, hours: number) => tx.collections.tours.update('a', { hours })
const setMinutes = (tx: Transaction<typeof fourth>, minutes: number) => tx.collections.tours.update('a', { minutes })

const rulesOf = (
  version: number,
  collections: typeof first | typeof fourth,
  setLength: typeof setHours | typeof setMinutes,
) =>
  defineRules({
    version,
    strict: true,
    collections,
    authenticate,
    access: 'member',
    write: { tours: { collection: 'tours', allow: () => true } },
    calls: { book: { args: z.string(), run: book }, setLength: { args: z.number(), run: setLength as never } },
    guests: { limits: { ruleMs: 60_000 } },
  })

test('pending writes follow the steps, and those that cannot are refused', async () => {
  await using hosted = await startHosted(rulesOf(1, first, setHours))
  await hosted.host.rooms.create('tours')
  const device = { ...newDevice(), offline: true, cluster: { host: hosted.url, room: 'tours', token: 'good:ada' } }
  await using old = await openDatabase({ ...device, collections: first, mutators: { book, setLength: setHours } })
  await old.collections.tours.insert(stored)
  async function workOffline(): Promise<void> {
    await old.draft.tours.update('a', { title: 'Lakeside', hours: 2 }).kept
    await old.mutate.book('a').kept
    await old.mutate.setLength(3).kept
    await old.draft.tours.update('a', { hours: increment(1) }).kept
    await old.close()
  }
  await hosted.restart(workOffline, rulesOf(4, fourth, setMinutes))

  await using db = await openDatabase({ ...device, collections: fourth, mutators: { book, setLength: setMinutes } })
  await expect.poll(() => db.drafts.current).toMatchObject([{ args: 3, state: 'refused' }, { state: 'refused' }])
  expect(await db.collections.tours.get('a')).toEqual({ ...migrated, name: 'Lakeside', minutes: 120, seats: 7 })
})
