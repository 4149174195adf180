import { expect, test } from 'vitest'
import { HarmonyError } from '../../../../src/base/errors.ts'
import { SyncQueue } from '../../../../src/base/sync-queue.ts'

test('after a failure, callers that sync again from a callback are answered, and close completes', () => {
  const started: ((error: HarmonyError | undefined) => void)[] = []
  const queue = new SyncQueue(done => started.push(done))
  const answers: string[] = []
  const sync = (name: string, then: () => void): void =>
    queue.sync(error => {
      answers.push(`${name}: ${error?.code ?? 'durable'}`)
      then()
    })
  const close = (): void =>
    queue.close(
      () => answers.push('released'),
      () => answers.push('closed'),
    )

  sync('a', () => {
    // A write between two syncs finds the disk full.
    queue.fail(new HarmonyError('QUOTA', 'the disk is full'))
    sync('b', () => sync('c', () => sync('d', close)))
  })
  started[0]?.(undefined)

  expect(started).toHaveLength(1)
  expect(answers).toEqual(['a: durable', 'b: QUOTA', 'c: QUOTA', 'd: QUOTA', 'released', 'closed'])
})
