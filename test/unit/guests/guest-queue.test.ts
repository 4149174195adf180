import { expect, it } from 'vitest'
import { GuestQueue } from '../../../src/hosting/sync/server/guest-queue.ts'

it('HOST6 the rooms take turns in the queue, and the jobs of each keep their order', () => {
  const turns: (() => void)[] = []
  const queue = new GuestQueue({ now: () => 0, after: () => () => {} }, run => turns.push(run), 5)
  const [busy, quiet] = [queue.lanes()(['busy']), queue.lanes()(['quiet'])]
  const done: string[] = []
  for (let i = 0; i < 1_000; i++) busy.add(() => done.push(`busy ${i}`))
  for (let i = 0; i < 2; i++) quiet.add(() => done.push(`quiet ${i}`))
  while (turns.length > 0) turns.shift()!()
  expect(done.slice(0, 5)).toEqual(['busy 0', 'busy 1', 'quiet 0', 'busy 2', 'quiet 1'])
  expect(done.filter(name => name.startsWith('busy'))).toEqual(Array.from({ length: 1_000 }, (_, i) => `busy ${i}`))
})
