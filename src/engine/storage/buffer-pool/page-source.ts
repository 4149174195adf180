/**
 * The interface through which the buffer pool, which holds pages in memory, reads and writes them.
 * The page store (`page-file/page-store.ts`) implements it over a file.
 */
import type { Done } from '../../../platform.ts'

declare const brand: unique symbol
/** Logical page number, 1 to 2^32 - 2. */
export type PageId = number & { readonly [brand]: 'PageId' }
export const pageIdMax = 0xffff_fffe
/** The most that a source reads from its file at once. */
export const aheadBytesMax = 65_536

export interface PageSource {
  /** 512 to 65,536, a power of two. */
  readonly pageBytes: number
  /**
   * Fills `into` (`pageBytes` long) with the page's newest written content, after verifying its
   * checksum. May complete before it returns. Errors: CORRUPT (names the page and its location),
   * and those of the page file.
   * @param along A hint for reading ahead: this many pages with the following ids will probably be
   *   read soon; if negative, with the preceding ids. Default: 0.
   */
  read(page: PageId, into: Uint8Array, done: Done, along?: number): void
  /**
   * Copies the content before it returns: `bytes` is a frame and may change afterwards.
   * @param epoch The checkpoint that gets this content: the one being written, or the next one.
   * @param asIs Does not try to compress it. Default: false.
   */
  write(page: PageId, bytes: Uint8Array, epoch: 'closing' | 'current', asIs?: boolean): void
  /**
   * Gives the newly allocated `copy` the content that was last written for `page`, without reading
   * it. The copy is never written, and is in no checkpoint. `page` is written before its next copy.
   */
  copy?(page: PageId, copy: PageId): void
  allocate(): PageId
  free(page: PageId): void
}
