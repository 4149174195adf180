/** The reason with which the rules refuse something reaches the user, by every way to write. */

import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection, type DatabaseOf, defineRules, type HarmonyError } from '../../../platform/node/entry.ts'
import { errorFromRecord, errorToRecord } from '../../../src/base/errors.ts'
import { strict } from '../../support/open-rules.ts'
import { authenticate, post, startHosted } from '../hosts/hosted-kit.ts'

const reason = 'Closed today (sorry).'
const token = 'good:ada'
const collections = { notes: collection({ schema: z.object({ id: z.string() }), key: 'id' }) }
const rules = defineRules({
  ...strict,
  version: 1,
  collections,
  authenticate,
  create: (_, room) => room !== 'other' || reason,
  access: who => (who.room === 'member' ? 'member' : 'guest'),
  read: () => [[], { notes: true }],
  write: {
    notes: { collection: 'notes', allow: () => reason },
    keys: { prefix: 'key', allow: () => reason },
    echo: { prefix: 'echo', allow: (_, { value }) => value },
    bug: { prefix: 'bug', allow: () => Promise.reject(new Error('secret')) },
  },
  calls: {
    aborts: { args: null, run: tx => tx.abort(reason) },
    throws: { args: null, run: () => Promise.reject(new Error('secret')) },
    bug: { args: null, run: () => Promise.reject(new TypeError('secret')) },
    throwsData: { args: null, run: () => Promise.reject({ id: 1 }) },
  },
})

async function enter(room: string) {
  const hosted = await startHosted(rules)
  onTestFinished(async () => hosted[Symbol.asyncDispose]())
  const db = (await hosted.guest(room, { token, create: true }, { collections })) as unknown as DatabaseOf<typeof rules>
  return { hosted, db }
}

const errorOf = (call: Promise<unknown>): Promise<HarmonyError> =>
  call.then(
    () => expect.unreachable(),
    error => error,
  )

test.each(['guest', 'member'])('a %s gets the reason alone', async access => {
  const { db } = await enter(access)
  const note = { id: 'a' }
  const writes = [
    db.put('key', 1),
    db.add('key', 1),
    db.collections.notes.insert(note),
    db.collections.notes.insertMany([note]),
    db.transaction(tx => tx.collections.notes.put(note)),
  ]
  for (const error of await Promise.all(writes.map(errorOf))) {
    const inOtherTab = errorFromRecord(structuredClone(errorToRecord(error)))
    for (const one of [error, inOtherTab, error.toJSON()]) expect(one).toMatchObject({ code: 'FORBIDDEN', reason })
  }
  expect(await errorOf(db.call.aborts())).toMatchObject({ code: 'REFUSED', reason })
  for (const draft of [db.draft.notes.insert(note), db.mutate.aborts()])
    expect([(await errorOf(draft.committed)).reason, draft.reason]).toEqual([reason, reason])
})

test('so do the creator of a room, and a caller by HTTP', async () => {
  const { hosted } = await enter('guest')
  const created = hosted.guest('other', { token, create: true }).then(db => db.get('key'))
  expect(await errorOf(created)).toMatchObject({ code: 'FORBIDDEN', reason })
  expect(
    await post(`${hosted.url}/rooms/guest/calls/aborts`, undefined, { authorization: `Bearer ${token}` }),
  ).toMatchObject({ status: 422, body: { reason } })
})

test('only a text is a reason, and never that of a bug', async () => {
  const { db } = await enter('guest')
  const verdicts = [false, '', 1, { reason }, [reason]].map(verdict => db.put('echo', verdict))
  const bugs = [db.put('bug', 1), db.call.throws(), db.call.bug(), db.call.throwsData()]
  for (const error of await Promise.all([...verdicts, ...bugs].map(errorOf))) {
    expect(error.reason, error.message).toBeUndefined()
    expect(JSON.stringify(error)).not.toContain('secret')
  }
})

test('a long reason is cut between characters', async () => {
  const { db } = await enter('guest')
  expect((await errorOf(db.put('echo', '🙂'.repeat(9_000)))).reason).toBe(`${'🙂'.repeat(249)}…`)
})

test('the message names the rule, its reason and the key', async () => {
  const { db } = await enter('guest')
  expect((await errorOf(db.put(['key', 1], 1))).message).toBe(`rule "keys": ${reason} (["key", 1])`)
})
