/** The guide's app in three tabs of a busy machine, where each thread stalls at random. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { simulate } from '../../../platform/simulation/entry.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { createDatabase, createLivePage, type Database, type Transaction } from '../../../src/index.ts'
import { Profile } from '../../../tools/runs/lifetime/profile.ts'
import { SimulatedBrowser } from '../../../tools/runs/workloads/tabs/browser.ts'
import { seedsOf } from '../../support/seeds.ts'
import { delay } from './shared-tabs-setup.ts'

const schema = z.object({ id: z.number(), holder: z.number() })
const collections = { seats: collection({ schema, key: 'id' }) }
const mutators = {
  async book(tx: Transaction<typeof collections>, seat: z.infer<typeof schema>) {
    if ((await tx.collections.seats.get(seat.id)) !== undefined) throw new Error('taken')
    await tx.collections.seats.insert(seat)
  },
}

async function openPage(browser: SimulatedBrowser, profile: Profile) {
  const tab = browser.open()
  const { clock, random } = tab.process.platform
  const core = await tab.opened
  const layers = { collections: collectionLayer(collections), live: createLivePage }
  const db = createDatabase(core, undefined, layers) as unknown as Database<
    typeof collections,
    { book: z.infer<typeof schema> }
  >
  let end = (): void => {}
  const ended = new Promise<void>(resolve => {
    end = resolve
  })
  await openDrafts(db, { core, outbox: await profile.openOutbox('outbox', { clock, ended }), mutators, random })
  const seats = db.collections.seats.live()
  seats.subscribe(() => {})
  db.drafts.subscribe(() => {})
  return {
    tab,
    db,
    book: (id: number, holder: number) => clock.soon(() => void db.mutate.book({ id, holder })),
    screen: () =>
      `${seats.error ?? seats.current?.map(({ id }) => id)} ${db.drafts.current?.map(({ state }) => state)}`,
    close() {
      browser.kill(tab)
      end()
    },
  }
}

test('a commit is shown although the drafts change during its preview', async () => {
  const cluster = simulate('stale preview')
  const browser = new SimulatedBrowser(cluster, 'browser')
  const profile = new Profile(cluster.world.process('profile'))
  const [writer, reader] = await cluster.run(Promise.all([openPage(browser, profile), openPage(browser, profile)]))
  for (let n = 0; n < 3; n++) writer.book(7, n)
  await cluster.advance(5000)
  const dismiss = async (): Promise<void> => {
    await cluster.run(writer.db.drafts.current![0]!.dismiss())
    await cluster.advance(1000)
  }
  const port = reader.tab.port!
  const deliverCommit = delay(port.other)
  await cluster.run(writer.db.collections.seats.insert({ id: 3, holder: 0 }))
  await dismiss()
  // The commit now waits for a preview, and that waits for its snapshot.
  const deliverRequest = delay(port)
  deliverCommit()
  await cluster.advance(1000)
  await dismiss()
  deliverRequest()
  await cluster.advance(5000)
  expect(reader.screen()).toBe('3,7 ')
  browser.dispose()
})

test.each(seedsOf(20, 1000))('all tabs show a booking that is made as one closes (seed %i)', async seed => {
  const cluster = simulate(seed)
  const { world } = cluster
  const random = world.random('load')
  const browser = new SimulatedBrowser(cluster, 'browser')
  const profile = new Profile(world.process('profile'))
  const pages = await cluster.run(Promise.all([0, 1, 2].map(() => openPage(browser, profile))))
  const stallMsMax = random.pick([5, 30, 100, 500])
  for (const thread of [...pages.map(({ tab }) => tab.process), profile.process, world.process('browser')]) {
    const resume = (): void => {
      if (thread.running) thread.thaw()
      world.after(random.unit() * 20, 'a thread stalls', () => {
        if (thread.running) thread.freeze()
        world.after(random.unit() * stallMsMax, 'a thread resumes', resume)
      })
    }
    resume()
  }
  const allShow = async (screen: string): Promise<void> => {
    const endMs = world.nowMs + 60_000
    while (world.nowMs < endMs && pages.some(page => page.screen() !== screen)) await cluster.advance(stallMsMax)
    expect(pages.map(page => page.screen())).toEqual(pages.map(() => screen))
  }
  const pause = () => cluster.advance(random.unit() ** 2 * 10 * stallMsMax)

  await pause()
  for (const [n, page] of pages.entries()) page.book(7, n)
  await allShow('7 refused,refused')
  await pause()
  void pages[0]!.db.drafts.current![0]!.dismiss()
  await allShow('7 refused')
  await pause()
  pages.splice(random.pick([0, 0, 1]), 1)[0]!.close()
  await pause()
  random.pick(pages).book(3, 0)
  await allShow('3,7 refused')
  browser.dispose()
})
