/** The round trips of a room with a witness. `npm run bench -- sync` measures them on sockets. */
import { describe, expect, test } from 'vitest'
import type { SimulatedPeer } from '../../../platform/simulation/entry.ts'
import { witnessWorld } from './witness-world.ts'

// A wait for a timer shows on the short line, and a needless repetition on the long one.
describe.each([40, 400])('with round trips of %i ms', roundTripMs => {
  async function started(seed: string) {
    const w = await witnessWorld(seed)
    w.cluster.world.network.configure({ delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2 })
    let sinceMs = 0
    const mark = (): void => {
      sinceMs = w.cluster.nowMs
    }
    w.witness.intercept = pipe => {
      mark()
      return pipe
    }
    /** Since the mark, or since the last socket has opened. */
    async function tripsToCommit(...devices: SimulatedPeer[]): Promise<number> {
      await w.run(Promise.all(devices.map(({ db, name }) => db.put(name, 1))))
      return (w.cluster.nowMs - sinceMs) / roundTripMs
    }
    return { ...w, mark, tripsToCommit }
  }

  test('a lone device commits in one, also after a pause', async () => {
    const w = await started('lone')
    for (const pauseMs of [1000, 0, 120_000]) {
      await w.cluster.advance(pauseMs)
      w.mark()
      expect(await w.tripsToCommit(w.laptop)).toBeLessThan(1.3)
    }
  })

  test('its transaction that reads and writes takes one, too', async () => {
    const w = await started('transaction')
    await w.tripsToCommit(w.laptop)
    const beganMs = w.cluster.nowMs
    await w.run(w.laptop.db.transaction(async tx => tx.put('count', Number(await tx.get('laptop')) + 1)))
    expect((w.cluster.nowMs - beganMs) / roundTripMs).toBeLessThan(1.3)
  })

  test.each([
    ['entries', 100],
    ['a snapshot', 60_000],
  ])('a first commit takes at most 8, behind by %s', async (seed, bytes) => {
    const w = await started(seed)
    w.laptop.crash()
    await w.cluster.advance(60_000)
    const phone = await w.join('phone')
    expect(await w.tripsToCommit(phone), 'new').toBeLessThan(8)
    for (let n = 0; n < 8; n++) await w.run(phone.db.put('note', new Uint8Array(bytes)))
    phone.crash()
    await w.cluster.advance(60_000)
    for (const state of ['behind', 'current']) {
      await w.laptop.open()
      expect(await w.tripsToCommit(w.laptop), state).toBeLessThan(8)
      w.laptop.crash()
    }
  })

  test.each(['database', 'tab'])('others commit within 10 after the leader’s %s closes', async what => {
    const w = await started(what)
    const others = [await w.join('phone'), await w.join('tablet')]
    await w.cluster.advance(60_000)
    expect(w.laptop.db.cluster.status().role).toBe('leader')
    w.mark()
    if (what === 'database') await w.laptop.close()
    else {
      // The socket ends at once, and the direct links only fall silent.
      const { network } = w.cluster.world
      network.signaling.setReachable('laptop', false)
      await w.cluster.advance(1)
      w.laptop.crash()
    }
    expect(await w.tripsToCommit(...others)).toBeLessThan(10)
  })
})
