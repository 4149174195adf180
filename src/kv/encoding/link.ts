/**
 * The link of a room: all that a device needs to join it, as text.
 *
 *   'hl1_' | base64url of: text room | text secret | varint count | text address …
 *            | after a move: u8 1 | varint count | former room …
 *            | if the last of those goes on: u8 2
 *            | u32 CRC-32C
 *   former room = u32 hash of its name | id128 cluster | varint index | varint timestamp
 *
 * Its characters need no escaping in a URL. A later release may add fields before the checksum,
 * which this one skips. A link contains the secret, so no error repeats any part of it.
 */
import * as advice from '../../base/advice.ts'
import { base64UrlDecode, base64UrlEncode } from '../../base/base64.ts'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { crc32c } from '../../base/checksum.ts'
import { HarmonyError } from '../../base/errors.ts'
import { isGuestLink } from '../../base/guest-link-text.ts'

/** A room from which the data have moved, and where its history ended for the new one. */
export interface FormerRoom {
  readonly room: number
  readonly cluster: string
  readonly index: number
  readonly at: number
  /** The data are only a copy, and this room goes on. Only the earliest room can be such a one. */
  readonly isSplit?: true
}

/**
 * How many former rooms a link lists. A device that has missed more moves has to leave and merge.
 */
export const formerRoomsMax = 4
const formerTag = 1
const splitTag = 2

export interface LinkedRoom {
  readonly room: string
  readonly secret: string
  /** Where its peers meet. */
  readonly signaling: readonly string[]
  /** The latest first. */
  readonly former?: readonly FormerRoom[]
}

const prefix = 'hl1_'
const checksumBytes = 4
/** A QR code holds 2,331 bytes at its usual level of error correction. The rest is for a URL. */
const lengthMax = 2000

/** @throws TOO_LARGE */
export function encodeLink({ room, secret, signaling, former = [] }: LinkedRoom): string {
  const writer = new ByteWriter().text(room).text(secret).varint(signaling.length)
  for (const address of signaling) writer.text(address)
  if (former.length > 0) writer.u8(formerTag).varint(former.length)
  for (const one of former) writer.u32(one.room).id128(one.cluster).varint(one.index).varint(one.at)
  if (former.at(-1)?.isSplit) writer.u8(splitTag)
  const link = prefix + base64UrlEncode(writer.u32(crc32c(writer.peek())).finish())
  if (link.length <= lengthMax) return link
  const message = `the link would have ${link.length} characters, and ${lengthMax} fit a QR code; give fewer or shorter addresses in via`
  throw new HarmonyError('TOO_LARGE', message)
}

/**
 * @param given A link, or a URL or fragment that ends in one, as behind a route: `#/game/hl1_…`.
 * @throws VALIDATION
 */
export function decodeLink(given: string): LinkedRoom {
  if (isGuestLink(given))
    throw new HarmonyError('VALIDATION', 'this is a guest link, which only openRoom takes; a peer needs the full link')
  if (!given.includes(prefix)) {
    const message = `this is no link of a room: those begin with "${prefix}", and ${advice.linkSource}`
    throw new HarmonyError('VALIDATION', message)
  }
  const words = given.trim().split(/[^\w-]/)
  const last = words.at(-1)!
  // The first occurrence counts, because the link's own characters may spell the prefix again.
  const link = words.length > 1 ? last.slice(last.indexOf(prefix)) : last
  const bytes =
    link.startsWith(prefix) && link.length <= lengthMax ? base64UrlDecode(link.slice(prefix.length)) : undefined
  const found = bytes && roomIn(bytes)
  if (found !== undefined) return found
  throw new HarmonyError('VALIDATION', 'this link is damaged or incomplete; copy all of it again')
}

function roomIn(bytes: Uint8Array): LinkedRoom | undefined {
  const end = bytes.length - checksumBytes
  if (end < 0 || new ByteReader(bytes, end).u32() !== crc32c(bytes, 0, 0, end)) return undefined
  const reader = new ByteReader(bytes, 0, end)
  const [room, secret] = [reader.text(), reader.text()]
  const signaling = Array.from({ length: reader.count(1) }, () => reader.text())
  const former = formerIn(new ByteReader(reader.rest()))
  return reader.done() ? { room, secret, signaling, ...(former.length > 0 && { former }) } : undefined
}

function formerIn(reader: ByteReader): readonly FormerRoom[] {
  if (reader.u8() !== formerTag) return []
  const read = () => ({ room: reader.u32(), cluster: reader.id128(), index: reader.varint(), at: reader.varint() })
  const former = Array.from({ length: reader.count(1) }, read)
  if (reader.failed) return []
  return reader.u8() === splitTag
    ? former.map(one => (one === former.at(-1) ? { ...one, isSplit: true } : one))
    : former
}

/** The hashes of the rooms that have moved to the room of this link, the latest first. */
export const movedRoomsOf = (link: string | undefined): number[] =>
  formerOf(link).flatMap(({ room, isSplit }) => (isSplit ? [] : [room]))

/** @param link As `encodeLink` has made it. A damaged one has no former rooms. */
export function formerOf(link: string | undefined): readonly FormerRoom[] {
  const bytes = link === undefined ? undefined : base64UrlDecode(link.slice(prefix.length))
  return (bytes && roomIn(bytes)?.former) ?? []
}
