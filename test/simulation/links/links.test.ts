/** The rules of guest links hold under seeded owners and guests. */
import { expect, it } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { type Counts, playLinks } from './links-run.ts'

it('owners come and go, while links are revoked and issued again', async () => {
  const seeds = seedsOf(4, 200)
  const counts: Counts = {}
  for (const seed of seeds) await playLinks(seed, counts)
  if (seeds.length < 4) return
  for (const name of ['entries', 'seen', 'drafts', 'revocations', 'reissues', 'releases', 'absent', 'moves'])
    expect(counts[name], name).toBeGreaterThan(0)
})
