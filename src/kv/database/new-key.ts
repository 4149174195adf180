/**
 * Keys that no other call generates, on any device: for timers, and for commits that may repeat.
 */
import { hexEncode } from '../../base/hex.ts'
import type { Random } from '../../platform.ts'
import type { Data } from '../ports/ports.ts'

let generated = 0

export function newKey(core: Data, random: Random | undefined): string {
  // Some tools have no source of randomness. The id of their peer is random.
  if (random === undefined)
    return `${core.statusSnapshot().cluster.self}-${Math.floor(core.clock.wall()).toString(36)}-${generated++}`
  const bytes = new Uint8Array(16)
  random.fill(bytes)
  return hexEncode(bytes)
}
