/**
 * A room by link of 0.3 gets a witness and loses it again, over real sockets and files. The
 * witnesses and devices of later releases continue with this build, and beside it.
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import * as current from '../../../platform/node/entry.ts'
import {
  boardDifferences,
  continueBoard,
  decideEdits,
  fillBoard,
  leaveEdits,
  sentDifferences,
  until,
  waitingDifferences,
} from '../../released/board-content.ts'
import { Site, storedPorts, untilWitnessIs } from '../../released/board-site.ts'
import { buildOf } from '../../released/builds.ts'
import { putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import type { StoredWitness } from '../../released/make-witness.ts'
import { load, thisBuild } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'

/** The signalling server is that of 0.3 until `updateServer`. */
async function started() {
  const released = (await buildOf('0.3')) as typeof current
  const folder = temporaryFolder()
  const site = new Site(folder.path)
  let server = await released.startSignalingServer({ port: 0 })
  onTestFinished(async () => {
    await site.close()
    await server.close()
    folder.remove()
  })
  async function updateServer() {
    await server.close()
    server = await current.startSignalingServer({ port: server.port, witness: { dir: folder.in('witness') } })
    return server
  }
  return { released, site, via: server.url, updateServer }
}

test('the link stays, and a device of 0.3 keeps its data and drafts until its update', async () => {
  const { released, site, via, updateServer } = await started()
  let laptop = await site.peer(released, 'laptop')
  await fillBoard(laptop)
  const link = await laptop.cluster.share({ via })
  const events: current.DatabaseEvent[] = []
  let phone = await site.peer(released, 'phone', { onEvent: (event: current.DatabaseEvent) => void events.push(event) })
  await phone.cluster.join(link)
  await decideEdits(phone, 'phone')
  await laptop.close()

  laptop = await site.peer(current, 'laptop')
  await expect(laptop.cluster.setWitness(true)).rejects.toThrow('--witness-dir')
  expect(laptop.cluster.status().level).toBe(2)
  const server = await updateServer()
  await laptop.cluster.setWitness(true)
  expect(await laptop.cluster.share({ via })).toBe(link)
  await until('the phone is told', () => events.some(event => event.type === 'peerOutdated' && event.side === 'self'))
  await leaveEdits(phone, 'phone')
  expect(await waitingDifferences(phone, 'phone')).toEqual([])
  await Promise.all([laptop.close(), phone.close()])

  phone = await site.peer(current, 'phone')
  expect(await sentDifferences(phone, 'phone')).toEqual([])
  await phone.close()
  const tablet = await site.peer(current, 'tablet')
  await tablet.cluster.join(link)
  expect(await boardDifferences(tablet)).toEqual([])

  await tablet.cluster.setWitness(false)
  expect(server.stats().witness?.rooms).toBe(0)
  const visitor = await site.peer(current, 'visitor')
  await visitor.cluster.join(link)
  for (const db of [visitor, await site.peer(current, 'laptop')]) {
    await until('it has met the tablet', () => db.cluster.status().health === 'ok')
    expect(await db.get(['log', 'phone'])).toEqual(['sent', 'waited', 'new'])
    expect([db.cluster.status().witness, db.cluster.status().level]).toEqual([undefined, 3])
  }
})

test('a new room works on a server of 0.3, and gets its witness with the update', async () => {
  const { site, via, updateServer } = await started()
  const laptop = await site.peer(current, 'laptop')
  const link = await laptop.cluster.share({ via, witness: true })
  await untilWitnessIs(laptop, 'refused')
  const phone = await site.peer(current, 'phone')
  await phone.cluster.join(link)
  await phone.put('note', 'milk')
  await phone.close()
  await updateServer()
  await untilWitnessIs(laptop, 'ok')
  await laptop.close()
  expect(await (await site.peer(current, 'phone')).get('note')).toBe('milk')
})

describe.each(releasesWith('witness'))('a room with a witness of release %s', release => {
  function putBack() {
    const { files, link } = readFixture<StoredWitness>(release, 'witness')
    const folder = temporaryFolder()
    putFiles(folder.path, files)
    const site = new Site(folder.path)
    onTestFinished(() => site.close().then(() => folder.remove()))
    return { site, link }
  }

  test('a device shows its data and drafts without it', async () => {
    const { site } = putBack()
    await site.listen(storedPorts.node)
    const phone = await site.peer(current, 'encrypted-phone')
    expect(await waitingDifferences(phone, 'phone')).toEqual([])
    expect(await boardDifferences(phone)).toEqual([])
    expect(phone.cluster.status().level).toBe(release === '0.4' ? 3 : 4)
  })

  test.each([
    ['witness', thisBuild, thisBuild],
    ['running', thisBuild, release],
    ['witness', release, thisBuild],
  ])('the directory "%s" under %s serves one device at a time, first one of %s', async (name, ofServer, ofPhone) => {
    const { site, link } = putBack()
    await site.witness(await load(ofServer), name, storedPorts.node)
    const phone = await site.peer(await load(ofPhone), 'encrypted-phone')
    expect(await sentDifferences(phone, 'phone')).toEqual([])
    expect(await phone.get('missed')).toBe(true)
    await phone.close()
    const tablet = await site.peer(current, 'tablet')
    await tablet.cluster.join(link)
    expect(await continueBoard(tablet)).toEqual([])
    await tablet.close()
    const laptop = await site.peer(await load(release), 'laptop')
    expect(await laptop.get('stock', { consistency: 'linearizable' })).toBe(4)
    expect(site.errors).toEqual([])
  })

  test('a device notices an older copy of the directory, and refills it', async () => {
    const { site } = putBack()
    await site.witness(current, 'outdated', storedPorts.node)
    const laptop = await site.peer(current, 'laptop')
    await untilWitnessIs(laptop, 'lost')
    await laptop.cluster.recover({ confirmDataLoss: true })
    await untilWitnessIs(laptop, 'ok')
    await laptop.close()
    const phone = await site.peer(current, 'encrypted-phone')
    expect(await sentDifferences(phone, 'phone')).toEqual([])
    expect(await phone.get('missed')).toBe(true)
  })
})
