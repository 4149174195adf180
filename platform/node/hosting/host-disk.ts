/**
 * The directory of a host:
 *
 *   register/              which rooms there are
 *   local/                 which of them this host has to wake. Its lock is that of the host.
 *   rooms.summary          what else a rebuild needs of the registry
 *   rooms/3f/3f09…c2/      a room, by its id. 256 folders keep each listing short.
 *   rooms/3f/3f09…c2/.row  a copy of its row in the registry
 */
import fs from 'node:fs'
import { dirname, join } from 'node:path'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { isId128 } from '../../../src/base/ids.ts'
import type { HostDisk } from '../../../src/hosting/host/ports.ts'
import { freeBytesOf } from '../free-space.ts'
import { openDirectory } from '../storage/directory.ts'
import { renameDurably } from '../storage/durable-rename.ts'
import { exists, storageError, systemCode, systemFiles } from '../storage/files.ts'
import { takeLock } from '../storage/lock.ts'
import { namesIn } from '../storage/stored-database.ts'

const rowFile = '.row'
const summaryFile = 'rooms.summary'
const damagedSuffix = '.damaged'

/** @param dir An absolute path. */
export function hostDiskIn(dir: string): HostDisk {
  const rooms = join(dir, 'rooms')
  const pathOf = (name: string): string => (isId128(name) ? join(rooms, name.slice(0, 2), name) : join(dir, name))
  return {
    pathOf,
    has(name) {
      try {
        return exists(pathOf(name))
      } catch (cause) {
        throw storageError(cause, `looking for ${pathOf(name)}`)
      }
    },
    freeBytes: () => freeBytesIn(dir),
    hasRooms: () => namesIn(rooms).some(folder => namesIn(join(rooms, folder)).some(isId128)),
    roomIds: () =>
      namesIn(rooms)
        .flatMap(folder => namesIn(join(rooms, folder)).filter(isId128))
        .sort(),
    readRow: id => readIfPresent(join(pathOf(id), rowFile)),
    writeRow: (id, bytes) => replaceFile(join(pathOf(id), rowFile), bytes),
    readSummary: () => readIfPresent(join(dir, summaryFile)),
    writeSummary: bytes => replaceFile(join(dir, summaryFile), bytes),
    open: name =>
      new Promise((resolve, reject) =>
        openDirectory(pathOf(name), result => (result.ok ? resolve(result.value) : reject(result.error))),
      ),
    remove: async name => {
      remove(pathOf(name) + damagedSuffix)
      remove(pathOf(name))
    },
    setAside: async name => setAside(pathOf(name)),
  }
}

function freeBytesIn(dir: string): number {
  try {
    return freeBytesOf(dir, process.getuid?.() === 0)
  } catch {
    return Number.POSITIVE_INFINITY
  }
}

function readIfPresent(path: string): Uint8Array | undefined {
  try {
    return new Uint8Array(fs.readFileSync(path))
  } catch (cause) {
    if (systemCode(cause) === 'ENOENT' || systemCode(cause) === 'ENOTDIR') return undefined
    throw storageError(cause, `reading ${path}`)
  }
}

/** For files that a host can rebuild, so that a sync would only slow its rooms down. */
function replaceFile(path: string, bytes: Uint8Array): void {
  try {
    fs.writeFileSync(`${path}.new`, bytes, { mode: 0o600 })
    fs.renameSync(`${path}.new`, path)
  } catch (cause) {
    throw storageError(cause, `writing ${path}`)
  }
}

function setAside(path: string): string {
  const aside = path + damagedSuffix
  remove(aside)
  try {
    renameDurably(path, aside)
    return aside
  } catch (cause) {
    throw storageError(cause, `renaming ${path}`)
  }
}

/** Unlike `deleteDatabase`, this removes a damaged directory too. The registry is authoritative. */
function remove(path: string): void {
  try {
    const found = fs.statSync(path, { throwIfNoEntry: false })
    if (found === undefined) return
    // A command may have opened the store.
    if (found.isDirectory()) takeLock(path).release()
    fs.rmSync(path, { recursive: true, force: true })
    systemFiles.syncDirectory(dirname(path))
  } catch (cause) {
    throw isHarmonyError(cause) ? cause : storageError(cause, `removing ${path}`)
  }
}
