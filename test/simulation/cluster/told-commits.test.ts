/** What a peer's clients were told is not forgotten when a full disk replaces the peer. */
import { expect, test } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'
import { seededRandom } from '../../../src/base/random.ts'

test('a read that would see half of an own commit in two spaces waits for the rest', async () => {
  // With some seeds, the disk is full after the commit, and before the second space has it.
  let seed = 1
  while (!(await readWaits(`told ${seed}`))) expect(++seed).toBeLessThan(100)
})

/** In either case, no read returns less than the client was told. */
async function readWaits(seed: string): Promise<boolean> {
  const cluster = simulate(seed)
  const peer = cluster.peer('p')
  const db = await peer.open()
  const room = db.space('room')
  const write = (n: number) =>
    db.transaction(async tx => {
      tx.put('n', n)
      tx.in(room).put('n', n)
    })
  await cluster.run(write(0))
  await cluster.advance(2000)
  let told = 0
  const writing = async () => {
    for (let n = 1; ; n++) {
      await write(n)
      told = n
    }
  }
  const written = writing().catch(() => {})
  await cluster.advance(seededRandom(seed).below(200))
  peer.diskFull = true
  await cluster.run(written, 60_000)
  await cluster.advance(1000)
  const read = { consistency: 'local', timeoutMs: 500 } as const
  expect(await cluster.run(db.get('n', read))).toBe(told)
  const found = await cluster.run(room.get('n', read)).catch((error: { code: string }) => error.code)
  if (found !== 'TIMEOUT') {
    expect(found).toBe(told)
    return false
  }
  peer.diskFull = false
  await cluster.advance(60_000)
  expect(await cluster.run(room.get('n', read))).toBe(told)
  return true
}
