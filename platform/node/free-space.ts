/** Tells hosts and witnesses how many bytes are free on the file system of their directory. */
import { spawnSync } from 'node:child_process'
import fs from 'node:fs'

/** A larger `bsize` may be the preferred size of a transfer, as on virtiofs and FUSE mounts. */
const usualBlockBytes = 4096
const unitsByDir = new Map<string, number>()

/**
 * @param withReserved Also counts the blocks that only root may use.
 * @returns `Infinity` if the file system reports no sizes.
 */
export function freeBytesOf(dir: string, withReserved = false): number {
  const found: fs.StatsFs & { readonly frsize?: number } = fs.statfsSync(dir)
  if (found.blocks === 0) return Number.POSITIVE_INFINITY
  return (withReserved ? found.bfree : found.bavail) * (found.frsize || unitOf(dir, found.bsize))
}

/** Linux counts blocks in units of `frsize`, which most versions of Node leave out. */
function unitOf(dir: string, bsize: number): number {
  if (process.platform !== 'linux' || bsize <= usualBlockBytes) return bsize
  if (!unitsByDir.has(dir)) {
    const { stdout } = spawnSync('stat', ['-f', '-c', '%S', '--', dir], { encoding: 'utf8', timeout: 2000 })
    unitsByDir.set(dir, Number(stdout) || bsize)
  }
  return unitsByDir.get(dir)!
}
