/** The order of writes that nobody awaits, alike over every way in. */
import { expect } from 'vitest'
import type { Way } from './ways.ts'

const [note, count] = [
  ['k', 'note'],
  ['k', 'count'],
] as const

export async function burstInOrder({ db, elsewhere }: Way): Promise<void> {
  const writes = [10, 1_500_000, 50_000].flatMap((bytes, round) => [
    db.put(note, { photo: new Uint8Array(bytes) }),
    db.put(note, { text: round }),
    db.add(count, 5),
    db.add(count, -5, { min: 0 }),
    db.batch([
      { type: 'add', key: count, delta: 1 },
      { type: 'put', key: note, value: 'from a batch' },
    ]),
    db.delete(round === 0 ? count : ['k', 'absent']),
  ])
  writes.push(db.put(note, 'last'))
  const answers = await Promise.allSettled(writes)
  // A host takes no megabytes from a guest.
  expect(answers.filter(answer => answer.status === 'rejected' && answer.reason.code !== 'TOO_LARGE')).toEqual([])
  const versions = answers.flatMap(answer => (answer.status === 'fulfilled' ? answer.value.version : []))
  expect(versions.length).toBeGreaterThanOrEqual(writes.length - 1)
  expect(versions).toEqual([...versions].sort())
  expect(await elsewhere.getMany([note, count])).toEqual(['last', 2])
}
