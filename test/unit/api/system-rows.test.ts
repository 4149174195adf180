/** Stores, files and released peers depend on these bytes. */
import { expect, test } from 'vitest'
import { type ByteRange, compareBytes } from '../../../src/base/bytes.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { rangesFor, rangesWithout, systemRangesFor, systemRows } from '../../../src/engine/raft-group/system-rows.ts'

const shown = (ranges: readonly ByteRange[]): string =>
  ranges.map(({ from, to }) => `${hexEncode(from!)}-${hexEncode(to!)}`).join(' ')

test('the table is in the order of its keys, and has none twice', () => {
  const keys = Object.values(systemRows).map(({ from }) => from)
  expect(keys.filter((key, i) => i > 0 && compareBytes(keys[i - 1]!, key) >= 0)).toEqual([])
})

test('each use has its ranges', () => {
  expect(shown(rangesFor('data'))).toBe('10-600001 600010-61')
  expect(shown(rangesFor('exported'))).toBe(
    '10-600001 600004-600005 60000701-60000702 60000b01-60000b02 60000d01-60000d02 600010-61',
  )
  expect(shown(rangesFor('replaced'))).toBe('10-600001 60000701-60000702 60000b01-60000b03 60000d01-60000d02 600010-61')
  expect(shown(rangesFor('replicated'))).toBe('10-600001 60000b01-60000b03 60000e03-60000e06 600010-61')
  expect(shown(rangesFor('counted'))).toBe('10-600000 60000b01-60000b02 60000e03-60000e06 600010-61')
  expect(shown(systemRangesFor('merged'))).toBe('600001-600002 600004-600005 60000701-60000702 60000b02-60000b03')
  expect(shown(rangesWithout('unsaved'))).toBe('10-60000c 60000d-60000f 600010-61')
})
