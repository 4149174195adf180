/** Calls whose function is still running when their database closes. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/node/entry.ts'
import { codeOf } from '../../support/outcomes.ts'
import { nextTurn, until } from '../../support/waiting.ts'

async function closeAmid(outside: Promise<void>, timeoutMs: number) {
  const notes = collection({ schema: z.object({ id: z.number(), text: z.string() }), key: 'id' })
  const db = await openDatabase({ name: 'notes', storage: 'memory', collections: { notes } })
  await db.collections.notes.put({ id: 1, text: 'a' })
  let running = 0
  async function slow() {
    running++
    await outside
    return { id: 1, text: 'b' }
  }
  const codes: Record<string, string> = {}
  const calls = {
    transaction: db.transaction(async tx => tx.put('a', await slow()), { timeoutMs }),
    update: db.collections.notes.update(1, slow as never, { timeoutMs }),
  }
  const settled = Object.entries(calls).map(async ([name, call]) => {
    codes[name] = await codeOf(call)
  })
  await until(() => running + Object.keys(codes).length >= 2, 'the functions run')
  await db.close()
  await nextTurn()
  return { codes, settled: Promise.all(settled) }
}

test('a call fails only after its function has returned', async () => {
  let answer = (): void => {}
  const outside = new Promise<void>(resolve => {
    answer = resolve
  })
  const { codes, settled } = await closeAmid(outside, 600_000)
  expect(codes).toEqual({})
  answer()
  await settled
  expect(codes).toEqual({ transaction: 'CLOSED', update: 'CLOSED' })
})

test('a function that never returns times out', async () => {
  const { codes, settled } = await closeAmid(new Promise(() => {}), 300)
  await settled
  expect(codes).toEqual({ transaction: 'TIMEOUT', update: 'TIMEOUT' })
})
