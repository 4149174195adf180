/** Calls of `join`, `share`, `leave` and `close` that are not awaited one by one. */
import { expect } from 'vitest'
import type { Database } from '../../../src/api/types.ts'
import type { Site } from '../../released/board-site.ts'
import { secret } from '../../support/room-secret.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const plain = { collections: undefined, mutators: undefined, jobs: undefined, actions: undefined, onEvent() {} }
const open = (site: Site): Promise<Database> => site.peer<Database>(current, 'a', plain)

test('a leave ends the share before it, also for the next opening', async ({ site }) => {
  const db = await open(site)
  await Promise.all([db.cluster.share({ via: [] }), db.cluster.leave()])
  await db.close()
  // Without `via`, it can only return the link of a present room.
  expect(
    await (await open(site)).cluster.share().then(
      () => 'in a room',
      () => 'alone',
    ),
  ).toBe('alone')
})

test('a leave and a close end a join that waits for its room', async ({ site }) => {
  const db = await open(site)
  const signaling = site.signal(await site.listen())
  const joining = db.cluster.join({ room: 'nobody', secret, signaling, bootstrap: false }).catch(error => error.code)
  await Promise.all([db.cluster.leave(), db.close()])
  expect(['ABORTED', 'CLOSED']).toContain(await joining)
})
