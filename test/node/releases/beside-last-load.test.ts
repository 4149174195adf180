/** Users of the last release and of this build keep working while their hosts change builds. */
import { expect, onTestFinished, test } from 'vitest'
import { Site, untilCaughtUp } from '../../released/board-site.ts'
import { entriesOf } from '../../released/builds.ts'
import { lastRelease } from '../../released/fixture.ts'
import { type Address, finish, hostKinds, nextRounds, startSwapped, workThrough } from '../../released/steady-load.ts'
import { SteadyUser, steadyRules } from '../../released/steady-user.ts'
import { current, load } from '../any-build.ts'
import { bundle, temporaryFolder } from '../cli-kit.ts'

function newSite(): Site {
  const folder = temporaryFolder()
  const site = new Site(folder.path)
  onTestFinished(() => site.close().finally(() => folder.remove()))
  return site
}

/** A guest and a member of each build. They take the addresses in turn. */
async function startUsers(site: Site, addresses: readonly Address[]): Promise<Record<string, SteadyUser>> {
  const users: Record<string, SteadyUser> = {}
  for (const [age, build] of Object.entries({ released: await load(lastRelease), current }))
    for (const role of ['guest', 'member']) {
      const name = `${age}-${role}`
      const address = addresses[Object.keys(users).length % addresses.length]
      const db = await site.user(build, name, { url: '' }, { cluster: { ...address, token: () => name } })
      expect(db.cluster.status().access).toBe(role)
      users[name] = new SteadyUser(db, name)
    }
  return users
}

test.each(hostKinds)('%s is upgraded and rolled back, and no read or write fails', async kind => {
  const site = newSite()
  const released = { ...(await load(lastRelease)), ...entriesOf(lastRelease) }
  const host = await startSwapped(kind, site, released)
  onTestFinished(async () => void (await host.stop()))
  const users = await startUsers(site, [host.address])
  expect(await workThrough(host, [{ ...current, ...(await bundle()) }, released], users)).toEqual([])
  expect(site.errors).toEqual([])
})

test('a cell is upgraded one host at a time, and no read or write fails', async () => {
  const site = newSite()
  const released = await load(lastRelease)
  const options = { rules: steadyRules }
  const { start, listeners } = await site.cell()
  const hosts = await Promise.all([0, 1, 2].map(at => start(released, at, options)))
  await untilCaughtUp(hosts)
  await hosts[0]!.rooms.create('home')
  const users = await startUsers(
    site,
    listeners.map(({ url }) => ({ host: url, room: 'home' })),
  )
  await nextRounds(users)
  for (const at of [0, 1, 2]) {
    await hosts[at]!.close()
    hosts[at] = await start(current, at, options)
    await untilCaughtUp(hosts)
    await nextRounds(users)
  }
  expect(await finish(users)).toEqual([])
  expect(site.errors).toEqual([])
})
