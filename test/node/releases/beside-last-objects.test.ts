/**
 * The Durable Objects of the last release serve devices of this build, and the other way round.
 * Each build also opens the rows that the other has stored, as after a rollback.
 */
import { expect } from 'vitest'
import { boardDifferences, fillBoard } from '../../released/board-content.ts'
import { untilWitnessIs } from '../../released/board-site.ts'
import { workerOf } from '../../released/builds.ts'
import { lastRelease } from '../../released/fixture.ts'
import { load, thisBuild } from '../any-build.ts'
import { describeOnWorkerd, startCloud } from '../cloudflare/workerd.ts'
import { test } from '../site-kit.ts'

const sourceOf = (build: string): string =>
  `export { default, Room } from ${JSON.stringify(build === thisBuild ? 'harmonydb/cloudflare' : workerOf(build))}`

describeOnWorkerd('Durable Objects', () => {
  test.for([
    [thisBuild, lastRelease],
    [lastRelease, thisBuild],
  ] as const)('of %s witness a room of %s, and then both swap', async ([first, second], { site }) => {
    const cloud = await startCloud({ source: sourceOf(first) })
    const laptop = await site.peer(await load(second), 'laptop')
    await fillBoard(laptop)
    const link = await laptop.cluster.share({ via: cloud.via, witness: true })
    await untilWitnessIs(laptop, 'ok')
    await laptop.add('visits', 1)
    await laptop.close()

    await cloud.restart({ source: sourceOf(second) })
    const phone = await site.peer(await load(first), 'phone')
    await phone.cluster.join(link)
    expect(await boardDifferences(phone)).toEqual([])
    expect(await phone.add('visits', 1)).toMatchObject({ value: 2 })
  })
})
