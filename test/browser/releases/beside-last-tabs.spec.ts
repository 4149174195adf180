/** A shared tab of the last release beside one of this build, as its holder and as its client. */

import { randomFillSync } from 'node:crypto'
import { expect, test } from '@playwright/test'
import type { Build as NodeBuild } from '../../released/app.ts'
import type { HostBuild } from '../../released/builds.ts'
import { hostBuildOf } from '../../released/builds.ts'
import { linesOfBurst, outcomesOfBurst } from '../../released/bursts.ts'
import { lastRelease } from '../../released/fixture.ts'
import { startProxy } from '../../support/tcp-proxy.ts'
import { built, call, setUp, site, start } from './tabs-kit.ts'

setUp()

const bothOrders = [
  ['released', 'current'],
  ['current', 'released'],
] as const

for (const [first, second] of bothOrders)
  test(`a ${second} tab is the client of a ${first} one, and takes over`, async ({ context }) => {
    const holder = await start(context, first, { name: 'own', storage: 'opfs' })
    const client = await start(context, second, { name: 'own', storage: 'opfs' })
    await call(client, 'run', 'fillBoard')
    await call(client, 'run', 'decideEdits', 'own')
    for (const page of [holder, client]) expect(await call(page, 'run', 'boardDifferences')).toEqual([])
    await call(holder, 'run', 'leaveEdits', 'own')
    await holder.close()
    expect(await call(client, 'run', 'sentDifferences', 'own')).toEqual([])
    expect(await call(client, 'run', 'continueBoard')).toEqual([])
  })

test('WHOLE5 a released client merges through a holder of this build', async ({ context }) => {
  const listener = await site.listen()
  site.signal(listener)
  const line = await site.line(listener, 0)
  const laptop = await site.peer(await built<NodeBuild>('index'), 'laptop')
  await laptop.collections.cards.insert({ id: 'same', title: 'theirs', list: 'own', price: 1 })
  for (let n = 0; n < 6; n++) await laptop.put(['photo', n], randomFillSync(new Uint8Array(200_000)))
  const link = await laptop.cluster.share({ via: `ws://${line.address}/signal` })
  // Without WebRTC, the download stays on the line that the test holds.
  await context.addInitScript(() => {
    RTCPeerConnection.prototype.setRemoteDescription = () => new Promise(() => {})
  })
  const holder = await start(context, 'current', { name: 'own', storage: 'opfs' })
  const client = await start(context, 'released', { name: 'own', storage: 'opfs' })
  const bothShow = (expected: unknown, name: Parameters<typeof call>[1], ...args: unknown[]) =>
    Promise.all([holder, client].map(tab => expect.poll(() => call(tab, name, ...args)).toEqual(expected)))
  const titles = ['theirs', 'mine', 'early', 'late']
  await call(client, 'insert', 'same', 'mine')
  await call(client, 'insert', 'early')
  await bothShow(['mine', 'early'], 'exported', titles)

  line.holdAfter(300_000)
  await call(client, 'join', link, 'merge')
  await expect.poll(line.isHolding).toBe(true)
  await bothShow(expect.stringMatching(/electing|no-quorum/), 'health')
  await call(client, 'insert', 'late')
  for (const tab of [holder, client])
    expect(await call(tab, 'exported', titles, { consistency: 'local' })).toEqual(['mine', 'early'])

  line.release()
  expect(await call(client, 'joined')).toBe('joined')
  await bothShow([], 'draftStates')
  await bothShow(['theirs', 'early', 'late'], 'exported', titles)
  await bothShow('ok', 'health')
})

for (const [first, second] of bothOrders) {
  test(`a ${second} tab sends the built-in draft that a ${first} one has left`, async ({ context }) => {
    const staying = await start(context, second, { name: 'own', storage: 'opfs' })
    const author = await start(context, first, { name: 'own', storage: 'opfs' })
    await call(author, 'card', 'left')
    await author.close()
    await expect.poll(() => call(staying, 'cardCount')).toBe(1)
  })

  test(`a ${second} tab takes over from a ${first} one without its site, and has WebRTC`, async ({ context }) => {
    const holder = await start(context, first, { name: 'own', storage: 'opfs' })
    const client = await start(context, second, { name: 'own', storage: 'opfs' })
    const link = await call(client, 'share', site.signal(await site.listen()))
    // A client loads no script of its own, because it can talk to that of the holder.
    const hasScript = () => performance.getEntriesByType('resource').some(({ name }) => name.includes('inlined-'))
    expect(await client.evaluate(hasScript)).toBe(false)
    await client.route('**/inlined-*', route => route.abort())
    await holder.close()
    const laptop = await site.peer(await built<NodeBuild>('index'), 'laptop')
    await laptop.cluster.join(link as string, { role: 'learner' })
    await expect.poll(() => laptop.cluster.members().map(member => member.link)).toContain('webrtc')
  })

  for (const ofHost of ['released', 'current']) {
    test(`a ${first} and a ${second} tab send bursts from one outbox to a ${ofHost} host`, async ({ context }) => {
      const listener = await site.listen()
      const hosting = await (ofHost === 'current' ? built<HostBuild>('host') : hostBuildOf(lastRelease))
      await (await site.host(hosting, 'host', {}, listener)).rooms.create('home')
      const proxy = await startProxy(Number(new URL(listener.url).port), 20)
      listener.server.once('close', proxy.close)
      const options = { name: 'ada', storage: 'opfs', host: `http://${proxy.address}/db` } as const
      const [holder, client] = [await start(context, first, options), await start(context, second, options)]
      proxy.cutAfter(3)
      expect(await Promise.all([call(holder, 'burst', 'a'), call(client, 'burst', 'b')])).toEqual([
        outcomesOfBurst,
        outcomesOfBurst,
      ])
      expect([await call(holder, 'logOf', 'b'), await call(client, 'logOf', 'a')]).toEqual([linesOfBurst, linesOfBurst])

      // What the holder has sent reaches the host only after that tab has closed.
      proxy.hold()
      call(holder, 'burst', 'c').catch(() => {})
      await call(holder, 'kept', 'c')
      await holder.close()
      proxy.release()
      expect(await call(client, 'burst', 'd')).toEqual(outcomesOfBurst)
      expect(await call(client, 'logOf', 'c')).toEqual([...linesOfBurst, 'last'])
      expect(site.errors).toEqual([])
    })
  }

  test(`a member's ${second} tab shows and sends the drafts of a ${first} one`, async ({ context }) => {
    const listener = await site.listen()
    const hosting = await built<HostBuild>('host')
    const host = await site.host(hosting, 'host', {}, listener)
    await host.rooms.create('home')
    const options = { name: 'ada', storage: 'opfs', host: listener.url } as const
    const holder = await start(context, first, options)
    await call(holder, 'run', 'decideEdits', 'ada')
    await host.close()
    await call(holder, 'run', 'leaveEdits', 'ada')
    const client = await start(context, second, options)
    expect(await call(client, 'run', 'waitingDifferences', 'ada')).toEqual([])
    await holder.close()
    await site.host(hosting, 'host', {}, listener)
    expect(await call(client, 'run', 'sentDifferences', 'ada')).toEqual([])
  })
}
