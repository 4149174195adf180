/** K10: the calls of one database on one document take effect in their order, with few commits. */
import * as fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import type { Core, CoreWrite } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { sleep } from '../../support/waiting.ts'

const fields = z.object({ id: z.string().toLowerCase(), text: z.string().max(20), mail: z.string().optional() })
/** Short texts take longest, so later calls are validated before earlier ones. */
const slow = fields.refine(async ({ text }) => {
  for (let turns = 60 - 3 * text.length; turns > 0; turns--) await undefined
  return true
})
type Note = z.output<typeof fields>

let core: LocalCore
beforeEach(async () => {
  core = await openLoneCore()
})
afterEach(() => core.close())

/** A caller in another thread: it cannot read the core's memory. */
function remote(schema: typeof fields, before: (request: CoreWrite) => unknown = () => {}) {
  const sent = { writes: 0 }
  const write = async (request: CoreWrite) => {
    sent.writes++
    await before(request)
    return core.write(request)
  }
  const through: Core = Object.create(core, { write: { value: write }, peek: { value: () => undefined } })
  const notes = collection({ schema, key: 'id', indexes: { mail: { on: ['mail'], unique: true } } })
  const db = createDatabase(through, undefined, { collections: collectionLayer({ notes }) })
  return { db, notes: db.collections.notes, sent }
}

const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    written => (written as { document: Note } | undefined)?.document,
    error => error.code,
  )

describe.each([
  ['a schema that answers at once', fields],
  ['an asynchronous schema', slow],
])('with %s', (_, schema) => {
  it('a burst of updates leaves the last text, in at most two commits', async () => {
    const { notes, sent } = remote(schema)
    await notes.insert({ id: 'a', text: '' })
    sent.writes = 0
    const texts = Array.from('the quick brown fox', (_, i) => 'the quick brown fox'.slice(0, i + 1))
    const written = await Promise.all(texts.map(text => notes.update('a', { text })))
    expect(written.map(({ document }) => document.text)).toEqual(texts)
    expect((await notes.get('a'))?.text).toBe(texts.at(-1))
    expect(sent.writes).toBeLessThanOrEqual(2)
  })

  it('mixed calls give the results and errors that they give one by one', async () => {
    const { notes } = remote(schema)
    await notes.insert({ id: 'owner', text: '', mail: 'taken' })
    const call = fc.record({
      verb: fc.constantFrom('insert', 'put', 'update', 'append', 'delete'),
      text: fc.constantFrom('a', 'bbbbbbbb', 'c'.repeat(19), 'd'.repeat(21)),
      mail: fc.constantFrom('taken', 'one', 'two', 'one'),
    })
    await fc.assert(
      fc.property(fc.array(call, { maxLength: 12 }), async calls => {
        const made = calls.map(({ verb, text, mail }) => () => {
          if (verb === 'delete') return notes.delete('a')
          if (verb === 'update') return notes.update('a', { text, mail })
          if (verb === 'append') return notes.update('a', old => ({ ...old, text: old.text + text }))
          // The schema changes this id.
          return notes[verb]({ id: 'A', text, mail })
        })
        const state = () => Promise.all([notes.find(), notes.find({ index: 'mail' })])
        await notes.delete('a')
        const alone: unknown[] = []
        for (const make of made) alone.push(await outcomeOf(make()))
        const expected = await state()
        await notes.delete('a')
        expect(await Promise.all(made.map(make => outcomeOf(make())))).toEqual(alone)
        expect(await state()).toEqual(expected)
      }),
      { numRuns: 60 },
    )
  })
})

it('two handles of one space share the order', async () => {
  const { db } = remote(fields)
  const first = db.space('s').collections.notes
  await first.insert({ id: 'b', text: '' })
  for (let n = 0; db.space('s').collections.notes === first; n++) for (let i = 0; i < 1000 << n; i++) db.space(i)
  const second = db.space('s').collections.notes
  await Promise.all([first.put({ id: 'a', text: '1' }), second.delete('a'), first.insert({ id: 'a', text: '2' })])
  expect(await second.get('a')).toEqual({ id: 'a', text: '2' })
})

it('a call that is aborted or times out while it waits has no effect, and others go on', async () => {
  let gate: Promise<void> | undefined
  const { notes } = remote(fields, () => gate)
  await notes.insert({ id: 'a', text: '' })
  let release = (): void => {}
  gate = new Promise(resolve => {
    release = resolve
  })
  const append = (text: string, options = {}) => notes.update('a', old => ({ ...old, text: old.text + text }), options)
  const stop = new AbortController()
  const calls = [append('1'), append('2', { signal: stop.signal }), append('3', { timeoutMs: 5 }), append('4')]
  stop.abort()
  await expect(calls[1]).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: false })
  await expect(calls[2]).rejects.toMatchObject({ code: 'TIMEOUT', maybeCommitted: false })
  release()
  expect((await calls[3])?.document.text).toBe('14')
})

it('an aborted write that was sent is not overtaken', async () => {
  const stop = new AbortController()
  let delayed: Promise<unknown> | undefined
  const { notes } = remote(fields, ({ ops }) => {
    if (ops.length > 2 || delayed !== undefined) return undefined
    stop.abort()
    delayed = sleep(20)
    return delayed
  })
  await notes.insert({ id: 'b', text: '' })
  const inserted = notes.insert({ id: 'a', text: '' }, { signal: stop.signal })
  await expect(inserted).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: true })
  await notes.delete('a')
  await delayed
  await notes.put({ id: 'b', text: 'later' })
  expect(await notes.get('a')).toBeUndefined()
})

it('a function may wait for an earlier call, and one that never returns blocks nothing for ever', async () => {
  const { notes } = remote(fields)
  void notes.insert({ id: 'a', text: '' })
  const earlier = notes.update('a', { text: '1' })
  const later = notes.update('a', (async (old: Note) => ({
    ...old,
    text: `${(await earlier).document.text}2`,
  })) as never)
  const stuck = notes.update('a', (() => new Promise(() => {})) as never, { timeoutMs: 300 })
  const last = notes.update('a', old => ({ ...old, text: `${old.text}3` }))
  expect((await later).document.text).toBe('12')
  await expect(stuck).rejects.toMatchObject({ code: 'TIMEOUT', maybeCommitted: false })
  expect((await last).document.text).toBe('123')
})

it('a refusal of the write reaches only the call that causes it', async () => {
  const { notes } = remote(fields, ({ ops }) => {
    if (ops.some(op => op.type === 'put' && Buffer.from(op.value).includes('!')))
      throw new HarmonyError('FORBIDDEN', 'no')
  })
  await notes.insert({ id: 'a', text: '' })
  const calls = Array.from('ab!cd', one => notes.update('a', old => ({ ...old, text: old.text + one })))
  const texts = await Promise.all(
    calls.map(call =>
      call.then(
        ({ document }) => document.text,
        ({ code }) => code,
      ),
    ),
  )
  expect(texts).toEqual(['a', 'ab', 'FORBIDDEN', 'abc', 'abcd'])
})

it('calls with idempotency keys keep their order, and each takes effect once', async () => {
  const { notes } = remote(fields)
  await notes.insert({ id: 'a', text: '' })
  const append = (text: string, idempotencyKey?: string) =>
    notes.update('a', old => ({ ...old, text: old.text + text }), idempotencyKey ? { idempotencyKey } : {})
  await Promise.all([append('1'), append('2', 'x'), append('3'), append('2', 'x'), append('4', 'y')])
  expect((await notes.get('a'))?.text).toBe('1234')
})
