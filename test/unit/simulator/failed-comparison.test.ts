/** The report of a failed test, which `vitest.config.ts` bounds. */
import { describe, expect, it, onTestFailed } from 'vitest'

describe('a failed comparison of long arrays', () => {
  const length = 10_000
  let difference = ''

  it.fails('fails', () => {
    onTestFailed(({ task }) => {
      difference = task.result?.errors?.[0]?.diff ?? ''
    })
    expect(new Uint8Array(length).fill(1)).toEqual(new Uint8Array(length).fill(2))
  })

  it('is reported in part, because the whole report of a longer one would take hours', () => {
    const lines = difference.split('\n').length
    expect(lines).toBeGreaterThan(100)
    expect(lines).toBeLessThan(length)
  })
})
