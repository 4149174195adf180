/**
 * Waiting drafts of releases from 0.4 on, which name the ids that earlier drafts have generated.
 * Each reaches the document that its user saw, whichever build sends it and whichever takes it.
 */
// @vitest-environment-options { "isolated": "releases/stored-ids" }
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { type Listener, Site, storedPorts } from '../../released/board-site.ts'
import { lastRelease, putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import { users } from '../../released/make-board.ts'
import type { StoredShop } from '../../released/make-shop.ts'
import {
  committedRows,
  draftsOfShopping,
  goShopping,
  type Kitchen,
  meantRows,
  openScreen,
  refusals,
  type Shop,
  shop,
  shopRules,
} from '../../released/shop.ts'
import { current, load, thisBuild } from '../any-build.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const realNow = Date.now
const kitchens: Kitchen[] = [{}, { eaters: 4 }]

describe.each(releasesWith('shop'))('the drafts of release %s', release => {
  let stored: StoredShop
  let folder: TemporaryFolder
  let site: Site

  beforeAll(() => {
    stored = readFixture(release, 'shop')
  })

  beforeEach(() => {
    folder = temporaryFolder()
    putFiles(folder.path, stored.files)
    site = new Site(folder.path)
    // Each test runs on the day of the recording, whatever expires later.
    const shiftMs = stored.endedMs - realNow()
    Date.now = () => realNow() + shiftMs
  })

  afterEach(async () => {
    await site.close().finally(() => {
      Date.now = realNow
    })
    folder.remove()
  })

  const device = (name: string, listener: Listener) =>
    name === 'phone' ? site.peer<Shop>(current, name, shop) : site.user<Shop>(current, name, listener, shop)

  async function expectSent(db: Shop, name: string, kitchen: Kitchen, shown = stored.screens[name]!): Promise<void> {
    const screen = await openScreen(db, name)
    const meant = meantRows(shown, name, kitchen)
    expect(await refusals(db), name).toEqual([])
    expect(await committedRows(db, name)).toEqual(meant)
    await expect.poll(screen).toEqual(meant)
  }

  test.each(['phone', 'ada', 'encrypted-bob'])('%s shows the same ids offline', async name => {
    const listener = await site.listen(storedPorts.node)
    const db = await device(name, listener)
    expect((await openScreen(db, name))()).toEqual(stored.screens[name])
    expect(db.drafts.current).toHaveLength(draftsOfShopping)
  })

  test.each(kitchens)('a peer sends them to a room with %j', async kitchen => {
    site.signal(await site.listen(storedPorts.node))
    await (await site.peer(current, 'laptop', shop)).put('kitchen', kitchen)
    await expectSent(await site.peer<Shop>(current, 'phone', shop), 'phone', kitchen)
  })

  const mixed = [
    [thisBuild, release],
    [release, thisBuild],
  ]

  describe.each([[thisBuild, thisBuild], ...(release === lastRelease ? mixed : [])])(
    'pages of %s, a host of %s',
    (ofPage, ofHost) => {
      test.each(kitchens)('members and a guest send them to a room with %j', async kitchen => {
        const listener = await site.listen(storedPorts.node)
        const host = await site.host(await load(ofHost), 'host', { rules: shopRules }, listener)
        await host.use('home', db => db.put('kitchen', kitchen))
        for (const name of users)
          await expectSent(await site.user<Shop>(await load(ofPage), name, listener, shop), name, kitchen)
        expect(site.errors).toEqual([])
      })
    },
  )

  test.each(['phone', 'ada', 'guest'])('no id of %s moves on if the mutator leaves a document out', async name => {
    const listener = await site.listen(storedPorts.node)
    const kitchen: Kitchen = { inStock: ['flour'] }
    if (name === 'phone') {
      site.signal(listener)
      await (await site.peer(current, 'laptop', shop)).put('kitchen', kitchen)
    } else {
      const host = await site.host(current, 'host', { rules: shopRules }, listener)
      await host.use('home', db => db.put('kitchen', kitchen))
    }
    const db = await device(name, listener)
    expect(await refusals(db)).toEqual(['draft.items.delete: ABSENT'])
    expect(await committedRows(db, name)).toEqual(meantRows(stored.screens[name]!, name))
  })

  if (release === lastRelease) {
    test.each(['cyd', 'guest'])('D23 a host of the release moves no id of %s', async name => {
      const [listener, released] = [await site.listen(), await load(release)]
      const options = { ...shop, storage: { dir: folder.in('new device') } }
      const first = await site.host(released, 'host', { rules: shopRules }, listener)
      const offline = await site.user<Shop>(current, name, listener, options)
      const screen = await openScreen(offline, name)
      await first.close()
      const shown = await goShopping(offline, name, screen)
      await offline.close()
      const host = await site.host(released, 'host', { rules: shopRules }, listener)
      await host.use('home', db => db.put('kitchen', { inStock: ['eggs'] }))
      const db = await site.user<Shop>(current, name, listener, options)
      // Only the draft for the missing document is refused.
      const { eggs, ...meant } = meantRows(shown, name)
      expect(await refusals(db)).toEqual(['draft.items.update: ABSENT'])
      expect(await committedRows(db, name)).toEqual(meant)
    })

    test.each(['cyd', 'guest'])(
      'after a rollback, the release sends what %s has drafted with this build',
      async name => {
        const [listener, released] = [await site.listen(), await load(release)]
        const options = { ...shop, storage: { dir: folder.in('new device') } }
        const host = await site.host(released, 'host', { rules: shopRules }, listener)
        const db = await site.user<Shop>(current, name, listener, options)
        const screen = await openScreen(db, name)
        await host.close()
        const shown = await goShopping(db, name, screen)
        await db.close()
        await site.host(released, 'host', { rules: shopRules }, listener)
        await expectSent(await site.user<Shop>(released, name, listener, options), name, {}, shown)
      },
    )

    // The welcome that this build stores lacks the feature flags that the release reads offline.
    test('after a rollback, the release makes drafts offline on a copy of this build', async () => {
      const listener = await site.listen()
      const options = { ...shop, storage: { dir: folder.in('new device') } }
      const host = await site.host(current, 'host', { rules: shopRules }, listener)
      const before = await site.user<Shop>(current, 'cyd', listener, options)
      await openScreen(before, 'cyd')
      await before.close()
      await host.close()
      const db = await site.user<Shop>(await load(release), 'cyd', listener, options)
      const shown = await goShopping(db, 'cyd', await openScreen(db, 'cyd'))
      await site.host(current, 'host', { rules: shopRules }, listener)
      await expectSent(db, 'cyd', {}, shown)
    })
  }

  test('stored epochs show a member that its host has lost commits, and its drafts wait', async () => {
    const listener = await site.listen(storedPorts.node)
    const db = await site.user<Shop>(current, 'ada', listener, shop)
    await site.host(current, 'forked', { rules: shopRules }, listener)
    const read = () => db.get('history', { consistency: 'linearizable' }).catch(({ code }) => code)
    await expect.poll(read).toBe('ROOM_CONFLICT')
    expect(await db.get('history', { consistency: 'local' })).toBe('first')
    expect(db.drafts.current).toHaveLength(draftsOfShopping)
  })
})
