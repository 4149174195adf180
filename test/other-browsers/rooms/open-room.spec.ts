/** `openRoom` in the tabs of one browser, with a real witness. */
import { openRoom, startSignalingServer } from '../../../platform/node/entry.ts'
import { temporaryFolder } from '../../node/cli-kit.ts'
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'

const roomPage = (tab: Tab) => tab.module<typeof import('./room-page.ts')>('../other-browsers/rooms/room-page.ts')

test('a link finds its database through moves, and no tab commits outside the room @everywhere', async ({
  newTab,
  sources,
}) => {
  const folder = temporaryFolder()
  const server = await startSignalingServer({ port: 0, witness: { dir: folder.in('witness') } })
  const plain = await startSignalingServer({ port: 0 })
  try {
    const tabs = [await newTab(sources), await newTab(sources), await newTab(sources)] as const
    const [holder, second, later] = [roomPage(tabs[0]), roomPage(tabs[1]), roomPage(tabs[2])]
    expect([await holder.startOrFail(plain.url), await holder.names()]).toEqual(['VALIDATION', []])

    const name = await holder.start(undefined, server.url)
    let link = await holder.share()
    expect([await second.start(link), await second.sell()]).toEqual([name, 39])
    // A link lists only four former rooms.
    for (let move = 0; move < 5; move++) link = await second.move()

    await second.leave()
    expect([await holder.tryWrite(), await second.tryWrite()]).toEqual(['NOT_MEMBER', 'NOT_MEMBER'])
    await tabs[0].close()
    await expect.poll(() => second.tryWrite()).toBe('NOT_MEMBER')

    expect([await later.start(link), await later.sell(), await second.sell()]).toEqual([name, 38, 37])
    expect(await later.names()).toEqual([name])
    await later.removeWhileOpening(link)
    expect(await later.names()).toEqual([])
  } finally {
    await Promise.all([server.close(), plain.close()])
    folder.remove()
  }
})

test('the link of a move opens the database that the browser has of the former room @everywhere', async ({
  newTab,
  sources,
}) => {
  const folder = temporaryFolder()
  const server = await startSignalingServer({ port: 0, witness: { dir: folder.in('witness') } })
  const ada = await openRoom({ storage: 'memory', via: server.url, witness: true, create: tx => tx.put('seats', 40) })
  try {
    const [holder, second] = [roomPage(await newTab(sources)), roomPage(await newTab(sources))]
    const name = await holder.start(await ada.cluster.share())
    expect(await holder.sell()).toBe(39)
    const link = await ada.cluster.move()
    expect([await second.start(link), await second.sell(), await holder.sell()]).toEqual([name, 38, 37])
    expect([await holder.share(), await holder.names()]).toEqual([link, [name]])
  } finally {
    await ada.close()
    await server.close()
    folder.remove()
  }
})
