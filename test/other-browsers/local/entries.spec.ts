/** A store goes into a room by a change of the import, and never back (LOCAL2 to LOCAL4). */

import { startAppHost } from '../../conformance/ways/app-host.ts'
import { serveReleasedTab } from '../../released/browser-build.ts'
import { lastRelease } from '../../released/fixture.ts'
import { secret } from '../../support/room-secret.ts'
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'

const pageOf = (tab: Tab) => tab.module<typeof import('./entries-page.ts')>('../other-browsers/local/entries-page.ts')
type Page = ReturnType<typeof pageOf>

const refusal = /^VALIDATION: .*'harmonydb'/

async function goesOn(page: Page): Promise<void> {
  const before = await page.added()
  await expect.poll(() => page.added()).toBeGreaterThan(before + 16)
}

for (const entry of ['main', 'released'] as const) {
  test(`LOCAL4 a store yields to a ${entry} tab, and loses no write @everywhere`, async ({ newTab, serve }) => {
    const site = await serve(serveReleasedTab(lastRelease))
    const [holder, client, tab] = [pageOf(await newTab(site)), pageOf(await newTab(site)), await newTab(site)]
    for (const page of [holder, client]) await page.start('local')
    for (const page of [holder, client]) await page.startAdding()
    await goesOn(client)
    await pageOf(tab).start(entry)
    for (const page of [holder, client]) await goesOn(page)
    await tab.close()
    for (const page of [holder, client]) await goesOn(page)
    const [first, second] = [await holder.stopAdding(), await client.stopAdding()]
    expect([...first.errors, ...second.errors]).toEqual([])
    expect(await client.get('sum')).toBe(first.acknowledged + second.acknowledged)
  })

  test(`LOCAL4 a local tab closes when a ${entry} one joins, and its draft is sent @everywhere`, async ({
    newTab,
    serve,
  }) => {
    const site = await serve(serveReleasedTab(lastRelease))
    const [former, next] = [pageOf(await newTab(site)), pageOf(await newTab(site))]
    await former.start('local')
    await former.tryPut('note', 'milk')
    await former.holdDraft()
    await next.start(entry)
    expect(await next.tryShare()).toBe('done')
    await expect.poll(() => former.eventTypes()).toEqual(expect.arrayContaining(['outdated', 'peerOutdated']))
    expect(await former.tryPut('note', 'tea')).toMatch(/^VERSION_MISMATCH: .*reload/)
    await expect.poll(() => next.draftCount()).toBe(1)
    expect(await next.get('note')).toBe('milk')
    await next.close()
    await expect.poll(() => next.lockCount()).toBe(0)
  })

  test(`LOCAL4 a local tab is refused beside a ${entry} one in a room @everywhere`, async ({ newTab, serve }) => {
    const site = await serve(serveReleasedTab(lastRelease))
    const [inRoom, late] = [pageOf(await newTab(site)), pageOf(await newTab(site))]
    await inRoom.start(entry, { cluster: { room: 'kitchen', secret, bootstrap: true } })
    expect(await late.tryStart('local')).toMatch(refusal)
    expect(await inRoom.tryPut('note', 'milk')).toBe('done')
  })
}

for (const holder of ['is still open', 'has closed'] as const)
  test(`LOCAL4 a local tab that was frozen during a join writes nothing: the other ${holder} @chromium`, async ({
    engine,
    newTab,
    sources,
  }) => {
    test.skip(engine !== 'chromium', 'no other engine can be told to freeze a tab')
    const tab = await newTab(sources)
    const [former, next] = [pageOf(tab), pageOf(await newTab(sources))]
    await former.start('local')
    await former.putWhenResumed('note', 'tea')
    await tab.freeze()
    await next.start('main')
    expect(await next.tryShare()).toBe('done')
    if (holder === 'has closed') await next.close()
    await tab.resume()
    expect(await former.resumedPut()).toMatch(/^VERSION_MISMATCH: /)
    expect(await former.eventTypes()).toContain('outdated')
    await next.start('main')
    expect(await next.get('note')).toBeUndefined()
  })

for (const way of ['room', 'host'])
  test(`LOCAL4 the draft of a local tab is sent by a build that opens with a ${way} @everywhere`, async ({
    newTab,
    sources,
  }) => {
    const host = await startAppHost('member')
    try {
      const cluster =
        way === 'room'
          ? { room: 'notes', secret, bootstrap: true }
          : { guest: host.address, token: await host.invite({ sub: 'ada' }), onConflict: 'merge' as const }
      const [former, next] = [pageOf(await newTab(sources)), pageOf(await newTab(sources))]
      await former.start('local')
      await former.holdDraft()
      await next.start('main', { cluster })
      await expect.poll(() => former.eventTypes()).toContain('outdated')
      await next.close()
      await next.start('main', { cluster })
      await expect.poll(() => next.draftCount()).toBe(1)
      await next.close()
      await expect.poll(() => next.lockCount()).toBe(0)
    } finally {
      await host.close()
    }
  })

test('LOCAL4 each opening reports a left draft that was refused, until it is dismissed @everywhere', async ({
  newTab,
  sources,
}) => {
  const cluster = { room: 'notes', secret, bootstrap: true }
  const [former, next] = [pageOf(await newTab(sources)), pageOf(await newTab(sources))]
  const refusals = async () => (await next.eventTypes()).filter(type => type === 'refused').length
  await former.start('local')
  await former.holdDraft()
  await former.tryPut('closed', true)
  await next.start('main', { cluster })
  await expect.poll(refusals).toBe(1)
  await next.close()
  await expect.poll(() => next.lockCount()).toBe(0)
  await next.start('main', { cluster })
  await expect.poll(refusals).toBe(2)
  expect(await next.hasLeftDrafts()).toBe(true)
  await next.dismissRefused()
  await expect.poll(() => next.hasLeftDrafts()).toBe(false)
  expect(await next.draftCount()).toBeUndefined()
})

test('LOCAL4 a local tab closes when a member of a host makes its copy @everywhere', async ({ newTab, sources }) => {
  const host = await startAppHost('member')
  try {
    const [former, member] = [pageOf(await newTab(sources)), pageOf(await newTab(sources))]
    await former.start('local')
    await member.start('main', { cluster: { guest: host.address, token: await host.invite({ sub: 'ada' }) } })
    await expect.poll(() => former.eventTypes()).toContain('outdated')
    expect(await former.tryStart('local')).toMatch(refusal)
    await member.close()
    expect(await former.tryStart('local')).toMatch(refusal)
  } finally {
    await host.close()
  }
})

for (const worker of [undefined, false, 'own'] as const)
  test(`LOCAL2 a store goes into a room, and not back: worker ${worker ?? 'auto'} @everywhere`, async ({
    newTab,
    sources,
  }) => {
    const page = pageOf(await newTab(sources))
    await page.start('local', { worker })
    await page.draft()
    expect([await page.health(), await page.tryShare()]).toEqual(['solo', expect.stringMatching(refusal)])
    await page.close()
    await page.start('main', { worker })
    expect([await page.draftCount(), await page.tryShare()]).toEqual([1, 'done'])
    await page.close()
    const before = await page.files()
    expect(await page.tryStart('local', { worker })).toMatch(refusal)
    await expect.poll(() => page.lockCount()).toBe(0)
    expect(await page.files()).toEqual(before)
    // A page keeps its data in IndexedDB, and so does WebKitGTK.
    expect(await page.storage()).toBe(Object.keys(before).length > 0 ? 'opfs' : 'indexeddb')
    expect(await page.list()).toEqual(['notes'])
    await page.remove()
    await page.start('local', { worker })
    expect(await page.draftCount()).toBeUndefined()
  })

test('LOCAL3 the options of rooms are refused, and nothing is stored @everywhere', async ({ newTab, sources }) => {
  const page = pageOf(await newTab(sources))
  for (const setup of [
    { tabs: 'separate' },
    { cluster: { room: 'kitchen', secret } },
    { cluster: { guest: '/' } },
  ] as const)
    expect(await page.tryStart('local', setup)).toMatch(refusal)
  expect(await page.list()).toEqual([])
})

test('one page may use both entries @everywhere', async ({ newTab, sources }) => {
  const page = pageOf(await newTab(sources))
  expect(await page.differentNames()).toEqual(['openDatabase'])
  await page.start('local')
  await page.draft()
  await page.start('main')
  expect([await page.draftCount(), await page.tryShare()]).toEqual([1, 'done'])
  await expect.poll(() => page.eventTypes()).toContain('outdated')
})
