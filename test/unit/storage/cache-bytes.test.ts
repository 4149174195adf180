import { expect, it } from 'vitest'
import { cacheBytesOf as inBrowsers } from '../../../platform/browser/worker/host.ts'
import { cacheBytesOf as inNode } from '../../../platform/node/host.ts'

const mebibyte = 2 ** 20

it('in Node, the cache takes an eighth of the memory of the machine or its container, within bounds', () => {
  for (const [machine, container, expected] of [
    [4096, 0, 512],
    [4096, 2 ** 44, 512],
    [4096, 1024, 128],
    [65_536, 0, 1024],
    [65_536, 256, 64],
  ] as const) {
    expect(inNode(machine * mebibyte, container * mebibyte) / mebibyte).toBe(expected)
  }
  expect(inNode()).toBeGreaterThanOrEqual(64 * mebibyte)
})

it('in browsers, it follows the memory of the device, and phones have less', () => {
  const phone = 'Mozilla/5.0 (Linux; Android 10; K) Chrome/150.0.0.0 Mobile Safari/537.36'
  for (const [device, expected] of [
    [{ userAgent: 'Firefox' }, 64],
    [{ userAgent: 'Chrome', deviceMemory: 8 }, 256],
    [{ userAgent: 'Chrome', deviceMemory: 32 }, 256],
    [{ userAgent: 'Chrome', deviceMemory: 0.5 }, 32],
    [{ userAgent: phone, deviceMemory: 8 }, 64],
    [{ userAgent: phone, deviceMemory: 1 }, 32],
  ] as const) {
    expect(inBrowsers(device) / mebibyte).toBe(expected)
  }
})
