/** What an app learns of a draft that is refused, or would be: as a peer, a guest and a member. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { openDatabase } from '../../../platform/node/entry.ts'
import { collection, type Draft, defineRules, type HarmonyError, type Transaction } from '../../../src/index.ts'
import { encryptionKey } from '../../released/app.ts'
import { type Files, putFiles, readFixture } from '../../released/fixture.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { shownBy } from '../../unit/drafts/device.ts'
import { authenticate, startHosted } from '../hosts/hosted-kit.ts'

const people = collection({
  schema: z.object({ id: z.string(), mail: z.string() }),
  key: 'id',
  indexes: { byMail: { on: ['mail'], unique: true } },
})
const collections = { people }
type Tx = Transaction<typeof collections>
const mutators = {
  sell: (tx: Tx) => void tx.add('stock', -1, { min: 0 }),
  hire: async (tx: Tx, id: string) => void (await tx.collections.people.insert({ id, mail: 'same' })),
  refuse() {
    throw new Error('closed today')
  },
}
const rulesFor = (access: 'guest' | 'member') =>
  defineRules({
    version: 1,
    strict: true,
    collections,
    calls: withAnyArgs(mutators),
    authenticate,
    access: () => access,
    members: { write: 'allow' },
    read: () => [{ people: true }],
    write: { people: { collection: 'people', allow: () => true } },
  })

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-refusals-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  return dir
}

/** The codes of the rejection, of its cause, and of the draft. */
const codesOf = (drafts: readonly Draft[]) =>
  Promise.all(
    drafts.map(async draft => {
      const error = (await draft.committed.catch(thrown => thrown)) as HarmonyError
      return [error.code, (error.cause as Partial<HarmonyError>).code ?? 'REFUSED', draft.code]
    }),
  )

test.each(['peer', 'encrypted peer', 'guest', 'member'] as const)(
  '%s: a refused draft has the code of its error, also after a restart',
  async way => {
    await using hosted = way === 'guest' || way === 'member' ? await startHosted(rulesFor(way)) : undefined
    await hosted?.host.rooms.create('app')
    const app = {
      name: 'till',
      storage: { dir: folder() },
      collections,
      mutators,
      ...(hosted && { cluster: { host: hosted.url, room: 'app', token: 'good:ada' } }),
      ...(way === 'encrypted peer' && { encryptionKey: await encryptionKey() }),
    }
    const expected = ['BOUND', 'UNIQUE', 'REFUSED', 'UNIQUE', 'ABSENT'].map(code => ['REFUSED', code, code])
    {
      await using db = await openDatabase(app)
      await db.mutate.hire('ada').committed
      const { mutate, draft } = db
      const drafts = [
        mutate.sell(),
        mutate.hire('bob'),
        mutate.refuse(),
        draft.people.insert({ id: 'eve', mail: 'same' }),
        draft.people.update('nobody', { mail: 'other' }),
      ]
      expect(await codesOf(drafts)).toEqual(expected)
      if (hosted)
        await expect(db.call['hire']!('bob')).rejects.toMatchObject({ code: 'REFUSED', cause: { code: 'UNIQUE' } })
    }
    await using db = await openDatabase(app)
    expect(await codesOf(db.drafts.current!)).toEqual(expected)
  },
)

// A later build has refused to hire "bob", and then 0.2 has refused to hire "eve".
test('in one outbox, a refusal of 0.2 has the code REFUSED, and another keeps its code', async () => {
  const dir = folder()
  putFiles(dir, readFixture<Files>('0.2', 'refusals'))
  await using db = await openDatabase({ name: 'till', storage: { dir }, collections, mutators })
  expect(db.drafts.current).toMatchObject([
    { args: 'bob', code: 'UNIQUE' },
    { args: 'eve', code: 'REFUSED' },
  ])
})

test('D14 a member without its host sees in the list alone which drafts would be refused', async () => {
  await using hosted = await startHosted(rulesFor('member'))
  await hosted.host.rooms.create('app')
  const cluster = { host: hosted.url, room: 'app', token: 'good:ada' }
  await using db = await openDatabase({ name: 'till', storage: { dir: folder() }, collections, mutators, cluster })
  await db.put('stock', 1)
  await expect.poll(() => db.peek('stock')?.value).toBe(1)
  let last: Draft | undefined
  await hosted.restart(async () => {
    await expect.poll(() => db.cluster.status().health).toBe('no-quorum')
    const first = db.mutate.sell()
    last = db.mutate.sell()
    const drafts = await shownBy(db.drafts, all => all[1]?.wouldBeRefused !== undefined)
    expect(drafts).toMatchObject([
      { state: 'kept', wouldBeRefused: undefined },
      { state: 'kept', code: undefined, wouldBeRefused: { code: 'BOUND', reason: expect.stringContaining('stock') } },
    ])
    await first.withdraw()
    expect(first.code).toBe('ABORTED')
    await shownBy(db.drafts, all => all.length === 1 && all[0]!.wouldBeRefused === undefined)
  })
  await last!.committed
  expect(await db.get('stock')).toBe(0)
})
