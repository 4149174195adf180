/** Links in the storage of browsers. Two databases of one profile stand for two devices. */
import { startSignalingServer } from '../../../platform/node/signaling/server.ts'
import { expect, test } from '../fixtures.ts'
import { sharedPage } from '../pages.ts'

test('a link and the conflicts of a merge outlast their tab and a move of the store, until the deletion', async ({
  newTab,
  sources,
}) => {
  const server = await startSignalingServer({ port: 0 })
  const via = `${server.url}/signal`
  try {
    const tabs = await Promise.all([newTab(sources), newTab(sources), newTab(sources)])
    const [laptop, holder, client] = [sharedPage(tabs[0]), sharedPage(tabs[1]), sharedPage(tabs[2])]
    await laptop.start({ name: 'laptop', tabs: 'separate', worker: false })
    await laptop.put('title', 'Groceries')
    const link = await laptop.share(via)

    const phone = { name: 'phone', key: 7 }
    await holder.start({ ...phone, storage: 'indexeddb' })
    await client.start({ ...phone, storage: 'indexeddb' })
    await holder.put('title', 'Shopping')
    await holder.put('milk', 2)
    expect(await client.merge(link)).toEqual(['title'])
    expect([await laptop.get('milk'), await holder.share(via)]).toEqual([2, link])

    await holder.close()
    await client.put('tea', 1)
    await client.close()
    await client.start(phone)
    await client.put('rum', 1)
    expect([await laptop.get('tea'), await laptop.get('rum'), await client.merge(link)]).toEqual([1, 1, ['title']])

    expect(await client.tryDelete('phone')).toBe('done')
    await client.start(phone)
    expect((await client.status()).health).toBe('solo')
    await client.close()
    await client.start({ ...phone, cluster: link })
    await expect.poll(async () => (await client.status()).health).toBe('ok')
    expect(await client.get('title')).toBe('Groceries')
  } finally {
    await server.close()
  }
})
