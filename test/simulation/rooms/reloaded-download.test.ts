/** A device that is reloaded amid its first download goes on with it in the background. */
import { expect, test } from 'vitest'
import type { ClusterStatus } from '../../../src/api/types.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { type WorldOptions, witnessWorld } from '../witnesses/witness-world.ts'

const bySnapshot = { checkpointBytes: 100_000, historyBytes: 0 }

/** The download takes 20 seconds. */
async function reloaded(options: WorldOptions) {
  const w = await witnessWorld('reloaded download', { witness: false, ...options })
  for (let n = 0; n < 10; n++) await w.run(w.laptop.db.put(['photo', n], randomBytes(seededRandom(n), 200_000)))
  await w.cluster.advance(3000)
  const phone = await w.open('phone')
  w.cluster.shape('phone', { roundTripMs: 20, bytesPerMs: 100 })
  phone.db.cluster.join(w.link).catch(String)
  await w.cluster.advance(3000)
  phone.crash()
  await phone.open()
  const seen: ClusterStatus[] = []
  phone.db.cluster.subscribe(status => seen.push(status))
  return {
    ...w,
    phone,
    seen,
    healths: () => seen.map(({ health }) => health).filter((one, at, all) => one !== all[at - 1]),
  }
}

test.each([
  ['the log', {}],
  ['a snapshot', bySnapshot],
])('it misses no quorum, and shows its progress, while %s arrives', async (_, options) => {
  const w = await reloaded(options)
  await w.until(w.phone, { health: 'ok' }, 120_000)
  await w.cluster.advance(100)
  expect(w.healths()).toEqual(['electing', 'ok'])
  expect(w.seen.filter(({ waitingFor }) => waitingFor !== undefined)).toEqual([])
  expect(w.seen.some(({ transfers }) => transfers?.down !== undefined)).toBe(true)
})

test('its writes still fail with NO_QUORUM, which names the download', async () => {
  const w = await reloaded(bySnapshot)
  await expect(w.run(w.phone.db.put('note', 'tea', { timeoutMs: 60_000 }))).rejects.toMatchObject({
    code: 'NO_QUORUM',
    message: expect.stringContaining('still downloading'),
  })
})

test.each(['crash', 'freeze'] as const)('it misses the quorum after a %s of the only voter', async fault => {
  const w = await reloaded(bySnapshot)
  await w.cluster.advance(12_000)
  w.laptop[fault]()
  await w.until(w.phone, { health: 'no-quorum' })
  if (fault === 'crash') await w.laptop.open()
  else w.laptop.thaw()
  await w.until(w.phone, { health: 'ok' }, 120_000)
  await w.cluster.advance(100)
  expect(w.healths()).toEqual(['electing', 'no-quorum', 'electing', 'ok'])
})
