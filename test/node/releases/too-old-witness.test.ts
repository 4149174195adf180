/** A witness tells no level, so one of 0.4 is found only by the request that it does not know. */
import { expect, onTestFinished, test } from 'vitest'
import { Site, untilWitnessIs } from '../../released/board-site.ts'
import { current, load } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'

test('a room on a witness of 0.4 does not move until that server is updated', async () => {
  const folder = temporaryFolder()
  const site = new Site(folder.path)
  onTestFinished(() => site.close().then(() => folder.remove()))
  const old = await site.witness(await load('0.4'), 'witness', 0)
  const laptop = await site.peer(current, 'laptop')
  await laptop.put('note', 'milk')
  const link = await laptop.cluster.share({ via: old.url, witness: true })
  await untilWitnessIs(laptop, 'ok')
  await expect(laptop.cluster.move()).rejects.toMatchObject({
    code: 'VERSION_MISMATCH',
    message: expect.stringContaining('too old to seal it'),
  })
  expect(await laptop.cluster.share()).toBe(link)

  await old.close()
  await site.witness(current, 'witness', old.port)
  await untilWitnessIs(laptop, 'ok')
  const phone = await site.peer(current, 'phone')
  await phone.cluster.join(await laptop.cluster.move())
  expect(await phone.get('note')).toBe('milk')
})
