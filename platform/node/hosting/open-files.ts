/** Compares the process's limit of open files with what the awake rooms of a host need. */
import { execFileSync } from 'node:child_process'
import fs from 'node:fs'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { HostLimits } from '../../../src/hosting/host/types.ts'

/** Its lock, log and pages, and one connection. */
const filesForRoom = 4
const filesForHost = 64

/** NaN if there is none, or the system does not tell. */
function openFilesMax(): number {
  try {
    if (process.platform !== 'linux') return Number(execFileSync('/bin/sh', ['-c', 'ulimit -n'], { encoding: 'utf8' }))
    return Number(/^Max open files +(\d+)/m.exec(fs.readFileSync('/proc/self/limits', 'latin1'))?.[1])
  } catch {
    return Number.NaN
  }
}

export function openFilesWarning(
  { awakeMax, roomsMax }: Pick<HostLimits, 'awakeMax' | 'roomsMax'>,
  limit = openFilesMax(),
): HarmonyError | undefined {
  const rooms = Math.min(awakeMax, roomsMax)
  const needed = filesForHost + filesForRoom * rooms
  if (!(limit < needed)) return undefined
  const message = `the limit of open files is ${limit}, but ${rooms} awake rooms with one connection each need ${needed}. Raise it (ulimit -n, LimitNOFILE), or lower awakeMax (--awake-max)`
  return new HarmonyError('VALIDATION', message)
}
