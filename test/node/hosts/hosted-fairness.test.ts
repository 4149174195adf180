/**
 * FAIR1: while one user or address pushes against a limit, a user of another room has no failure.
 */
import { expect, it } from 'vitest'
import { pushedRooms, pushes, quietCall, rulesFor, send, startPushing } from '../../bench/hosts/pushes.ts'
import { startHosted } from './hosted-kit.ts'

it.each(Object.entries(pushes))(
  'a quiet user calls, connects and writes beside a push for %s',
  async (_, push) => {
    await using hosted = await startHosted(rulesFor(push), { limits: push.host, trustProxy: ['loopback'] })
    for (const room of [quietCall.room, ...pushedRooms]) await hosted.host.rooms.create(room)
    expect(await send(hosted.url, quietCall)).toBe('ok')
    const stop = await startPushing(hosted.url, push)
    try {
      for (let i = 0; i < 8; i++) expect(await send(hosted.url, quietCall)).toBe('ok')
      const db = await hosted.guest(quietCall.room, { token: 'ada' })
      for (let i = 0; i < 4; i++) await db.put('own', i)
      expect(await db.get('own')).toBe(3)
    } finally {
      await stop()
    }
  },
  60_000,
)

it('the open pages of one user leave awake rooms to other users, to new rooms and to the host', async () => {
  await using hosted = await startHosted(rulesFor(pushes.rooms!), { limits: { awakeMax: 5 } })
  for (const room of ['quiet', 'own']) await hosted.host.rooms.create(room)
  for (const room of pushedRooms.slice(0, 5)) await hosted.guest(room, { token: 'bob', create: true })
  expect(await send(hosted.url, { ...quietCall, user: 'bob' })).toContain('(limit awakeMax)')
  await hosted.guest('quiet', { token: 'ada' })
  await hosted.guest('new', { token: 'eve', create: true })
  expect(await hosted.host.use('own', () => hosted.host.stats().awake)).toBe(5)
})

it('the tabs of one user leave connections to the other users of its room', async () => {
  await using hosted = await startHosted(rulesFor(pushes.rooms!), { roomLimits: { links: 3 } })
  for (let i = 0; i < 3; i++) await hosted.guest('quiet', { token: 'bob', create: true })
  expect(await send(hosted.url, { ...quietCall, user: 'bob' })).toContain('(limit links)')
  expect(await send(hosted.url, quietCall)).toBe('ok')
})
