import { expect, test } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { endOf } from '../../../tools/cli/serve-end.ts'
import { nextTurn } from '../../support/waiting.ts'

test('serve ends with a peer that stopped for good, not with one that pauses', async () => {
  const failures: string[] = []
  const watch = endOf(({ code }) => failures.push(code))
  watch({ type: 'error', error: new HarmonyError('QUOTA', 'a join ended with the pause') })
  watch({ type: 'paused', code: 'QUOTA', message: 'the disk is full' })
  await nextTurn()
  watch({ type: 'error', error: new HarmonyError('ROOM_CONFLICT', 'another database') })
  await nextTurn()
  expect(failures).toEqual([])
  watch({ type: 'error', error: new HarmonyError('STORAGE_LOST', 'a sync failed') })
  await nextTurn()
  expect(failures).toEqual(['STORAGE_LOST'])
})
