/** BASE1, BASE2: a version of the database that was lost means nothing in the restored one. */
import { describe, expect, it } from 'vitest'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, KeySpace } from '../../../src/api/types.ts'
import { codeOf } from '../../support/outcomes.ts'

const history = { bytes: 2 ** 20 }
const zero = '0'.repeat(14)

async function* streamOf(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks
}

async function backupOf(db: KeySpace) {
  const chunks: Uint8Array[] = []
  for await (const chunk of db.export()) chunks.push(chunk)
  return () => streamOf(chunks)
}

/** Returns the versions of the orders. */
async function order(space: KeySpace, count: number): Promise<string[]> {
  const versions: string[] = []
  for (let n = 0; n < count; n++) versions.push((await space.put('order', n)).version)
  return versions
}

async function firstBatch(space: KeySpace, since: string) {
  for await (const batch of space.watch({ prefix: 'order' }, { since })) return batch
  throw new Error('the watch has ended')
}

async function expectForeign(space: KeySpace, versions: readonly string[]): Promise<void> {
  for (const version of versions) {
    expect((await firstBatch(space, version)).resync).toBe(true)
    expect(await codeOf(space.put('order', 'stale', { ifVersion: version }))).toBe('CONFLICT')
    expect(await codeOf(space.at(version))).toMatch(/VALIDATION|SNAPSHOT_TOO_OLD/)
  }
}

const layouts: Record<string, (db: Database) => readonly KeySpace[]> = {
  'one commit': db => [db],
  'a staged import': db => [db, db.space('hall')],
}

describe.each(Object.entries(layouts))('%s', (_, spacesOf) => {
  it.each([false, true])('knows no version of the lost database, with replace %s', async replace => {
    const cluster = simulate('restored')
    const lost = await cluster.peer('lost').open()
    const peer = cluster.peer('new', { history })
    await peer.open()
    const all = (db: Database) => [...spacesOf(db), db.space('later')]
    const versions = await cluster.run(async () => {
      for (const space of spacesOf(lost)) await order(space, 1)
      const file = await backupOf(lost)
      const found = await Promise.all(all(lost).map(space => order(space, 5)))
      await peer.db.import(file(), { replace })
      for (const space of all(peer.db)) await order(space, 12)
      return found
    })
    const expectAllForeign = () =>
      cluster.run(Promise.all(all(peer.db).map((one, n) => expectForeign(one, versions[n]!))))
    await expectAllForeign()
    await cluster.run(peer.db.close())
    await peer.open()
    await expectAllForeign()
  })
})

it('two restores of one backup at the same moment share no version, and a later one has greater ones', async () => {
  const cluster = simulate('twice')
  const open = (name: string) => cluster.peer(name, { history }).open()
  const [lost, one, other, later] = [await open('lost'), await open('one'), await open('other'), await open('later')]
  const file = await cluster.run(order(lost, 1).then(() => backupOf(lost)))
  const restore = (db: Database) => db.import(file()).then(() => order(db, 5))
  const [ofOne, ofOther] = await cluster.run(Promise.all([restore(one), restore(other)]))
  await cluster.run(Promise.all([expectForeign(one, ofOther), expectForeign(other, ofOne)]))
  await cluster.advance(20_000)
  const [first] = await cluster.run(restore(later))
  expect([...ofOne, ...ofOther].every(version => version < first!)).toBe(true)
  expect(Number.isSafeInteger(Number.parseInt(first!, 16))).toBe(true)
})

it('versions from before a replacement in place still hold, on every peer', async () => {
  const cluster = simulate('in place')
  const [, importer, other] = (await cluster.peers(3, { history })) as SimulatedPeer[]
  await cluster.run(async () => {
    const [first, last] = await order(importer!.db, 2)
    await importer!.db.import((await backupOf(importer!.db))(), { replace: true })
    const { version } = (await other!.db.getEntry('order'))!
    await order(other!.db, 1)
    for (const since of [zero, first!, last!, version]) expect((await firstBatch(other!.db, since)).resync).toBe(false)
    expect(await (await other!.db.at(first!)).get('order')).toBe(0)
    await expectForeign(other!.db, ['00000000000100'])
  })
})
