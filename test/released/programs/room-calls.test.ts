/** Programs of 0.8 that call `join`, `share`, `leave` and `close` without awaiting each. */
import { expect } from 'vitest'
import type { Database } from '../../../src/api/types.ts'
import { secret } from '../../support/room-secret.ts'
import { type Setting, testCorrection, testProgram } from './program.ts'

const plain = { collections: undefined, mutators: undefined, jobs: undefined, actions: undefined, onEvent() {} }
const open = ({ harmony, site }: Setting): Promise<Database> => site.peer<Database>(harmony, 'a', plain)

testCorrection(
  '0.8',
  'a leave ends the share before it, also for the next opening',
  {
    page: 'docs/reference/sharing.md',
    promise: 'The stored link is deleted when you call `leave()`',
    wrong: 'in a room',
    right: 'alone',
  },
  async setting => {
    const db = await open(setting)
    await Promise.all([db.cluster.share({ via: [] }), db.cluster.leave()])
    await db.close()
    // Without `via`, it can only return the link of a present room.
    return (await open(setting)).cluster.share().then(
      () => 'in a room',
      () => 'alone',
    )
  },
)

testProgram('0.8', 'a leave and a close end a join that waits for its room', async setting => {
  const db = await open(setting)
  const signaling = setting.site.signal(await setting.site.listen())
  const joining = db.cluster.join({ room: 'nobody', secret, signaling, bootstrap: false }).catch(error => error.code)
  await Promise.all([db.cluster.leave(), db.close()])
  expect(['ABORTED', 'CLOSED']).toContain(await joining)
})
