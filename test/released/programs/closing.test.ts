/** Calls whose function is still running when their database closes. */
import { expect } from 'vitest'
import { z } from 'zod'
import { codeOf } from '../../support/outcomes.ts'
import { nextTurn, until } from '../../support/waiting.ts'
import { type Setting, testProgram } from './program.ts'

async function closeAmid({ harmony }: Setting, outside: Promise<void>, timeoutMs: number) {
  const notes = harmony.collection({ schema: z.object({ id: z.number(), text: z.string() }), key: 'id' })
  const db = await harmony.openDatabase({ name: 'notes', storage: 'memory', collections: { notes } })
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

testProgram('0.7', 'a call fails only after its function has returned', async setting => {
  let answer = (): void => {}
  const outside = new Promise<void>(resolve => {
    answer = resolve
  })
  const { codes, settled } = await closeAmid(setting, outside, 600_000)
  expect(codes).toEqual({})
  answer()
  await settled
  expect(codes).toEqual({ transaction: 'CLOSED', update: 'CLOSED' })
})

testProgram('0.7', 'a function that never returns times out', async setting => {
  const { codes, settled } = await closeAmid(setting, new Promise(() => {}), 300)
  await settled
  expect(codes).toEqual({ transaction: 'TIMEOUT', update: 'TIMEOUT' })
})
