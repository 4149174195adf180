/** Saves the samples that tell of an expired room a wait of whole days, the unit of the flag. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from '@playwright/test'
import { root } from './markdown.ts'

/** Lets the room in the directory of a stopped witness expire. */
export async function expireRoomIn(dir: string): Promise<void> {
  const built = (await import(`${root}dist/node/index.js`)) as typeof import('../../platform/node/entry.ts')
  const server = await built.startSignalingServer({ port: 0, witness: { dir, limits: { expireAfterDays: 1e-6 } } })
  const list = [`${root}dist/node/cli.js`, 'witness', 'list', '--dir', dir]
  try {
    await expect.poll(async () => (await promisify(execFile)(process.execPath, list)).stdout).toMatch(/\bexpired\b/)
  } finally {
    await server.close()
  }
}
