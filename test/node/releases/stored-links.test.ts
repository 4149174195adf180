/** The guest links that a release has made keep their meaning, and their guests go on. */
// @vitest-environment-options { "isolated": "releases/stored-links" }
import { describe, expect, test } from 'vitest'
import { releasesWith } from '../../released/fixture.ts'
import { openKiosk, ritaTerms, type StoredLinks } from '../../released/make-links.ts'
import { refusal } from '../../support/refusal.ts'
import { putBack } from './stored-album.ts'
import { expectSoldOnce } from './stored-sales.ts'

describe.each(releasesWith('links'))('the guest links of release %s', release => {
  async function start() {
    const stored = putBack<StoredLinks>(release, 'links')
    await stored.site.startWitness()
    const open = (name: string, link: string) => openKiosk(stored.site, name, { link })
    return { ...stored, open }
  }

  test('an owner lists the same links, and they give the same rights', async () => {
    const { open, link, valid } = await start()
    // A new owner has the links from the witness.
    for (const name of ['owner', 'second owner']) {
      const { cluster } = await open(name, link)
      expect((await cluster.guestLinks()).map(({ link }) => link).sort()).toEqual(Object.values(valid).sort())
      expect(await cluster.guestLink(ritaTerms)).toBe(valid.rita)
    }
    const rita = await open('new phone', valid.rita)
    expect(await rita.call['claims']!()).toEqual(ritaTerms.claims)
    const reader = await open('reader', valid.reader)
    expect(await reader.get(['status', 'rita'])).toBe('served')
    await expect(reader.put(['status', 'rita'], 'lost')).rejects.toMatchObject({ code: 'FORBIDDEN' })
  })

  test.each(['rita', 'visitor'] as const)('the waiting mutator of %s commits once, under the same id', async name => {
    const { open, link, valid, visitorId } = await start()
    const guest = await open(name, valid[name])
    await expect.poll(() => guest.drafts.current?.map(({ mutator }) => mutator)).toEqual(['sign'])
    const owner = await open('owner', link)
    await guest.mutate.sign('last page').committed
    const id = name === 'rita' ? 'invite:rita' : visitorId
    expect(await owner.get(['book', `page of ${name}`])).toEqual([id, id])
    expect(guest.cluster.status().guest?.id).toBe(id)
  })

  test('a revoked link admits no device, and its waiting mutator does not commit', async () => {
    const { open, link, revoked } = await start()
    const mallory = await open('mallory', revoked.mallory)
    const owner = await open('owner', link)
    await expect.poll(() => mallory.cluster.status().health).toBe('left')
    expect(mallory.drafts.current).toHaveLength(1)
    expect(await owner.get(['book', 'page of mallory'])).toEqual(['invite:mallory'])
    for (const link of Object.values(revoked))
      await expect(open('thief', link)).rejects.toMatchObject(refusal('UNAUTHORIZED', 'revoked'))
  })

  test.each(['rita', 'new phone'])("a guest's idempotency keys stop her calls from the device %s", async name => {
    const { open, link, valid } = await start()
    await open('owner', link)
    await expectSoldOnce(await open(name, valid.rita), 'rita')
  })
})
