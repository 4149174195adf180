/**
 * A stored room by link gets a witness and loses it again, over real sockets and files. Stored
 * witnesses and their devices continue with this build.
 */

import { describe, expect, onTestFinished, test } from 'vitest'
import * as current from '../../../platform/node/entry.ts'
import {
  boardDifferences,
  continueBoard,
  sentDifferences,
  until,
  waitingDifferences,
} from '../../released/board-content.ts'
import { Site, storedPorts, untilWitnessIs } from '../../released/board-site.ts'
import { type Files, putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import type { StoredBoard } from '../../released/make-board.ts'
import type { StoredWitness } from '../../released/make-witness.ts'
import { temporaryFolder } from '../cli-kit.ts'

function siteWith(files: Files): Site {
  const folder = temporaryFolder()
  putFiles(folder.path, files)
  const site = new Site(folder.path)
  onTestFinished(() => site.close().then(() => folder.remove()))
  return site
}

test('the link of 0.3 stays, and a device that has slept meanwhile sends its drafts', async () => {
  const { files, link } = readFixture<StoredBoard>('0.3', 'board')
  const site = siteWith(files)
  const bare = new Site(site.folder)
  onTestFinished(() => bare.close())
  bare.signal(await bare.listen(storedPorts.node))
  const laptop = await site.peer(current, 'laptop', { jobs: undefined, actions: undefined })
  await expect(laptop.cluster.setWitness(true)).rejects.toThrow('--witness-dir')
  expect(laptop.cluster.status().level).toBe(2)
  await bare.close()
  const server = await site.witness(current, 'witness', storedPorts.node)
  await laptop.cluster.setWitness(true)
  expect(await laptop.cluster.share()).toBe(link)
  await laptop.close()

  const phone = await site.peer(current, 'encrypted-phone')
  expect(await sentDifferences(phone, 'phone')).toEqual([])
  await phone.close()
  const newcomer = await site.peer(current, 'newcomer')
  await newcomer.cluster.join(link)
  expect(await boardDifferences(newcomer)).toEqual([])

  await newcomer.cluster.setWitness(false)
  expect(server.stats().witness?.rooms).toBe(0)
  const visitor = await site.peer(current, 'visitor')
  await visitor.cluster.join(link)
  for (const db of [visitor, await site.peer(current, 'laptop')]) {
    await until('it has met the newcomer', () => db.cluster.status().health === 'ok')
    expect(await db.get(['log', 'phone'])).toEqual(['sent', 'waited', 'new'])
    expect([db.cluster.status().witness, db.cluster.status().level]).toEqual([undefined, 3])
  }
})

test('a new room works on a server without a witness, and gets one when the server does', async () => {
  const site = siteWith({})
  const bare = await current.startSignalingServer({ port: 0 })
  onTestFinished(() => bare.close())
  const laptop = await site.peer(current, 'laptop')
  const link = await laptop.cluster.share({ via: bare.url, witness: true })
  await untilWitnessIs(laptop, 'refused')
  const phone = await site.peer(current, 'phone')
  await phone.cluster.join(link)
  await phone.put('note', 'milk')
  await phone.close()
  await bare.close()
  await site.witness(current, 'witness', bare.port)
  await untilWitnessIs(laptop, 'ok')
  await laptop.close()
  expect(await (await site.peer(current, 'phone')).get('note')).toBe('milk')
})

describe.each(releasesWith('witness'))('a room with a witness of release %s', release => {
  function putBack() {
    const { files, link } = readFixture<StoredWitness>(release, 'witness')
    return { site: siteWith(files), link }
  }

  test('a device shows its data and drafts without it', async () => {
    const { site } = putBack()
    await site.listen(storedPorts.node)
    const phone = await site.peer(current, 'encrypted-phone')
    expect(await waitingDifferences(phone, 'phone')).toEqual([])
    expect(await boardDifferences(phone)).toEqual([])
    expect(phone.cluster.status().level).toBe(release === '0.4' ? 3 : 4)
  })

  test.each(['witness', 'running'])('the directory "%s" serves one device at a time', async name => {
    const { site, link } = putBack()
    await site.witness(current, name, storedPorts.node)
    const phone = await site.peer(current, 'encrypted-phone')
    expect(await sentDifferences(phone, 'phone')).toEqual([])
    expect(await phone.get('missed')).toBe(true)
    await phone.close()
    const tablet = await site.peer(current, 'tablet')
    await tablet.cluster.join(link)
    expect(await continueBoard(tablet)).toEqual([])
    await tablet.close()
    const laptop = await site.peer(current, 'laptop')
    expect(await laptop.get('stock', { consistency: 'linearizable' })).toBe(4)
    expect(site.errors).toEqual([])
  })

  test('a device notices an older copy of the directory, and refills it', async () => {
    const { site } = putBack()
    await site.witness(current, 'outdated', storedPorts.node)
    const laptop = await site.peer(current, 'laptop')
    await untilWitnessIs(laptop, 'ok')
    await laptop.close()
    const phone = await site.peer(current, 'encrypted-phone')
    expect(await sentDifferences(phone, 'phone')).toEqual([])
    expect(await phone.get('missed')).toBe(true)
  })
})
