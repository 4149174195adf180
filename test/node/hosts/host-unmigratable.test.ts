/** Users of a host repair a document that cannot be migrated. */

import { expect, test } from 'vitest'
import { z } from 'zod'
import type { Database } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { Change, Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { convertDocument } from '../../../src/index.ts'
import { authenticate, startHosted } from './hosted-kit.ts'

const plain = z.object({ id: z.string(), list: z.string() })
/** A rule that reads `value` runs twice under an asynchronous schema. */
const ofHost = plain.refine(async () => true)
function refusingBad(item: z.infer<typeof plain>) {
  if (item.id.startsWith('bad')) throw new Error('no unit')
  return item
}
const release = (version: number, schema = plain) => ({
  items: collection({
    schema,
    key: 'id',
    indexes: { byList: ['list'] },
    totals: { size: { by: ['list'] } },
    migrations: version === 1 ? {} : { 2: [convertDocument(refusingBad)] },
  }),
})
type App = Database<ReturnType<typeof release>>
const item = (id: string) => ({ id, list: 'home' })

async function start(allow?: (change: Change) => boolean) {
  const rules = (version: number): Rules => ({
    version,
    strict: true,
    collections: release(version, ofHost),
    authenticate,
    access: ({ id }) => (id === 'token:member' ? 'member' : 'guest'),
    members: { write: 'allow' },
    read: () => [{ items: { byList: ['home'] } }],
    write: allow ? { items: { collection: 'items', allow: (_, change) => allow(change) } } : {},
  })
  const hosted = await startHosted(rules(1))
  await hosted.host.rooms.create('a')
  const items = ['good', 'bad1', 'bad2', 'bad3', 'bad4'].map(item)
  await hosted.host.use('a', db => Reflect.get(db.collections, 'items').insertMany(items))
  await hosted.restart(undefined, rules(2))
  const open = (user: string): Promise<unknown> =>
    hosted.guest('a', { token: () => `good:${user}` }, { collections: release(2), offline: true })
  return Object.assign(hosted, { member: (await open('member')) as App, visitor: (await open('guest')) as App })
}

const repairs = ({ draft, collections }: App) => [
  () => draft.items.put(item('bad1')).committed,
  () => draft.items.delete('bad2').committed,
  () => collections.items.put(item('bad3')),
  () => collections.items.delete('bad4'),
]

test.each([
  ['no rule', undefined],
  ['a rule about the new document', ({ value }: Change) => value !== null],
])('a member repairs it under %s, and the total of a guest recovers', async (_, allow) => {
  await using hosted = await start(allow)
  const total = hosted.visitor.collections.items.liveTotal('size', ['home'])
  total.subscribe(() => {})
  await expect(hosted.member.draft.items.update('bad1', {}).committed).rejects.toThrow('cannot be migrated')
  for (const repair of repairs(hosted.visitor)) await expect(repair()).rejects.toThrow(/cannot (be )?migrate/)
  for (const repair of repairs(hosted.member)) await repair()
  await expect.poll(() => total.current).toBe(3)
})

test.each([
  ['reads', ({ before }: Change) => before === undefined],
  ['reads in its second run', ({ value, before }: Change) => value !== before],
  [
    'tries to read',
    (change: Change) => {
      try {
        return change.value !== change.before
      } catch {
        return true
      }
    },
  ],
])('a member is refused if a rule %s the old document', async (_, allow) => {
  await using hosted = await start(allow)
  for (const repair of repairs(hosted.member)) await expect(repair()).rejects.toThrow('cannot migrate')
  expect(await hosted.member.collections.items.count()).toBe(5)
  expect(hosted.reports.join()).not.toContain('has thrown')
})
