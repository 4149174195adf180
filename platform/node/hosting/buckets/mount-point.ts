/**
 * Notices that the file system of a folder was unmounted. The folder would look empty then, and the
 * next mount would hide what is written to it.
 */
import { realpath, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { systemCode } from '../../storage/files.ts'

/** Of a path that need not exist yet. @throws The system's errors. */
export async function mountPointOf(path: string): Promise<string> {
  try {
    let point = await realpath(path)
    while (!(await isMountPoint(point))) point = dirname(point)
    return point
  } catch (error) {
    if (systemCode(error) !== 'ENOENT' || dirname(path) === path) throw error
    return mountPointOf(dirname(path))
  }
}

/** It compares with the parent, because a file system may get another number at each mount. */
export async function isMountPoint(path: string): Promise<boolean> {
  return dirname(path) === path || (await stat(path)).dev !== (await stat(dirname(path))).dev
}
