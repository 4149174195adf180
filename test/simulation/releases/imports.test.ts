/** An import of this build in a room that also has peers of the last release. */
import { beforeAll, expect, test } from 'vitest'
import { lastRelease } from '../../released/fixture.ts'
import { type Build, MixedRoom, releasedBuild, thisBuild } from './mixed-builds.ts'

let released: Build
beforeAll(async () => {
  released = await releasedBuild(lastRelease)
})

/** Its space makes it a staged import. */
async function* file(): AsyncGenerator<Uint8Array> {
  yield new TextEncoder().encode('{"key":["seat"],"value":1}\n{"space":["hall"],"key":["seat"],"value":2}\n')
}

test.each(['this build', 'the last release'])('reaches every peer, and a late one, while %s leads', async leader => {
  const room = new MixedRoom(1)
  const { cluster } = room
  const sizes = { checkpointBytes: 4096 }
  const [first, importer] = await room.start(
    [leader === 'this build' ? thisBuild : released, thisBuild, released],
    sizes,
  )
  expect(first.status.role).toBe('leader')
  await cluster.run(importer.db.import(file()))
  const { version } = await cluster.run(first.db.put('filler', new Uint8Array(20_000)))
  expect(Number.parseInt(version, 16)).toBeGreaterThan(2 ** 48)
  // The last release opens a checkpoint with the skipped versions, too.
  await importer.close()
  await importer.start(released)
  await room.start([released], sizes)
  for (const { db } of room.devices)
    expect(await cluster.run(Promise.all([db.get('seat'), db.space('hall').get('seat')]))).toEqual([1, 2])
})
