/** The order in which strict rules get the operations of each kind of write, from each release. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import * as node from '../../../platform/node/entry.ts'
import * as hosting from '../../../platform/node/hosting/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import type { Change } from '../../../src/hosting/sync/rules/rules.ts'
import { Site } from '../../released/board-site.ts'
import { buildOf } from '../../released/builds.ts'
import { lastRelease } from '../../released/fixture.ts'

const schema = z.object({ id: z.number(), n: z.number().default(0), text: z.string().optional() })
const collectionsOf = ({ collection }: typeof node) => ({
  cards: collection({ schema, key: 'id', indexes: { byN: ['n'] } }),
})
type App = Database<ReturnType<typeof collectionsOf>>

const cases = [lastRelease, 'this build'].flatMap(build => ['guest', 'member'].map(access => ({ build, access })))

test.each(cases)('U20 the order of a $access of $build', async ({ build, access }) => {
  const site = new Site(mkdtempSync(join(tmpdir(), 'harmonydb-order-')))
  onTestFinished(async () => {
    await site.close()
    rmSync(site.folder, { recursive: true })
  })
  let order: unknown[] = []
  function allow(_: unknown, { all }: Change): boolean {
    order = all.map(({ key }) => key[0])
    return true
  }
  const rules = {
    version: 1,
    strict: true,
    collections: collectionsOf(node),
    authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    access: () => access,
    read: () => [[], { cards: true }],
    write: { keys: { prefix: [], wholeWrite: true, allow }, cards: { collection: 'cards', wholeWrite: true, allow } },
  }
  const listener = await site.listen()
  await (await site.host(hosting as never, 'host', { rules } as never, listener)).rooms.create('home')
  const page = build === 'this build' ? node : ((await buildOf(build)) as typeof node)
  const db = await site.user<App>(page as never, 'ada', listener, { collections: collectionsOf(page), mutators: {} })
  const { cards } = db.collections
  const orderOf = (write: Promise<unknown>) => write.then(() => order)

  expect(await orderOf(db.batch([...'cab'].map(key => ({ type: 'put', key, value: 1 }))))).toEqual([...'cab'])
  const withAddition = db.batch([
    { type: 'delete', key: 'a' },
    { type: 'add', key: 'z', delta: 1 },
  ])
  expect(await orderOf(withAddition)).toEqual([...'za'])
  expect(await orderOf(cards.insertMany([3, 1, 2].map(id => ({ id, n: -id }))))).toEqual([3, 1, 2])
  const text = 'x'.repeat(60_000)
  expect(await orderOf(cards.putMany([2, 4, 1].map(id => ({ id, n: -id, text }))))).toEqual([2, 4, 1])
  expect(await orderOf(cards.updateMany({ where: { n: { lt: 0 } } }, { text: '' }))).toEqual([1, 2, 3, 4])
  const mixed = db.transaction(async tx => {
    await tx.collections.cards.update(4, { n: 1 })
    tx.put('b', 2)
    await tx.collections.cards.delete(3)
    tx.delete('a')
    await tx.collections.cards.update(4, { n: 2 })
  })
  expect(await orderOf(mixed)).toEqual([4, 'b', 3, 'a'])
  expect(await orderOf(cards.deleteMany({}))).toEqual([1, 2, 4])
})
