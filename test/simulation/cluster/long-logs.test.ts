/** A follower that lacks far more log than there are data gets a snapshot. */
import { expect, test } from 'vitest'
import { lastRelease } from '../../released/fixture.ts'
import { type Device, MixedRoom, releasedBuild, thisBuild } from '../releases/mixed-builds.ts'

const snapshotsOf = ({ events }: Device): number => events.filter(({ type }) => type === 'snapshot').length

/** The first device is the only voter. It keeps its log, because a second member is there. */
async function game() {
  const room = new MixedRoom(1)
  const [ada, bob] = await room.start([thisBuild, thisBuild])
  async function write(count: number, bytes: number, keyOf = (_: number): string => 'board'): Promise<void> {
    for (let n = 0; n < count; n++) await room.cluster.run(ada.db.put(keyOf(n), new Uint8Array(bytes).fill(n)))
  }
  return { room, ada, bob, write }
}

test('a newcomer gets a snapshot of a small board after many moves, also on the last release', async () => {
  const { room, write } = await game()
  await write(100, 1000)
  for (const build of [thisBuild, await releasedBuild(lastRelease)]) {
    const newcomer = await room.device({ role: 'learner' }).start(build)
    expect([snapshotsOf(newcomer), await room.cluster.run(newcomer.db.get('board'))]).toEqual([
      1,
      new Uint8Array(1000).fill(99),
    ])
  }
})

test('a newcomer replays a log that is about as large as the data', async () => {
  const { room, write } = await game()
  await write(100, 1000, n => `board ${n % 50}`)
  expect(snapshotsOf(await room.device().start(thisBuild))).toBe(0)
})

test.each([
  [1_000, 0],
  [50_000, 1],
])(
  'a follower that has missed 100 moves of %i bytes gets %i snapshots, and its write commits',
  async (bytes, snapshots) => {
    const { room, ada, bob, write } = await game()
    await write(1, 1)
    bob.db.cluster.partition(true)
    const adding = bob.db.add('count', 1, { timeoutMs: Number.POSITIVE_INFINITY })
    await write(100, bytes)
    bob.db.cluster.partition(false)
    await room.cluster.run(adding)
    expect([snapshotsOf(bob), await room.cluster.run(ada.db.get('count'))]).toEqual([snapshots, 1])
  },
)
