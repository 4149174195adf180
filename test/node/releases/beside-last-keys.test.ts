/** ONCE4: this build and the last release recognise each other's idempotency keys. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { room } from '../../released/app.ts'
import { Site } from '../../released/board-site.ts'
import { lastRelease } from '../../released/fixture.ts'
import { hostRules, type Kiosk, kiosk } from '../../released/kiosk.ts'
import { resultOrCode } from '../../support/outcomes.ts'
import { current, load, thisBuild } from '../any-build.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
let site: Site

beforeEach(() => {
  folder = temporaryFolder()
  site = new Site(folder.path)
})

afterEach(async () => {
  await site.close()
  folder.remove()
})

/** Returns the number of the sale. */
const sell = (db: Kiosk, idempotencyKey: string) =>
  db.transaction(
    async tx => {
      const number = ((await tx.get<number>(['sold'])) ?? 0) + 1
      tx.put(['sold'], number)
      return number
    },
    { idempotencyKey },
  )

const serve = (db: Kiosk, idempotencyKey: string) => db.add(['status'], 1, { idempotencyKey })

test.each(['leader', 'learner'])('with the last release as the %s of a room', async role => {
  const signaling = site.signal(await site.listen())
  const peer = (build: typeof current, name: string, isLeader: boolean) => {
    const how = isLeader ? { bootstrap: true } : { role: 'learner' }
    return site.peer<Kiosk>(build, name, { ...kiosk, cluster: { ...room, signaling, ...how } })
  }
  const released = await load(lastRelease)
  const first = await peer(role === 'leader' ? released : current, 'leader', true)
  const second = await peer(role === 'leader' ? current : released, 'learner', false)
  const [old, own] = role === 'leader' ? [first, second] : [second, first]
  const { version } = await serve(old, 'served')
  await sell(old, 'old')
  expect(await sell(own, 'new')).toBe(2)
  await sell(old, 'new')
  expect(await serve(own, 'served')).toMatchObject({ version })
  expect([await resultOrCode(sell(own, 'old')), await sell(own, 'new')]).toEqual(['EXISTS', 2])
  const file = await new Response(own.export()).blob()
  await sell(own, 'undone')
  await own.import(file, { replace: true })
  expect([await resultOrCode(sell(own, 'old')), await sell(own, 'new')]).toEqual(['EXISTS', 2])
  expect([await sell(own, 'undone'), await sell(own, 'undone')]).toEqual([3, 3])
  await sell(old, 'undone')
  expect(await old.getMany([['sold'], ['status']])).toEqual([3, 1])
})

test('a rollback keeps the keys, and needs a backup without them', async () => {
  const released = await load(lastRelease)
  const before = await site.peer<Kiosk>(current, 'till', kiosk)
  await sell(before, 'sale')
  const [whole, withoutKeys] = await Promise.all(
    [true, false].map(idempotencyKeys => new Response(before.export({ idempotencyKeys })).blob()),
  )
  await before.close()
  const back = await site.peer<Kiosk>(released, 'till', kiosk)
  await sell(back, 'sale')
  expect(await back.get(['sold'])).toBe(1)
  await back.close()
  expect(await sell(await site.peer<Kiosk>(current, 'till', kiosk), 'sale')).toBe(1)
  const restored = await site.peer<Kiosk>(released, 'restored', kiosk)
  await expect(restored.import(whole!)).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
  await restored.import(withoutKeys!)
  expect(await restored.get(['sold'])).toBe(1)
})

test.each([thisBuild, lastRelease])('a guest of %s repeats its calls while its host changes its build', async name => {
  const listener = await site.listen()
  const builds = [current, await load(lastRelease), current]
  const results = []
  let guest: Kiosk | undefined
  for (const [round, build] of builds.entries()) {
    const host = await site.host(build, 'host', { rules: hostRules }, listener)
    if (round === 0) await host.rooms.create('home')
    guest ??= await site.user<Kiosk>(await load(name), 'ada', listener, kiosk)
    for (let sale = 0; sale <= round; sale++) {
      results.push(await resultOrCode(sell(guest, `sale ${sale}`)))
      await serve(guest, `served ${sale}`)
    }
    // A call that finds no first one must not use its key up.
    const failing = guest.transaction(() => Promise.reject(new Error('no')), { idempotencyKey: `sale ${round + 1}` })
    await expect(failing).rejects.toThrow(/^no$/)
    expect(await guest.getMany([['sold'], ['status']])).toEqual([round + 1, round + 1])
    await host.close()
  }
  if (name === thisBuild) expect(results).toEqual([1, 'EXISTS', 2, 1, 'EXISTS', 3])
  expect(site.errors).toEqual([])
})

test("a member's merge brings its keys to a host of the last release", async () => {
  const listener = await site.listen()
  const { read: _, ...common } = hostRules
  const rules = { ...common, access: 'member' } as const
  await (await site.host(await load(lastRelease), 'host', { rules }, listener)).rooms.create('home')
  const alone = await site.peer<Kiosk>(current, 'ada', kiosk)
  for (const key of 'abc') await serve(alone, key)
  await alone.close()
  const cluster = { host: listener.url, room: 'home', token: () => 'ada', onConflict: 'merge' }
  const member = await site.user<Kiosk>(current, 'ada', listener, { ...kiosk, cluster })
  for (const key of 'abcd') await serve(member, key)
  expect(await member.get(['status'])).toBe(4)
})
