/** Encrypted peers on simulated disks, alone and in a cluster with others. */
import { expect, it } from 'vitest'
import { type PeerOptions, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { EncryptionKey } from '../../../src/api/types.ts'

const word = 'Zwetschgenkuchen'

const keyFrom = (fill: number): Promise<EncryptionKey> =>
  crypto.subtle.importKey('raw', new Uint8Array(32).fill(fill), 'HKDF', false, ['deriveBits'])

it('members with different keys, and without one, give each other logs and snapshots', async () => {
  const cluster = simulate(11)
  let snapshots = 0
  const onEvent: PeerOptions['onEvent'] = ({ type }) => {
    if (type === 'snapshot') snapshots++
  }
  const small = { checkpointBytes: 20_000, onEvent }
  const options: PeerOptions[] = [
    { ...small, encryptionKey: await keyFrom(1) },
    { ...small, encryptionKey: await keyFrom(2) },
    small,
  ]
  const peers = options.map((one, n) => cluster.peer(`p${n}`, one)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  for (const peer of peers) {
    await peer.open()
    await peer.join()
  }
  // Each is away once for longer than the others keep their logs.
  for (const [n, away] of peers.entries()) {
    const writer = peers[(n + 1) % 3]!
    // Each leads once. A leader that has just sent a snapshot would keep more of its log.
    const leader = peers.find(({ db }) => db.cluster.status().role === 'leader')!
    if (leader !== writer) await cluster.run(leader.db.cluster.transferLeadership(writer.db.cluster.status().self))
    await cluster.advance(500)
    away.crash()
    for (let i = 0; i < 150; i++) await cluster.run(writer.db.put([word, n, i], word.repeat(20)))
    await away.open()
    await away.join()
    expect(await cluster.run(away.db.get([word, n, 149]))).toBe(word.repeat(20))
    expect((await cluster.run(away.db.scan({ prefix: [word, n] }).toArray())).length).toBe(150)
  }
  expect(snapshots).toBe(3)
  expect(peers.map(peer => peer.filesWith(word).length > 0)).toEqual([false, false, true])
  for (const peer of peers) await peer.close()
  expect(peers.map(peer => peer.filesWith(word).length > 0)).toEqual([false, false, true])
})

it('tabs of one profile adopt replicas with the same key', async () => {
  const cluster = simulate(5)
  const options: PeerOptions = { profile: 'browser', encryptionKey: await keyFrom(1) }
  const [ada, bob, eve] = (await cluster.peers(3, options)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  await cluster.run(ada.db.put('seat', word))
  ada.crash()
  bob.crash()
  await cluster.advance(15_000)
  await cluster.run(eve.db.put('after', 1))
  expect(eve.db.status().adopted).toHaveLength(2)
  await ada.open()
  await ada.join()
  expect(await cluster.run(ada.db.get('seat'))).toBe(word)
  for (const peer of [ada, bob, eve]) expect(peer.filesWith(word)).toEqual([])
})

it.each([undefined, null])('a key that is %s is refused', async encryptionKey => {
  const peer = simulate(1).peer('p', { encryptionKey } as never)
  await expect(peer.open()).rejects.toMatchObject({ code: 'VALIDATION' })
})

it('a key of another kind is refused', async () => {
  const wrong = await crypto.subtle.importKey('raw', new Uint8Array(32), 'PBKDF2', false, ['deriveBits'])
  const peer = simulate(1).peer('p', { encryptionKey: wrong })
  await expect(peer.open()).rejects.toMatchObject({ code: 'VALIDATION' })
})
