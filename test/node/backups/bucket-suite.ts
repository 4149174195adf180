/** The rules of the port `Bucket`, for any adapter. */
import { expect } from 'vitest'
import type { Bucket, Listed } from '../../../src/hosting/host/backup/bucket.ts'

export async function expectBucketRules(bucket: Bucket): Promise<void> {
  const listed = async (): Promise<Listed[]> => {
    const found: Listed[] = []
    let next: string | undefined
    do {
      const page = await bucket.list('rooms/a/', next, 2)
      found.push(...page.objects)
      next = page.next
    } while (next !== undefined)
    return found
  }
  expect(await listed(), 'BUCKET2').toEqual([])
  expect(await bucket.get('rooms/a/1'), 'BUCKET3').toBeUndefined()
  await bucket.delete('rooms/a/1')
  await bucket.put('rooms/ab/1', Uint8Array.of(9))
  for (const n of [3, 1, 5, 2, 4]) await bucket.put(`rooms/a/${n}`, new Uint8Array(n).fill(n))
  expect(await bucket.get('rooms/a/2'), 'BUCKET1').toEqual(Uint8Array.of(2, 2))
  await bucket.delete('rooms/a/4')
  expect(await listed(), 'BUCKET2').toEqual([1, 2, 3, 5].map(n => ({ name: `rooms/a/${n}`, bytes: n })))
}
