/**
 * An owner of the last release serves the guest links of this build, and the other way round. Each
 * build also goes on with what the other has stored, as after a rollback.
 */
import { expect } from 'vitest'
import { lastRelease } from '../../released/fixture.ts'
import { type Kiosk, kiosk, linkRules, sell } from '../../released/kiosk.ts'
import { load, thisBuild } from '../any-build.ts'
import { test } from '../site-kit.ts'
import { expectSoldOnce } from './stored-sales.ts'

test.for([
  [thisBuild, lastRelease],
  [lastRelease, thisBuild],
] as const)('an owner of %s serves a guest of %s, and then both swap', async ([first, second], { site }) => {
  const open = async (build: string, name: string, options: object) =>
    site.room<Kiosk>(await load(build), name, { ...kiosk, rules: linkRules, ...options })
  const owner = await open(first, 'owner', { via: site.signal(await site.listen()), witness: false })
  const [own, link] = [await owner.cluster.share(), await owner.cluster.guestLink({ as: 'user', name: 'rita' })]
  const guest = await open(second, 'rita', { link })
  await sell(guest, 'rita')
  await owner.close()
  await guest.mutate.sign('waiting').kept
  await guest.close()

  const nextOwner = await open(second, 'owner', { link: own })
  const nextGuest = await open(first, 'rita', { link })
  await nextGuest.mutate.sign('last page').committed
  expect(await nextOwner.get(['book', 'waiting'])).toEqual(['invite:rita'])
  await expectSoldOnce(nextGuest, 'rita')
  await nextOwner.cluster.revoke(link)
  await expect.poll(() => nextGuest.cluster.status().health).toBe('left')
})
