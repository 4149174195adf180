/** Applications' tests use fake timers, installed after the import and often before `open`. */
// @vitest-environment-options { "isolated": "api/fake-timers" }
import { afterEach, expect, test, vi } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { temporaryFolder } from '../cli-kit.ts'

afterEach(() => vi.useRealTimers())

const faked: Parameters<typeof vi.useFakeTimers>[0] = {
  toFake: [
    'setTimeout',
    'clearTimeout',
    'setInterval',
    'clearInterval',
    'setImmediate',
    'clearImmediate',
    'Date',
    'performance',
    'queueMicrotask',
  ],
}

test.each(['memory', 'directory'])('a database answers while timers are faked: %s', async kind => {
  const folder = temporaryFolder()
  vi.useFakeTimers(faked)
  const db = await openDatabase({ name: 'faked', storage: kind === 'memory' ? 'memory' : { dir: folder.in('db') } })
  for (let i = 0; i < 200; i++) await db.put('a', i)
  for (let i = 0; i < 50_000; i++) await db.get('a')
  await db.transaction(async tx => tx.put('b', await tx.get('a')))
  const snapshot = await db.snapshot()
  expect(await snapshot.getMany(['a', 'b'])).toEqual([199, 199])
  const endless = db.transaction(() => new Promise(() => {}), { timeoutMs: 10 })
  await expect(endless).rejects.toMatchObject({ code: 'TIMEOUT' })
  await db.close()
  folder.remove()
})
