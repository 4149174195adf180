/**
 * Guest links in an app that Vite has minified (`link-app.js`). The owner, the player and the
 * spectator each have a browser of their own.
 */
import { readFileSync } from 'node:fs'
import { type Database, startSignalingServer } from '../../../platform/node/entry.ts'
import type { Tab } from '../driver/tab.ts'
import { test as base, expect } from '../fixtures.ts'
import { serveApp, stopServers } from '../vite-app.ts'

/** The globals of the page. */
declare const db: Database & {
  readonly mutate: { claim(cell: number): { kept: Promise<void>; committed: Promise<void> } }
  readonly call: { servingTab(): Promise<string> }
}
declare const appear: () => void

/**
 * Returns the page's address. Without a link it creates a room, and without a name it has no rules.
 */
type AddressOf = (link?: string, tab?: string) => string

/** All tests share one build. */
let app: ReturnType<typeof serveApp> | undefined

const test = base.extend<{ readonly addressOf: AddressOf }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright demands a pattern
  addressOf: async ({}, use, info) => {
    const server = await startSignalingServer({ port: 0, witness: { dir: info.outputPath('witness') } })
    app ??= serveApp({ main: readFileSync(`${import.meta.dirname}/link-app.js`, 'utf8'), headers: {} })
    const { url } = await app
    await use((link = '', tab) => `${url}?${new URLSearchParams({ via: server.url, ...(tab && { tab }) })}#${link}`)
    await server.close()
  },
})

test.afterAll(stopServers)

const [online, noOwner, ended] = ['online', 'no owner is online', 'the link has ended']

/** Waits until the paragraphs with these ids have these texts, in each tab. */
async function says(texts: Record<string, unknown>, ...tabs: readonly Tab[]): Promise<void> {
  const read = () => Object.fromEntries(Array.from(document.querySelectorAll('p'), p => [p.id, p.textContent]))
  for (const tab of tabs) await expect.poll(() => tab.run(read)).toMatchObject(texts)
}

async function opened(opening: Promise<Tab>): Promise<Tab> {
  const tab = await opening
  await says({ state: online }, tab)
  return tab
}

const claim = (tab: Tab, cell: number) => tab.run(cell => db.mutate.claim(cell).committed, cell)
const draft = (tab: Tab, cell: number) => tab.run(cell => db.mutate.claim(cell).kept, cell)
const servingTab = (guest: Tab) => guest.run(() => db.call.servingTab())
const hasMoved = { state: ended, error: expect.stringContaining('the room has moved') }

test('guests say what has happened when owners close and freeze, a link is revoked, and the room moves @everywhere', async ({
  addressOf,
  engine,
  launch,
  newTab,
}) => {
  const [ofPlayer, ofSpectator] = [await launch(engine), await launch(engine)]
  const first = await opened(newTab(addressOf('', 'first')))
  const [full, forPlayers, forSpectators] = await first.run(() =>
    Promise.all([db.cluster.share(), db.cluster.guestLink({ as: 'visitor' }), db.cluster.guestLink({ as: 'reader' })]),
  )
  const guests = await Promise.all([
    opened(ofPlayer.tab(addressOf(forPlayers))),
    opened(ofSpectator.tab(addressOf(forSpectators))),
  ])
  const [player, spectator] = guests
  let second = await opened(newTab(addressOf(full, 'second')))

  await test.step('a player moves, and a spectator only watches', async () => {
    await claim(player, 0)
    await says({ board: 'visitor - - -' }, first, second, ...guests)
    await expect(spectator.run(() => db.put('board', []))).rejects.toThrow('FORBIDDEN')
  })

  await test.step('the serving tab closes', async () => {
    expect(await servingTab(player)).toBe('first')
    await first.close()
    await claim(player, 1)
    expect(await servingTab(player)).toBe('second')
    await says({ state: online, board: 'visitor visitor - -' }, second, ...guests)
  })

  await test.step('the other tab freezes, and each guest reloads', async () => {
    // Only Chromium can be told to freeze a tab.
    await (engine === 'chromium' ? second.freeze() : second.close())
    await says({ state: noOwner }, ...guests)
    await draft(player, 2)
    await Promise.all(guests.map(guest => guest.reload()))
    await says({ state: noOwner, board: 'visitor visitor visitor -', drafts: 'kept' }, player)
    await says({ state: noOwner, board: 'visitor visitor - -' }, spectator)
  })

  await test.step('the owner is back', async () => {
    if (engine === 'chromium') await second.resume()
    else second = await newTab(addressOf(full, 'second'))
    await says({ state: online, board: 'visitor visitor visitor -', drafts: '' }, second, ...guests)
  })

  await test.step('the spectators’ link is revoked', async () => {
    await second.run(link => db.cluster.revoke(link), forSpectators)
    await claim(player, 3)
    const error = expect.stringMatching(/^UNAUTHORIZED: .* revoked/)
    const isRevoked = { state: ended, error, board: 'visitor visitor visitor -' }
    await says(isRevoked, spectator)
    await spectator.reload()
    await says(isRevoked, spectator)
    await says({ state: online }, player)
  })

  await test.step('the serving tab moves the room', async () => {
    const again = await opened(ofPlayer.tab(addressOf(forPlayers)))
    await second.run(() => db.cluster.move())
    await says(hasMoved, player, again)
    await player.reload()
    await says({ ...hasMoved, board: 'visitor visitor visitor visitor' }, player)

    const links = await second.run(() => db.cluster.guestLinks())
    expect(links.map(({ id }) => id)).toEqual(['invite:visitor'])
    const anew = await opened(ofPlayer.tab(addressOf(links[0]!.link)))
    await says({ board: 'visitor visitor visitor visitor' }, anew)
  })
})

for (const serving of ['the holder', 'another tab'])
  test(`while ${serving} serves, presence names the guest, and it hears of a move in the owner’s other tab @everywhere`, async ({
    addressOf,
    engine,
    launch,
    newTab,
  }) => {
    // The first tab holds the database, and only the one with the rules serves.
    const holder = await opened(newTab(addressOf('', serving === 'the holder' ? serving : undefined)))
    const full = await holder.run(() => db.cluster.share())
    const other = await opened(newTab(addressOf(full, serving === 'the holder' ? undefined : serving)))
    const [server, mover] = serving === 'the holder' ? [holder, other] : [other, holder]
    const forRita = await server.run(() => db.cluster.guestLink({ as: 'user', name: 'rita' }))
    const ofRita = await launch(engine)
    const rita = await opened(ofRita.tab(addressOf(forRita)))
    await claim(rita, 0)
    expect(await servingTab(rita)).toBe(serving)

    for (const tab of [holder, other, rita]) await tab.run(() => appear())
    await says({ present: 'invite:rita member member' }, holder, other, rita)

    // No owner tells a frozen tab, so it has to learn of the move from the other one.
    const again = await opened(ofRita.tab(addressOf(forRita)))
    if (engine === 'chromium') await again.freeze()
    await mover.run(() => db.cluster.move())
    await says(hasMoved, rita)
    await says({ present: 'member member' }, holder, other)
    await Promise.all([holder.close(), other.close()])
    if (engine === 'chromium') await again.resume()
    await says(hasMoved, again)
    await rita.reload()
    await says({ ...hasMoved, board: 'invite - - -' }, rita)
  })
