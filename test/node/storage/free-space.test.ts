/** Free space on mounts whose `bsize` is not the unit of their counts. */
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { afterEach, expect, test, vi } from 'vitest'
import { freeBytesOf } from '../../../platform/node/free-space.ts'

afterEach(() => void vi.restoreAllMocks())
const virtiofs = { blocks: 1000, bavail: 10, bfree: 20, bsize: 2 ** 24 }

test('frsize is the unit where Node tells it', () => {
  vi.spyOn(fs, 'statfsSync').mockReturnValue({ ...virtiofs, frsize: 512 } as never)
  expect([freeBytesOf(tmpdir()), freeBytesOf(tmpdir(), true)]).toEqual([5120, 10_240])
})

test.runIf(process.platform === 'linux')('otherwise the system is asked for it', () => {
  vi.spyOn(fs, 'statfsSync').mockReturnValue(virtiofs as never)
  expect(freeBytesOf(tmpdir())).toBeLessThan(10 * virtiofs.bsize)
})
