/**
 * Blobs and Files in values. Encoding is synchronous, and reading a Blob is not. So this remembers
 * the contents that are known, and the encoder leaves a gap for each other one.
 *
 * BLOB1  A value with gaps is never stored or sent: `filled` comes first.
 * BLOB2  Equal Blobs are decoded to one object, as long as that is in use. They cannot change, so
 *        callers can share it, and comparisons of results find it unchanged.
 *
 * Remembering the content of a decoded Blob takes twice the memory, but keeps updates, comparisons
 * and exports synchronous.
 */

import { copyBytes, equalBytes } from '../../base/bytes.ts'
import { crc32c } from '../../base/checksum.ts'
import { HarmonyError, messageOf } from '../../base/errors.ts'
import type { WeakValues } from '../../platform.ts'
import { headOf, versioned } from './document-head.ts'
import { blobFormatVersion } from './value-format.ts'

/** The part of `Blob` and `File` that is used. The core is compiled without a platform's types. */
export interface BlobLike {
  readonly size: number
  readonly type: string
  readonly name?: string
  readonly lastModified?: number
  /** Missing in older versions of jsdom. */
  arrayBuffer?(): Promise<ArrayBuffer>
}

interface BlobReader {
  readonly result: ArrayBuffer
  readonly error: unknown
  onload(): void
  onerror(): void
  readAsArrayBuffer(blob: BlobLike): void
}

export interface BlobHead {
  readonly type: string
  /** Undefined for a Blob that is no File. */
  readonly file: { readonly name: string; readonly lastModified: number } | undefined
}

const classes = globalThis as unknown as {
  readonly Blob?: new (parts: readonly Uint8Array[], options: object) => BlobLike
  readonly File?: new (parts: readonly Uint8Array[], name: string, options: object) => BlobLike
  readonly FileReader?: new () => BlobReader
}

/** Also true for a Blob of another realm, of a derived class, or of a simulated DOM. */
export function isBlob(value: object): value is BlobLike {
  const tag = Object.prototype.toString.call(value)
  const blob = value as BlobLike & { readonly slice?: unknown }
  const isTagged = tag === '[object Blob]' || tag === '[object File]'
  if (typeof blob.arrayBuffer !== 'function') return isTagged && !!classes.FileReader && hasSizeAndType(blob)
  // The classes of happy-dom have no tag.
  return isTagged || (typeof blob.slice === 'function' && hasSizeAndType(blob))
}

const hasSizeAndType = ({ size, type }: BlobLike): boolean =>
  Number.isInteger(size) && size >= 0 && typeof type === 'string'

export function headOfBlob(blob: BlobLike): BlobHead {
  const { type, name, lastModified } = blob
  const isFile = typeof name === 'string' && typeof lastModified === 'number'
  return { type, file: isFile ? { name, lastModified } : undefined }
}

const contents = new WeakMap<BlobLike, Uint8Array>()
const readings = new WeakMap<BlobLike, Promise<Uint8Array>>()

/** Undefined unless the Blob was decoded, or has been read for a write. */
export const contentOfBlob = (blob: BlobLike): Uint8Array | undefined => contents.get(blob)

let decoded: WeakValues<BlobLike> | undefined

/**
 * Makes equal Blobs decode to one object (BLOB2). That needs weak references, so simulations leave
 * it off: no run may depend on the garbage collector.
 */
export function shareDecodedBlobs(create: () => WeakValues<BlobLike>): void {
  decoded ??= create()
}

export function areEqualBlobs(a: BlobLike, b: BlobLike): boolean {
  const [one, other] = [contents.get(a), contents.get(b)]
  const isAlike = a.type === b.type && a.name === b.name && a.lastModified === b.lastModified
  return isAlike && one !== undefined && other !== undefined && equalBytes(one, other)
}

/**
 * Returns a Blob with this content, shared if possible. Undefined if the platform lacks the class.
 * @param taken Counts the Blobs of the same value so far: a Set must keep two equal ones apart.
 */
export function blobOf(head: BlobHead, bytes: Uint8Array, taken?: Map<string, number>): BlobLike | undefined {
  if (decoded === undefined) return newBlob(head, bytes)
  const { type, file } = head
  const kind = JSON.stringify([bytes.length, crc32c(bytes), type, file?.name, file?.lastModified])
  const count = taken?.get(kind) ?? 0
  taken?.set(kind, count + 1)
  const id = `${count}${kind}`
  const known = decoded.get(id)
  if (known !== undefined && equalBytes(contents.get(known)!, bytes)) return known
  const blob = newBlob(head, bytes)
  if (blob !== undefined) decoded.set(id, blob, bytes.length)
  return blob
}

/** Like `blobOf`, but always another object. */
export function newBlob({ type, file }: BlobHead, bytes: Uint8Array): BlobLike | undefined {
  const { Blob, File } = classes
  const own = copyBytes(bytes, 0, bytes.length)
  const blob =
    file === undefined
      ? Blob && new Blob([own], { type })
      : File && new File([own], file.name, { type, lastModified: file.lastModified })
  if (blob !== undefined) contents.set(blob, own)
  return blob
}

/** Where the content of a Blob belongs in an encoded value. */
export interface Gap {
  readonly at: number
  readonly size: number
  readonly blob: BlobLike
}

const gaps = new WeakMap<Uint8Array, readonly Gap[]>()

export const leaveGaps = (value: Uint8Array, left: readonly Gap[]): void => void gaps.set(value, left)

/** Undefined if the value is whole. Copies and views of a value know nothing of its gaps. */
export const gapsIn = (value: Uint8Array): readonly Gap[] | undefined => gaps.get(value)

/** Whether an encoded value or document has a Blob. */
export function hasBlob(value: Uint8Array): boolean {
  return value[value[0] === versioned ? headOf(value, 0, value.length).from : 0] === blobFormatVersion
}

type Op = { readonly key?: Uint8Array; readonly value?: Uint8Array }

export const hasBlobs = (ops: readonly Op[]): boolean => ops.some(isBlobWrite)

const isBlobWrite = ({ value }: Op): boolean => value !== undefined && hasBlob(value)

/**
 * Reads the Blobs of an encoded value into its gaps. Undefined if it has none.
 * @throws INVALID_VALUE
 */
export function filled(value: Uint8Array): Promise<void> | undefined {
  const left = gaps.get(value)
  if (left === undefined) return undefined
  const filling = left.map(async gap => value.set(await read(gap), gap.at))
  return Promise.all(filling).then(() => void gaps.delete(value))
}

function read({ blob, size }: Gap): Uint8Array | Promise<Uint8Array> {
  const known = contents.get(blob) ?? readings.get(blob)
  if (known !== undefined) return known
  const reading = readWhole(blob, size).finally(() => readings.delete(blob))
  readings.set(blob, reading)
  return reading
}

async function readWhole(blob: BlobLike, size: number): Promise<Uint8Array> {
  try {
    const bytes = new Uint8Array(await (blob.arrayBuffer?.() ?? readWithReader(blob)))
    if (bytes.length !== size) throw new Error(`it has ${bytes.length} bytes, not ${size}`)
    contents.set(blob, bytes)
    return bytes
  } catch (cause) {
    const what = blob.name === undefined ? 'a Blob' : `the File ${JSON.stringify(blob.name)}`
    const message = `${what} cannot be read (${messageOf(cause)}); if its file was changed or removed, choose it again`
    throw new HarmonyError('INVALID_VALUE', message, { cause })
  }
}

function readWithReader(blob: BlobLike): Promise<ArrayBuffer> {
  return new Promise((resolve, reject) => {
    const reader = new classes.FileReader!()
    reader.onload = () => resolve(reader.result)
    reader.onerror = () => reject(reader.error)
    reader.readAsArrayBuffer(blob)
  })
}
