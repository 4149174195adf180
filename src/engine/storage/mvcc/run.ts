/**
 * A run of the history (`mvcc.ts`) is an immutable B+ tree of superseded versions in the page file.
 * This file has its description: the times that it covers, and the pages to free when it is
 * deleted. The checkpoint's metadata lists the descriptions (`storage/meta.ts`).
 *
 * Format of a description, an overflow chain (`btree/overflow.ts`):
 *   u8 2 | varint groups, each varint group, u64 from, u64 before, u64 to
 *   | u32 root | varint pages, u32 each
 *   | varint chains of long values, each u32 first page, u32 bytes in it
 * The pages are those of the tree, and of chains that belong to its own keys.
 *
 * The time bounds are here because the checkpoint's metadata has no room for them.
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import type { SupersededChain } from './superseded-rows.ts'

const format = 2

/**
 * The interval that a run covers for one Raft group: it has every version with `before` < end ≤
 * `to`. Times are timestamps of the group's commits.
 */
export interface GroupBounds {
  /** The group's horizon when this description was written. That of the newest run is in force. */
  readonly from: number
  readonly before: number
  readonly to: number
}

/** A value of `from`: the group's state was replaced or removed, so no past time can be read. */
export const historyEnded = Number.MAX_SAFE_INTEGER

export interface RunContent {
  readonly groups: ReadonlyMap<number, GroupBounds>
  readonly root: PageId
  readonly pages: readonly PageId[]
  readonly chains: readonly SupersededChain[]
}

export interface Run extends RunContent {
  /** Where its description is. */
  readonly description: SupersededChain
  /** All its pages, uncompressed. */
  readonly bytes: number
}

export function encodeRun({ groups, root, pages, chains }: RunContent): Uint8Array {
  const writer = new ByteWriter(64 + 32 * groups.size + 4 * pages.length + 8 * chains.length)
  writer.u8(format).varint(groups.size)
  for (const [group, { from, before, to }] of groups) writer.varint(group).u64(from).u64(before).u64(to)
  writer.u32(root).varint(pages.length)
  for (const page of pages) writer.u32(page)
  writer.varint(chains.length)
  for (const { first, total } of chains) writer.u32(first).u32(total)
  return writer.finish()
}

/** Never throws. Undefined: malformed. */
export function decodeRun(bytes: Uint8Array): RunContent | undefined {
  const reader = new ByteReader(bytes)
  if (reader.u8() !== format) return undefined
  const groups = new Map<number, GroupBounds>()
  for (let left = reader.count(25); left > 0; left--)
    groups.set(reader.varint(), { from: reader.u64(), before: reader.u64(), to: reader.u64() })
  const root = reader.u32() as PageId
  const pages: PageId[] = []
  for (let left = reader.count(4); left > 0; left--) pages.push(reader.u32() as PageId)
  const chains: SupersededChain[] = []
  for (let left = reader.count(8); left > 0; left--) chains.push({ first: reader.u32() as PageId, total: reader.u32() })
  const isOrdered = [...groups.values()].every(({ before, to }) => before <= to)
  const sound = isOrdered && pages.includes(root) && chains.every(({ first, total }) => first > 0 && total > 0)
  return reader.done() && sound ? { groups, root, pages, chains } : undefined
}

export function withSize(content: RunContent, description: SupersededChain, pageBytes: number): Run {
  let pages = content.pages.length + pagesOf(description, pageBytes)
  for (const chain of content.chains) pages += pagesOf(chain, pageBytes)
  return { ...content, description, bytes: pages * pageBytes }
}

/** Roughly: index pages of long chains are left out. */
const pagesOf = ({ total }: SupersededChain, pageBytes: number): number => Math.ceil(total / (pageBytes - 8))
