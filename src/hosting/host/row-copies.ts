/**
 * Keeps a copy of each room's row of the registry (its name, limits and encrypted secret) in the
 * room's directory. If the registry is lost, `rebuild-registry.ts` makes a new one from the copies.
 * A copy is a file beside the store, so a change of the row or of the host key opens no room.
 *
 *   8 bytes: start of the SHA-256 of the rest | a `RoomRow`, as an encoded value
 *
 * The file is not synced: after a power loss, the next wake mends it. A host of a cell that was
 * down has old limits and labels there until the room wakes.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, equalBytes } from '../../base/bytes.ts'
import { decodeValue } from '../../kv/encoding/value-decode.ts'
import { encodeValue } from '../../kv/encoding/value-encode.ts'
import type { HostKeys } from './host-keys.ts'
import type { LocalList } from './local-list.ts'
import type { HostDisk, RoomRow } from './ports.ts'
import type { Registry } from './registry.ts'

const checksumBytes = 8
/** In the local list: the fingerprint of the host key with which all rows were last copied. */
const copiedKey = ['copied']

const checksumOf = (bytes: Uint8Array): Uint8Array => sha256(bytes).subarray(0, checksumBytes)

export function encodeCopy(value: object): Uint8Array {
  const content = encodeValue(value)
  return concatBytes(checksumOf(content), content)
}

/** Undefined if the file is missing or damaged. */
export function decodeCopy<T>(bytes: Uint8Array | undefined): T | undefined {
  if (bytes === undefined) return undefined
  const content = bytes.subarray(checksumBytes)
  if (!equalBytes(checksumOf(content), bytes.subarray(0, checksumBytes))) return undefined
  const decoded = decodeValue(content)
  return decoded.ok ? (decoded.value as T) : undefined
}

/** Undefined if the copy is missing, damaged, or of another room. @throws STORAGE_LOST */
export function copiedRow(disk: HostDisk, id: string): RoomRow | undefined {
  const row = decodeCopy<RoomRow>(disk.readRow(id))
  return row?.id === id ? row : undefined
}

/**
 * Returns false after a failure. The room works without the copy, and its next wake tries again.
 */
export function copyRow(disk: HostDisk, row: RoomRow): boolean {
  if (row.state === 'creating') return true
  const bytes = encodeCopy(row)
  try {
    const present = disk.readRow(row.id)
    if (present === undefined ? disk.has(row.id) : !equalBytes(present, bytes)) disk.writeRow(row.id, bytes)
    return true
  } catch {
    return false
  }
}

/**
 * Copies the rows of all rooms, but only after a change of the host key, or in a directory of
 * release 0.3.
 */
export async function copyAllRows(disk: HostDisk, registry: Registry, list: LocalList, keys: HostKeys): Promise<void> {
  const [fingerprint] = keys.fingerprints
  if ((await list.db.get(copiedKey)) === fingerprint) return
  let isComplete = true
  for await (const row of registry.rows()) if (!copyRow(disk, row)) isComplete = false
  if (isComplete) await list.db.put(copiedKey, fingerprint)
}
