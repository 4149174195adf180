/** Apps whose offline edits cross a migration. With steps for fields, each gets its result. */
import { transformSync } from 'esbuild'
import { describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { Database, Draft, Migrations } from '../../../src/api/types.ts'
import {
  convertField,
  defineRules,
  deriveFields,
  dropField,
  keepMutators,
  patch,
  renameField,
} from '../../../src/index.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { type Row, type Rows, rowsWith } from '../../unit/drafts/migrations.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { authenticate, startHosted } from '../hosts/hosted-kit.ts'

const rowsOf = (fields: z.ZodRawShape, migrations?: Migrations): Rows =>
  rowsWith(z.object({ id: z.string(), text: z.string().default(''), ...fields }), migrations && { migrations })

function newStorage(): { dir: string } {
  const { path, remove } = temporaryFolder()
  onTestFinished(remove)
  return { dir: path }
}

test('a third release repeats no step of the second', async () => {
  const storage = newStorage()
  const errors: unknown[] = []
  const openWith = (collections: Rows) =>
    openDatabase({
      name: 'app',
      storage,
      collections,
      onEvent: event => event.type === 'error' && errors.push(event.error),
    })
  const fields = { name: z.string().default(''), price: z.number() }
  const second = { 2: [renameField('title', 'name'), convertField('price', (euros: number) => euros * 100)] }
  {
    await using db = await openWith(rowsOf({ title: z.string().default(''), price: z.number() }))
    await db.collections.rows.put({ id: 'a', title: 'Lisbon', price: 12.5 } as never)
  }
  {
    await using db = await openWith(rowsOf(fields, second))
    await db.collections.rows.update('a', { text: 'stored in version 2' })
  }
  await using db = await openWith(rowsOf({ ...fields, starred: z.boolean().default(false) }, { ...second, 3: [] }))
  expect(await db.collections.rows.get('a')).toMatchObject({ name: 'Lisbon', price: 1250, starred: false })
  expect(errors).toEqual([])
})

describe.each(['member', 'guest'] as const)('the offline edit of a %s', access => {
  type App = Database<Rows, { save: Row }>
  const mutators = {
    save: async (tx: Pick<App, 'collections'>, change: Row) => void (await tx.collections.rows.update('a', change)),
  }
  const rulesWith = (collections: Rows, version: number) =>
    defineRules({
      ...{ version, collections, authenticate },
      strict: true,
      calls: withAnyArgs(mutators) as never,
      access: () => access,
      members: { write: 'deny' },
      read: () => [{ rows: true }],
      write: { rows: { collection: 'rows', allow: () => true } },
    })

  interface Story {
    readonly releases: readonly [Rows, Rows]
    readonly stored: Row
    edit(db: App): Draft
    /** Another user's update, which the device does not see. */
    readonly meanwhile?: Row
  }

  /** The device opens the second release after its host has migrated the room. */
  async function outcomeOf({ releases: [first, second], stored, edit, meanwhile = {} }: Story) {
    await using hosted = await startHosted(rulesWith(first, 1))
    await hosted.host.rooms.create('app')
    const use = <T>(work: (rows: App['collections']['rows']) => Promise<T>) =>
      hosted.host.use('app', room => work((room as unknown as App).collections.rows))
    const options = { storage: newStorage(), mutators, offline: true, onEvent() {} }
    const openWith = async (collections: Rows) =>
      (await hosted.guest('app', { token: 'good:ada' }, { ...options, collections })) as unknown as App
    await use(rows => rows.put({ id: 'a', ...stored }))
    const old = await openWith(first)
    const shown = old.collections.rows.live()
    shown.subscribe(() => {})
    await shown.ready
    await hosted.restart(async () => {
      await edit(old).kept
      await old.close()
    })
    await use(rows => rows.update('a', meanwhile))
    await hosted.restart(undefined, rulesWith(second, 2))
    await use(rows => rows.update('a', {}))
    const db = await openWith(second)
    await Promise.allSettled((await db.drafts.ready).map(({ committed }) => committed))
    const refused = db.drafts.current!.filter(({ state }) => state === 'refused')
    return { row: await use(rows => rows.get('a')), refused: refused.map(({ code, args }) => ({ code, args })) }
  }

  describe('over a new unit', () => {
    const steps = [convertField('price', (euros: number) => euros * 100), keepMutators()]
    const releases = [rowsOf({ price: z.number() }), rowsOf({ price: z.number() }, { 2: steps })] as const
    const [stored, change] = [{ price: 5 }, { text: 'typed', price: 20 }]

    test('is converted', async () => {
      expect(await outcomeOf({ releases, stored, edit: db => db.draft.rows.update('a', change) })).toEqual({
        row: { id: 'a', text: 'typed', price: 2000 },
        refused: [],
      })
    })

    test('is refused with its argument if a mutator would store euros as cents', async () => {
      expect(await outcomeOf({ releases, stored, edit: db => db.mutate.save(change) })).toEqual({
        row: { id: 'a', text: '', price: 500 },
        refused: [{ code: 'VALIDATION', args: change }],
      })
    })
  })

  test('is refused if a kept mutator writes a field that a helper has turned into a flag', async () => {
    const isDone = (task: { status: string }) => task.status === 'done'
    const derive = deriveFields(['status'], ['done'], task => ({ done: isDone(task) }))
    const second = rowsOf({ done: z.boolean() }, { 2: [derive, dropField('status'), keepMutators('save')] })
    const change = { text: 'typed', status: 'open' }
    const releases = [rowsOf({ status: z.string() }), second] as const
    expect(await outcomeOf({ releases, stored: { status: 'done' }, edit: db => db.mutate.save(change) })).toEqual({
      row: { id: 'a', text: '', done: true },
      refused: [{ code: 'VALIDATION', args: change }],
    })
  })

  describe('of a field that is merged with one that another user has written', () => {
    const flags = { done: z.boolean(), started: z.boolean() }
    const derive = deriveFields(['done', 'started'], ['state'], ({ done, started }) => ({
      state: done ? 'done' : started ? 'doing' : 'todo',
    }))
    const outcomeIn = (second: Rows) =>
      outcomeOf({
        releases: [rowsOf(flags), second],
        stored: { done: true, started: false },
        edit: db => db.draft.rows.update('a', { text: 'typed', done: false }),
        meanwhile: { started: true },
      })

    test('takes that write from the stored inputs', async () => {
      expect(await outcomeIn(rowsOf({ ...flags, state: z.string() }, { 2: [derive, keepMutators()] }))).toEqual({
        row: { id: 'a', text: 'typed', done: false, started: true, state: 'doing' },
        refused: [],
      })
    })

    test('is refused once the inputs are dropped', async () => {
      const steps = [derive, dropField('done'), dropField('started'), keepMutators()]
      const { row, refused } = await outcomeIn(rowsOf({ state: z.string() }, { 2: steps }))
      expect(row).toEqual({ id: 'a', text: '', state: 'done' })
      expect(refused.map(({ code }) => code)).toEqual(['VALIDATION'])
      expect(JSON.stringify(refused)).toContain('"text":"typed"')
    })
  })

  test.each(['es2017', 'es2022'])('keeps its text beside a dropped field, in a build for %s', async target => {
    const source = `steps.push(
      dropField('seen'),
      renameField('name', 'title'),
      convertField('place', ({ city, ...rest }) => ({ ...rest, town: city })),
      keepMutators('save'),
    )`
    const scope = { steps: [], convertField, dropField, keepMutators, renameField }
    new Function(...Object.keys(scope), transformSync(source, { target, minify: true }).code)(...Object.values(scope))
    const outcome = await outcomeOf({
      releases: [
        rowsOf({ name: z.string(), seen: z.boolean(), place: z.object({ city: z.string() }) }),
        rowsOf({ title: z.string(), place: z.object({ town: z.string() }) }, { 2: scope.steps }),
      ],
      stored: { name: 'Note', seen: false, place: { city: 'Faro' } },
      edit: db => db.mutate.save({ text: 'typed', seen: true }),
    })
    expect(outcome).toEqual({ row: { id: 'a', text: 'typed', title: 'Note', place: { town: 'Faro' } }, refused: [] })
  })

  test('ticks an entry whose other field is renamed', async () => {
    const mapOf = (label: string) => ({
      map: z.record(z.string(), z.object({ [label]: z.string(), done: z.boolean() })),
    })
    const outcome = await outcomeOf({
      releases: [
        rowsOf(mapOf('label')),
        rowsOf(mapOf('name'), { 2: [renameField('map.*.label', 'name'), keepMutators()] }),
      ],
      stored: { map: { hat: { label: 'Hat', done: false } } },
      edit: db => db.draft.rows.update('a', { map: patch({ hat: patch({ done: true }) }) }),
      meanwhile: { map: patch({ hat: patch({ label: 'Sun hat' }) }) },
    })
    expect(outcome).toEqual({ row: { id: 'a', text: '', map: { hat: { name: 'Sun hat', done: true } } }, refused: [] })
  })
})
