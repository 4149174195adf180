/**
 * Waiting upserts and other drafts of a release go through the app's declared steps, and the rules
 * of a strict host judge them.
 */
// @vitest-environment-options { "isolated": "releases/stored-steps" }
import { describe, expect, test } from 'vitest'
import { releasesWith } from '../../released/fixture.ts'
import { users } from '../../released/make-board.ts'
import type { StoredSteps } from '../../released/make-steps.ts'
import { type Market, marketOf, marketRules } from '../../released/market.ts'
import { putBack } from './stored-album.ts'

const usual = { place: 'Porto, Portugal', views: 0, sold: false }
const theirVase = { ...usual, id: 'vase', name: 'Jug', price: 300, place: 'Oslo, Norway', views: 10 }

/** By their prices. */
const inVersion2 = [
  { ...usual, id: 'closed', name: 'Closed', price: 100 },
  { ...theirVase, name: 'Vase', views: 12 },
  { ...usual, id: 'rug', name: 'Rug', price: 750, views: 1 },
  { ...usual, id: 'lamp', name: 'Desk lamp', price: 1450, place: 'Graz, Austria', remark: 'clean' },
  { ...usual, id: 'chair', name: 'Chair', price: 2000, sold: true },
  { ...usual, id: 'table', name: 'Table', price: 9900, remark: 'heavy' },
]
const cities = ['Porto', 'Oslo', 'Porto', 'Graz', 'Porto', 'Porto']
const wanted = { 2: inVersion2, 3: inVersion2.map((item, at) => ({ ...item, remark: undefined, city: cities[at] })) }

describe.each(releasesWith('steps'))('drafts under declared steps of release %s', release => {
  describe.each([2, 3] as const)('with version %i of the app', version => {
    test.each(['phone', ...users])('those of %s arrive, or are refused with their arguments', async name => {
      const { site, link } = putBack<StoredSteps>(release, 'steps')
      const isPeer = name === 'phone'
      const app = { ...marketOf(site.build, version), onEvent() {} }
      const open = (device: string) => site[isPeer ? 'openPeer' : 'openUser']<Market<3>>(device, app)
      await (isPeer ? site.startWitness() : site.startHost(marketRules(site.build, version)))
      const other = await open(isPeer ? 'tablet' : 'cyd')
      if (isPeer) await other.cluster.join(link)
      await other.collections.items.insert({ ...theirVase, ...(version === 3 && { city: 'Oslo' }) })

      const refused = []
      for (const device of name === 'guest' ? [name, 'later-guest'] : [name]) {
        const { drafts } = await open(device)
        await expect.poll(() => drafts.current?.filter(({ state }) => state !== 'refused')).toEqual([])
        refused.push(...drafts.current!)
      }
      expect(refused).toMatchObject([
        { code: 'VALIDATION', args: ['chair', 25] },
        ...(isPeer ? [] : [{ code: 'FORBIDDEN' }]),
      ])
      const stored = await other.collections.items.find({ index: 'price' }, { consistency: 'linearizable' })
      expect(stored).toEqual(wanted[version].filter(({ id }) => isPeer || id !== 'closed'))
    })
  })
})
