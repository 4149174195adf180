import { describe, expect, test } from 'vitest'
import type { OpenOptions } from '../../../src/api/types.ts'
import { rooms } from '../../../src/app/assembly/rooms.ts'
import { leaseDriftMaxOf, openOptions } from '../../../src/kv/database/options/open-options.ts'

describe('leaseReads', () => {
  test.each<[OpenOptions['leaseReads'], number | undefined]>([
    [undefined, undefined],
    [false, undefined],
    [true, 2],
    [{}, 2],
    [{ driftMax: 1 }, 1],
    [{ driftMax: 4 }, 4],
  ])('%j allows for clocks %s times as fast', (given, driftMax) => {
    expect(leaseDriftMaxOf(given)).toBe(driftMax)
    expect(openOptions({ name: 'a', leaseReads: given as boolean }, rooms)).toMatchObject({ name: 'a' })
  })

  test.each([0, 0.99, 4.01, Number.NaN, Number.POSITIVE_INFINITY, '2', null])('driftMax %s is refused', driftMax => {
    const leaseReads = { driftMax } as { driftMax: number }
    expect(() => openOptions({ name: 'a', leaseReads }, rooms)).toThrow(
      'leaseReads.driftMax must be a number from 1 to 4',
    )
  })

  test('what is no object is refused', () => {
    expect(() => openOptions({ name: 'a', leaseReads: 3 as unknown as boolean }, rooms)).toThrow('leaseReads must be')
  })
})
