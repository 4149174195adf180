/** MUX9: a cell with the real code of a release that this build no longer works beside. */
import { expect, onTestFinished, test } from 'vitest'
import { oldestRelease } from '../../../src/base/levels.ts'
import { boardDifferences, fillBoard } from '../../released/board-content.ts'
import { Site, untilCaughtUp } from '../../released/board-site.ts'
import { patiently } from '../../support/patiently.ts'
import { current, load } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'

test.each([0, 2] as const)(
  'host %i of a cell is refused while it runs 0.10, and goes on after its update',
  async at => {
    const folder = temporaryFolder()
    const site = new Site(folder.path)
    onTestFinished(() => site.close().finally(() => folder.remove()))
    const old = await load('0.10')
    const { start, listeners } = await site.cell()
    const before = await Promise.all([0, 1, 2].map(place => start(old, place)))
    await untilCaughtUp(before)
    await before[0]!.rooms.create('home')
    await before[0]!.use('home', fillBoard)

    const places = [0, 1, 2].filter(place => place !== at)
    await Promise.all(places.map(place => before[place]!.close()))
    const errors: Error[] = []
    const onError = (error: unknown): void => void errors.push(error as Error)
    const updated = await Promise.all(places.map(place => start(current, place, { onError })))
    await updated[0]!.use('home', db => db.put('after', 1))

    const host = new URL(listeners[at]!.url).host
    const message = expect.stringMatching(`${host}.* is older than ${oldestRelease}: update that host`)
    const refusal = { code: 'VERSION_MISMATCH', message }
    await expect.poll(() => errors, patiently).toMatchObject([refusal, refusal])
    await expect.poll(() => site.errors.join(), patiently).toContain('it speaks version 2 of the protocol')
    expect([...updated, before[at]!].map(one => one.stats().cell?.hostsLinked)).toEqual([1, 1, 0])
    expect(errors).toHaveLength(2)

    await before[at]!.close()
    const last = await start(current, at)
    await untilCaughtUp([...updated, last])
    expect(await last.use('home', db => db.get('after'))).toBe(1)
    expect(await last.use('home', boardDifferences)).toEqual([])
  },
)
