/** A transaction whose reads and writes together exceed the largest message between peers. */
import { expect, it } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'
import { codeOf } from '../../support/outcomes.ts'

const keys = Array.from({ length: 9000 }, (_, at) => String(at).padEnd(2000, 'x'))

it('is refused at the leader and at a follower, and both go on', async () => {
  const cluster = simulate('long keys')
  for (const { db } of await cluster.peers(2)) {
    const rewrite = db.transaction(async tx => {
      await tx.getMany(keys)
      for (const key of keys) tx.put(key, 1)
    })
    expect(await cluster.run(codeOf(rewrite))).toBe('TOO_LARGE')
    expect(await cluster.run(codeOf(db.put('next', 1)))).toBe('done')
  }
})
