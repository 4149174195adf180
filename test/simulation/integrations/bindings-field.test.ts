/** `useField` over the drafts of a device that loses its connection, in virtual time. */
import { expect, onTestFinished, test } from 'vitest'
import { effectScope, watch } from 'vue'
import { z } from 'zod'
import { type FieldOptions, type SaveText, useField, useLive } from '../../../integrations/bindings/vue.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { collection, increment, patch, type Transaction } from '../../../src/index.ts'

const trips = collection({
  schema: z.object({
    id: z.string(),
    notes: z.string().trim().max(1000, 'too long').default(''),
    title: z.string().default(''),
    edits: z.number().default(0),
    editedAt: z.date().optional(),
    place: z.object({ town: z.string(), land: z.string() }).default({ town: '', land: 'CH' }),
  }),
  key: 'id',
})
const collections = { trips }
const mutators = {
  async note({ collections }: Transaction<{ trips: typeof trips }>, notes: string) {
    await collections.trips.get('bern')
    await collections.trips.update('bern', { notes })
  },
}
const sentence = 'The ferry leaves at nine from gate B, code 4471.'

/** Ada's device is cut off, and Bob's is not. */
async function devices(seed: string) {
  const cluster = simulate(seed)
  const [bob, , ada] = await cluster.peers(3, { collections, mutators, offline: true })
  await cluster.run(bob!.db.collections.trips.insert({ id: 'bern' }))
  await cluster.advance(500)
  cluster.isolate(ada!.name)
  await cluster.advance(10_000)
  const scope = effectScope()
  onTestFinished(() => scope.stop())
  const { db } = ada!
  const trip = scope.run(() => useLive(db.collections.trips.liveOne('bern')))!
  await cluster.advance(100)
  return {
    cluster,
    ada: ada!,
    bob: bob!.db,
    db,
    scope,
    field: (save: SaveText, options?: FieldOptions) =>
      scope.run(() => useField(['bern'], () => trip.value?.notes, save, options))!,
    async type(field: { set(text: string): void }, text: string, onKey = (): unknown => undefined) {
      for (let end = 1; end <= text.length; end++) {
        field.set(text.slice(0, end))
        onKey()
        await cluster.advance(100)
      }
    },
    async reconnect() {
      cluster.heal()
      await cluster.run(Promise.allSettled(ada!.db.drafts.current!.map(({ committed }) => committed)))
      await cluster.advance(1000)
      return cluster.run(bob!.db.collections.trips.get('bern'))
    },
  }
}

test('1,000 offline keys at ten a second leave one draft, which outlasts a crash', async () => {
  const { cluster, ada, db, field, type, reconnect } = await devices('a long text')
  const text = `${sentence} `.repeat(21).slice(0, 999).concat('!')
  const notes = field(notes => db.draft.trips.update('bern', { notes }))
  let most = 0
  await type(notes, text, () => (most = Math.max(most, db.drafts.current!.length)))
  expect(most).toBeLessThanOrEqual(20)
  // The last key's fold waits for the disk, which may take longer than the pause between two keys.
  await cluster.advance(1000)
  expect([db.drafts.current!.length, notes.input.value]).toEqual([1, text])
  ada.crash()
  await ada.open()
  cluster.heal()
  await ada.join()
  expect((await reconnect())?.notes).toBe(text)
})

test('keys that come faster than the disk leave one draft, too', async () => {
  const { cluster, db, field, reconnect } = await devices('a burst')
  const notes = field(town => db.draft.trips.update('bern', { place: patch({ town }), editedAt: new Date(0) }))
  for (let end = 1; end <= sentence.length; end++) notes.set(sentence.slice(0, end))
  await cluster.advance(5000)
  expect(db.drafts.current).toHaveLength(1)
  expect((await reconnect())?.place).toEqual({ town: sentence, land: 'CH' })
})

test.each(['a draft', 'a mutator'])('a sentence in a deleted document leaves one refusal, over %s', async way => {
  const { cluster, db, bob, scope, field, type, reconnect } = await devices(way)
  const notes = field(notes => (way === 'a draft' ? db.draft.trips.update('bern', { notes }) : db.mutate.note(notes)))
  await type(notes, sentence)
  await cluster.run(bob.collections.trips.delete('bern'))
  // Refusals are dismissed after unmounting, too.
  if (way === 'a mutator') scope.stop()
  await reconnect()
  expect(db.drafts.current).toMatchObject([{ state: 'refused', code: 'ABSENT' }])
  expect(JSON.stringify(db.drafts.current![0]!.args)).toContain(sentence)
  if (way === 'a draft') expect([notes.input.value, notes.error]).toMatchObject([sentence, { code: 'ABSENT' }])
})

test('that sentence leaves one refusal after a restart, too', async () => {
  const { cluster, ada, db, bob, field, type, reconnect } = await devices('restart')
  await type(
    field(notes => db.draft.trips.update('bern', { notes })),
    sentence,
  )
  await ada.close()
  await cluster.run(bob.collections.trips.delete('bern'))
  await ada.open()
  cluster.heal()
  await ada.join()
  await reconnect()
  expect(ada.db.drafts.current).toMatchObject([{ code: 'ABSENT', args: { change: { notes: sentence } } }])
})

test('a draft stays unless the next one overwrites all of it', async () => {
  const { db, field, type, reconnect } = await devices('other writes')
  const { update, upsert } = db.draft.trips
  const saves: SaveText[] = [
    notes => update('bern', { notes, edits: increment(1) }),
    notes => update('bern', notes.length === 2 ? { notes, title: 'Bern' } : { notes }),
    notes => update('bern', { notes, place: { town: notes, land: 'CH' } }),
    notes => (notes.length === 2 ? upsert : update)('bern', { notes }),
    notes => db.mutate.note(notes),
  ]
  for (const [i, save] of saves.entries()) {
    await type(field(save), 'abc')
    expect(db.drafts.current).toHaveLength(3 * (i + 1))
  }
  expect(await reconnect()).toMatchObject({ notes: 'abc', title: 'Bern', edits: 3 })
})

test('a draft stays if another one lies between it and the next, which may have read it', async () => {
  const { db, field, type } = await devices('between')
  const notes = field(notes => db.draft.trips.update('bern', { notes }))
  await type(notes, 'abc', () => db.draft.trips.update('bern', { title: notes.input.value }))
  expect(db.drafts.current).toHaveLength(6)
})

test('the draft that creates the document stays', async () => {
  const { cluster, db, bob, field, type, reconnect } = await devices('created')
  db.draft.trips.insert({ id: 'thun' })
  const notes = field(notes => db.draft.trips.update('thun', { notes }))
  await type(notes, 'abc')
  expect(db.drafts.current).toHaveLength(2)
  await reconnect()
  expect((await cluster.run(bob.collections.trips.get('thun')))?.notes).toBe('abc')
})

test('the upserts of a new document leave one draft, which no update withdraws', async () => {
  const { cluster, db, bob, field, type, reconnect } = await devices('upserts')
  const notes = field(notes => db.draft.trips[notes.length < 4 ? 'upsert' : 'update']('thun', { notes }))
  await type(notes, 'abcde')
  expect(db.drafts.current).toMatchObject([{ args: { orInsert: { notes: 'abc' } } }, { state: 'kept' }])
  await cluster.run(bob.collections.trips.upsert('thun', { title: 'Lake' }))
  await reconnect()
  expect(await cluster.run(bob.collections.trips.get('thun'))).toMatchObject({ notes: 'abcde', title: 'Lake' })
})

test('an update keeps its document when the upsert that has shown it is withdrawn', async () => {
  const { cluster, db, bob, scope, field, type, reconnect } = await devices('shown')
  scope.run(() => useLive(db.collections.trips.liveOne('thun')))
  const notes = field(notes => db.draft.trips.upsert('thun', { notes }))
  await type(notes, 'abc')
  notes.set('Done')
  db.draft.trips.update('thun', { title: 'Thun' })
  await cluster.advance(1000)
  expect(db.drafts.current).toHaveLength(2)
  await reconnect()
  expect(await cluster.run(bob.collections.trips.get('thun'))).toMatchObject({ notes: 'Done', title: 'Thun' })
})

test('no draft is withdrawn while the device is connected', async () => {
  const { cluster, db, field, reconnect } = await devices('online')
  cluster.heal()
  while (db.cluster.status().health !== 'ok') await cluster.advance(200)
  const notes = field(notes => db.draft.trips.update('bern', { notes }))
  const all = new Map<string, Promise<unknown>>()
  for (let end = 1; end <= sentence.length; end++) {
    notes.set(sentence.slice(0, end))
    for (const { id, committed } of db.drafts.current!) all.set(id, committed)
    await cluster.advance(1)
  }
  expect(await cluster.run(Promise.all(all.values()))).toHaveLength(sentence.length)
  expect((await reconnect())?.notes).toBe(sentence)
})

test('the input shows the stored text when the app withdraws the newest draft', async () => {
  const { cluster, db, field, type } = await devices('cancel')
  const notes = field(notes => db.draft.trips.update('bern', { notes }))
  await type(notes, 'abc')
  await cluster.run(db.drafts.current![0]!.withdraw())
  await cluster.advance(100)
  expect([notes.input.value, notes.error]).toEqual(['', undefined])
})

test("with merge, offline keys leave one draft, and keep a partner's line", async () => {
  const { cluster, db, bob, field, type, reconnect } = await devices('merged')
  const notes = field(notes => db.draft.trips.update('bern', { notes }), { merge: true })
  await type(notes, sentence)
  expect(db.drafts.current).toHaveLength(1)
  await cluster.run(bob.collections.trips.update('bern', { notes: 'Bring a coat.' }))
  const both = `Bring a coat.\n${sentence}`
  expect([(await reconnect())?.notes, notes.input.value]).toEqual([both, both])
})

test('with merge, a refused text never leaves the input, and the next key carries it', async () => {
  const { cluster, db, bob, field, type, reconnect } = await devices('too long')
  const notes = field(notes => db.draft.trips.update('bern', { notes }), { merge: true })
  await type(notes, 'Bring a coat')
  const shown: string[] = []
  onTestFinished(
    watch(
      () => notes.input.value,
      text => shown.push(text),
      { flush: 'sync' },
    ),
  )
  await cluster.run(bob.collections.trips.update('bern', { notes: 'z'.repeat(999) }))
  await reconnect()
  expect([shown, notes.error]).toMatchObject([[], { issues: [{ message: 'too long' }] }])
  await cluster.run(bob.collections.trips.update('bern', { notes: 'Ferry' }))
  notes.set('Bring a coat.')
  expect([(await reconnect())?.notes, db.drafts.current]).toEqual(['Ferry\nBring a coat.', []])
})

test('with merge, anything but the draft of the edit is an error', async () => {
  const { db, field, type } = await devices('wrong saves')
  const saves: SaveText[] = [
    async notes => db.draft.trips.update('bern', { notes }),
    () => db.draft.trips.update('bern', { title: 'Bern' }),
    () => Promise.reject(new Error('no')),
  ]
  for (const save of saves) {
    const notes = field(save, { merge: true, onLost() {} })
    await type(notes, 'a')
    expect([notes.input.value, notes.error?.message]).toEqual(['a', expect.stringContaining('that draft at once')])
  }
})
