// @vitest-environment-options { "isolated": "api/page-options" }
import { afterEach, expect, it, vi } from 'vitest'
import { openDatabase } from '../../../platform/browser/page/main-calls.ts'

afterEach(() => {
  vi.unstubAllGlobals()
})

it('a page that passes something other than options for a room gets a validation error', async () => {
  vi.stubGlobal('addEventListener', () => {})
  for (const cluster of [7, null, true]) {
    const opening = openDatabase({ name: 'app', cluster: cluster as never })
    const refusal = { code: 'VALIDATION', message: expect.stringContaining('the argument of join') as string }
    await expect(opening, String(cluster)).rejects.toMatchObject(refusal)
  }
  const noLink = { code: 'VALIDATION', message: expect.stringContaining('no link of a room') as string }
  await expect(openDatabase({ name: 'app', cluster: 'room' })).rejects.toMatchObject(noLink)
})
