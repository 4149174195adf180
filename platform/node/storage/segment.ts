/**
 * One segment of a log: a file of fixed size, allocated and zeroed before its first use, so that a
 * sync writes only the appended bytes (measured: 84 to 137 µs instead of 140 to 224).
 *
 * File `<log>.<number, at least 8 digits>.log`; format, integers little-endian:
 *        0     8  magic "HrmyLog\n"
 *        8     4  format version, 1
 *       12     4  CRC-32C of bytes 0…63 with zeros here
 *       16     8  log offset of the first data byte
 *       24     8  data bytes in this file
 *       32     8  number, as in the name
 *       40    24  zeros
 *     4096     …  data; zeros where nothing was appended
 *
 * A segment is created under a name ending in `.new`, filled, synced and renamed, and the directory
 * is synced, before the log uses it. So a file with the final name is complete, and a short file or
 * a wrong head means damage.
 *
 * Closing a log releases space that was allocated ahead: a file with the same content and less free
 * space replaces the last segment (`replaceSegment`).
 *
 * Filling 16 MiB took 75 to 470 ms on a busy disk. So segments are prepared ahead of time in
 * another thread (`prepareSegment`), and only a log that fills up faster has to wait for its next
 * segment.
 *
 * To shrink a segment, a smaller file replaces it. It is not cut, because a segment that is shorter
 * than its head says is damaged. Its head is not rewritten in place, because a torn head would cost
 * the whole log.
 */
import { join } from 'node:path'
import { ByteReader, ByteWriter } from '../../../src/base/byte-codec.ts'
import { equalBytes, firstNonZero } from '../../../src/base/bytes.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { giveBackMemory, takeMemory } from '../../../src/base/spare-memory.ts'
import { damagedStorage } from '../../../src/base/storage-errors.ts'
import { renameDurably } from './durable-rename.ts'
import { type Files, zeros } from './files.ts'

export const headBytes = 4096
const usedHeadBytes = 64
const smallPieceBytes = 16 * 1024
const magic = new Uint8Array([0x48, 0x72, 0x6d, 0x79, 0x4c, 0x6f, 0x67, 0x0a])
const version = 1
const aheadForm = /^[a-z0-9-]{1,32}\.\d{8,15}\.ahead\.new$/
const numberForm = /^([a-z0-9-]{1,32})\.(\d{8,15})\.log$/

export interface LogPlace {
  readonly files: Files
  readonly directory: string
  readonly name: string
  /** Segments stop doubling at this size, unless one append needs more. */
  readonly segmentBytesMax?: number | undefined
}

export interface Segment {
  readonly number: number
  readonly path: string
  /** Log offset of the first data byte. */
  readonly base: number
  readonly dataBytes: number
  readonly file: number
}

export const segmentEnd = (segment: Segment): number => segment.base + segment.dataBytes

/** Parses a file name; undefined if it is not a segment's. */
export function parseSegmentName(fileName: string): { readonly log: string; readonly number: number } | undefined {
  const parts = numberForm.exec(fileName)
  return parts === null ? undefined : { log: parts[1]!, number: Number(parts[2]) }
}

/** Whether the file is a segment whose preparation was interrupted. */
export const isUnfinishedSegment = (fileName: string): boolean => aheadForm.test(fileName)

const segmentPath = (directory: string, log: string, number: number): string =>
  join(directory, `${log}.${String(number).padStart(8, '0')}.log`)

/** @throws The system's errors, after removing the unfinished file. */
export function createSegment(
  files: Files,
  directory: string,
  log: string,
  fields: Pick<Segment, 'number' | 'base' | 'dataBytes'>,
  content: Uint8Array = new Uint8Array(0),
): Segment {
  const { number, base, dataBytes } = fields
  const path = segmentPath(directory, log, number)
  const unfinished = `${path}.new`
  const file = files.open(unfinished, 'new')
  try {
    files.write(file, encodeHead(fields), 0)
    if (content.length > 0) files.write(file, content, headBytes)
    writeZeros(files, file, headBytes + content.length, headBytes + dataBytes)
    files.datasyncNow(file)
    renameDurably(unfinished, path, files)
    return { number, path, base, dataBytes, file }
  } catch (error) {
    files.close(file)
    try {
      files.remove(unfinished)
    } catch {
      // The next opening of the directory removes it.
    }
    throw error
  }
}

/**
 * Replaces `old` by a file of another size with the log's bytes from `from` to `to`. A crash leaves
 * one or the other.
 * @throws The system's errors. `old` is closed in any case.
 */
export function replaceSegment(
  { files, directory, name }: LogPlace,
  old: Segment,
  { from, to, dataBytes }: { readonly from: number; readonly to: number; readonly dataBytes: number },
): Segment {
  const content = new Uint8Array(to - from)
  try {
    const read = files.read(old.file, content, headBytes + from - old.base)
    if (read < content.length) throw damaged(old.path, 'it became shorter while it was open')
  } finally {
    files.close(old.file)
  }
  return createSegment(files, directory, name, { number: old.number, base: from, dataBytes }, content)
}

/** A filled and synced segment, named `<log>.<number>.ahead.new` until it is used. */
export interface PreparedSegment extends Segment {
  readonly unfinished: string
}

/**
 * Calls back with undefined if preparing failed. The log then creates the segment when it needs it,
 * and reports the error.
 * @param appendBytes The size of the log's recent appends.
 */
export function prepareSegment(
  files: Files,
  directory: string,
  log: string,
  fields: Pick<Segment, 'number' | 'base' | 'dataBytes'>,
  appendBytes: number,
  done: (prepared: PreparedSegment | undefined) => void,
): void {
  const path = segmentPath(directory, log, fields.number)
  const unfinished = path.replace(/\.log$/, '.ahead.new')
  let file: number
  try {
    file = files.open(unfinished, 'new')
  } catch {
    return done(undefined)
  }
  const prepared: PreparedSegment = { ...fields, path, file, unfinished }
  const giveUp = (): void => {
    discardPrepared(files, prepared)
    done(undefined)
  }
  try {
    files.write(file, encodeHead(fields), 0)
  } catch {
    return giveUp()
  }
  const zeroed = (failed: unknown): void => {
    if (failed !== undefined) return giveUp()
    files.datasync(file, error => (error === undefined ? done(prepared) : giveUp()))
  }
  // Linux caches a file in pieces as large as the writes that have made them, and each later append
  // and sync works through a whole piece. But small pieces would be too slow for a log that fills
  // quickly, because each takes a turn of the event loop.
  const pieceBytes = appendBytes <= smallPieceBytes / 16 ? smallPieceBytes : zeros.length
  files.zero(file, headBytes, headBytes + fields.dataBytes, zeroed, pieceBytes)
}

/** @throws The system's errors. */
export function usePrepared(files: Files, prepared: PreparedSegment): Segment {
  const { number, path, base, dataBytes, file, unfinished } = prepared
  renameDurably(unfinished, path, files)
  return { number, path, base, dataBytes, file }
}

export function discardPrepared(files: Files, { file, unfinished }: PreparedSegment): void {
  files.close(file)
  try {
    files.remove(unfinished)
  } catch {
    // The next opening of the directory removes it.
  }
}

function writeZeros(files: Files, file: number, from: number, to: number): void {
  for (let at = from; at < to; at += zeros.length)
    files.write(file, zeros.subarray(0, Math.min(zeros.length, to - at)), at)
}

/** Overwrites non-zero bytes with zeros, and returns whether there were any. */
export function erase(files: Files, file: number, from: number, to: number): boolean {
  const window = takeMemory(zeros.length)
  let changed = false
  for (let at = from; at < to; at += zeros.length) {
    const part = window.subarray(0, Math.min(zeros.length, to - at))
    const read = files.read(file, part, at)
    if (firstNonZero(part, 0, read) === read) continue
    files.write(file, zeros.subarray(0, part.length), at)
    changed = true
  }
  giveBackMemory(window)
  return changed
}

/** Writes back what it reads, so that the next sync covers it. */
export function rewriteBytes(files: Files, file: number, from: number, to: number): void {
  const window = takeMemory(Math.min(zeros.length, to - from))
  for (let at = from; at < to; at += window.length) {
    const part = window.subarray(0, to - at)
    files.read(file, part, at)
    files.write(file, part, at)
  }
  giveBackMemory(window)
}

/** @throws HarmonyError CORRUPT or VERSION_MISMATCH, or the system's errors. */
export function openSegment(files: Files, directory: string, log: string, number: number): Segment {
  const path = segmentPath(directory, log, number)
  const file = files.open(path, 'existing')
  try {
    const head = new Uint8Array(usedHeadBytes)
    const read = files.read(file, head, 0)
    const fields = read === head.length ? decodeHead(head) : 'damaged'
    if (fields === 'newer') {
      throw new HarmonyError(
        'VERSION_MISMATCH',
        `${path} was written by a newer version of HarmonyDB: upgrade this one`,
      )
    }
    if (fields === 'damaged' || fields.number !== number)
      throw damaged(path, 'its first bytes are not those of a log segment')
    const wholeBytes = headBytes + fields.dataBytes
    const size = files.size(file)
    if (size < wholeBytes) throw damaged(path, `it has ${size} bytes and should have ${wholeBytes}: it was truncated`)
    return { number, path, base: fields.base, dataBytes: fields.dataBytes, file }
  } catch (error) {
    files.close(file)
    throw error
  }
}

export function damaged(path: string, how: string): HarmonyError {
  return damagedStorage(`${path} is damaged: ${how}`)
}

interface Head {
  readonly number: number
  readonly base: number
  readonly dataBytes: number
}

function encodeHead({ number, base, dataBytes }: Head): Uint8Array {
  const writer = new ByteWriter(headBytes).raw(magic).u32(version).u32(0).u64(base).u64(dataBytes).u64(number)
  writer.raw(new Uint8Array(headBytes - writer.length))
  const bytes = writer.finish()
  new DataView(bytes.buffer).setUint32(12, crc32c(bytes, 0, 0, usedHeadBytes), true)
  return bytes
}

function decodeHead(bytes: Uint8Array): Head | 'damaged' | 'newer' {
  const reader = new ByteReader(bytes)
  if (!equalBytes(reader.raw(magic.length), magic)) return 'damaged'
  const found = reader.u32()
  const checksum = reader.u32()
  const blank = bytes.slice()
  blank.fill(0, 12, 16)
  if (checksum !== crc32c(blank)) return 'damaged'
  if (found > version) return 'newer'
  const head = { base: reader.u64(), dataBytes: reader.u64(), number: reader.u64() }
  return reader.failed || head.dataBytes === 0 ? 'damaged' : head
}
