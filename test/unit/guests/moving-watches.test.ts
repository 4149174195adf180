/** Watches whose place changes. */
import { expect, it } from 'vitest'
import { nodeClock } from '../../../platform/node/host.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { packBatches, unpackBatches } from '../../../src/core/watch-batches.ts'
import { MovingWatches, type Watching } from '../../../src/sync/replica/moving-watches.ts'

it('a watch whose copy is replaced while it starts begins with a resync', async () => {
  const open = new Set<string>()
  let count = 0
  const replacement: Watching = {
    async watch() {
      open.add(`${++count}`)
      return { watch: `${count}`, version: '00000000000009' }
    },
    watched: async () => packBatches([{ version: 10, resync: false, ops: [] }]),
    requestProgress() {},
    unwatch: name => void open.delete(name),
  }
  let place: Watching = {
    ...replacement,
    async watch() {
      place = replacement
      throw new HarmonyError('CLOSED', 'the copy was replaced')
    },
  }
  const watches = new MovingWatches(nodeClock, () => place)
  const { watch } = await watches.watch({ ranges: [], since: undefined, timeoutMs: 1_000 })
  const commits = [...unpackBatches(await watches.watched(watch)), ...unpackBatches(await watches.watched(watch))]
  expect(commits).toMatchObject([
    { version: 9, resync: true },
    { version: 10, resync: false },
  ])
  watches.unwatch(watch)
  expect(open.size).toBe(0)
})
