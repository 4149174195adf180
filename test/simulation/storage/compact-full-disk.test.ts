/** `compact` ends with QUOTA when the disk is full, or fills up while it runs. */
import { expect, it } from 'vitest'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { codeOf } from '../../support/outcomes.ts'

async function wasteful(peers: number, role: string) {
  const cluster = simulate('compact')
  const all = await cluster.peers(peers)
  await cluster.advance(3000)
  const peer = all.find(({ db }) => db.cluster.status().role === role)!
  const { db } = peer
  const keys = Array.from({ length: 12 }, (_, at) => at)
  await cluster.run(db.batch(keys.map(key => ({ type: 'put', key, value: new Uint8Array(20_000).fill(key) }))))
  await cluster.run(db.compact())
  await cluster.run(db.batch(keys.slice(0, 8).map(key => ({ type: 'delete', key }))))
  async function compact(): Promise<unknown> {
    let code: unknown = 'no answer'
    void codeOf(db.compact()).then(given => (code = given))
    for (let turns = 0; code === 'no answer' && turns < 100; turns++) await cluster.advance(50)
    return code
  }
  return { cluster, peer, db, disk: cluster.world.process(peer.name).disk, compact }
}

const places = [
  [1, 'leader'],
  [3, 'leader'],
  [3, 'follower'],
] as const

it.each(places)('among %i peers, the %s refuses to compact until there is space', async (peers, role) => {
  const { cluster, db, disk, compact } = await wasteful(peers, role)
  disk.strike(20, 'full')
  expect([await compact(), await compact()]).toEqual(['QUOTA', 'QUOTA'])
  await cluster.advance(2000)
  expect(await compact()).toBe('QUOTA')
  disk.full = false
  await cluster.advance(10_000)
  expect(await compact()).toBe('done')
  expect(await cluster.run(db.get(11))).toHaveLength(20_000)
})

it.each(places)('among %i peers, writes fill the disk while the %s compacts', async (peers, role) => {
  for (const step of [4, 25, 90]) {
    const { cluster, db, disk } = await wasteful(peers, role)
    disk.strike(step, 'full')
    const codes: unknown[] = []
    for (let call = 0; call < 30; call++) {
      db.put(['photo', call], new Uint8Array(30_000)).catch(() => {})
      void codeOf(db.compact()).then(code => codes.push(code))
      await cluster.advance(2)
    }
    await cluster.advance(2000)
    expect(codes.filter(code => code !== 'done' && code !== 'QUOTA')).toEqual([])
    expect([codes.length, codes.at(-1)]).toEqual([30, 'QUOTA'])
  }
})

it('compact works without a quorum', async () => {
  const { cluster, peer, compact } = await wasteful(3, 'follower')
  cluster.isolate(peer.name)
  await cluster.advance(8000)
  expect(await compact()).toBe('done')
})
