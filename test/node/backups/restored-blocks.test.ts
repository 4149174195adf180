/** SAVE20 through the commands, with a real token. The simulation tests all forms of a restore. */
import { rmSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import type { HostOptions } from '../../../platform/node/hosting/entry.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { runHere, temporaryFolder } from '../cli-kit.ts'
import { post, startHosted } from '../hosts/hosted-kit.ts'

it('a revoked token stays blocked after each restore, and a later one works', async () => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  // A token is its time of issue.
  const authenticate = async (token: string) => ({
    sub: 'ada',
    claims: { iat: Number(token) / 1000 },
    expiresMs: Date.now() + 3_600_000,
  })
  const options: Partial<HostOptions> = { backup: folder.in('saved') }
  await using hosted = await startHosted(
    { ...strict, version: 1, authenticate, calls: withAnyArgs({ look() {} }) },
    options,
  )
  const harmonydb = async (...args: string[]) =>
    expect(await runHere([...args, '--dir', hosted.dir])).toMatchObject({ status: 0 })
  const statusOf = async (room: string, token: number) =>
    (await post(`${hosted.url}/rooms/${room}/calls/look`, {}, { authorization: `Bearer ${token}` })).status
  const stolen = Date.now() - 1000
  await hosted.host.rooms.create('hall')
  expect(await statusOf('hall', stolen)).toBe(200)
  await expect.poll(() => hosted.host.stats().backup?.unsentRooms).toBe(0)
  const at = new Date()
  await expect.poll(Date.now).toBeGreaterThan(at.getTime() + 5)
  await harmonydb('revoke', 'token:ada', '--room', 'hall')
  const restore = (...args: string[]) => harmonydb('rooms', 'restore', 'hall', '--at', at.toISOString(), ...args)

  await restore('--as', 'copy')
  expect(await statusOf('copy', stolen)).toBe(401)
  await restore('--replace')
  expect(await statusOf('hall', stolen)).toBe(401)
  await hosted.host.rooms.delete('hall')
  await restore()
  expect(await statusOf('hall', stolen)).toBe(401)
  Object.assign(options, { restore: { at } })
  await hosted.restart(async () => rmSync(hosted.dir, { recursive: true }))
  expect([await statusOf('hall', stolen), await statusOf('hall', Date.now())]).toEqual([401, 200])
})
