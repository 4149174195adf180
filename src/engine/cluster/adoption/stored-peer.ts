/**
 * Reads the store of a peer that does not run, such as that of a closed tab. Opening cuts a torn
 * tail of the log, as the owner would. It does not create, repair or replace a store: an empty or
 * damaged store, or one of another format, stays as it is.
 */
import type { PeerId } from '../../../base/ids.ts'
import type { Completion, Directory, SlotEntry } from '../../../platform.ts'
import { pairsIn } from '../../recovery/files.ts'
import { closeFiles, openStore, type Store, type StoreOptions } from '../../recovery/store.ts'
import { openSuperblock } from '../../storage/page-file/superblock.ts'
import { entryOfStore } from './slot-list.ts'

/** Small, because such a store serves no client reads. */
const cacheBytesMax = 8 * 1024 * 1024

type OwnStoreOptions = Pick<StoreOptions, 'platform' | 'cacheBytes'>

export const optionsFor = (directory: Directory, { platform, cacheBytes }: OwnStoreOptions): StoreOptions => ({
  directory,
  platform,
  cacheBytes: Math.min(cacheBytes, cacheBytesMax),
  refuseDamaged: true,
})

export function openIfStored(
  directory: Directory,
  options: OwnStoreOptions,
  done: Completion<Store | undefined>,
): void {
  readStoredPeer(directory, found => {
    if (!found.ok) done(found)
    else if (found.value !== undefined) openStore(optionsFor(directory, options), done)
    else done({ ok: true, value: undefined })
  })
}

/** Makes the entry of a store that the list of slots lacks. Undefined if the store is empty. */
export function readSlotEntry(
  directory: Directory,
  options: OwnStoreOptions,
  done: Completion<SlotEntry | undefined>,
): void {
  openIfStored(directory, options, store => {
    if (!store.ok) return done(store)
    if (store.value === undefined) return done({ ok: true, value: undefined })
    const entry = entryOfStore(store.value, 0)
    closeFiles(store.value, () => done({ ok: true, value: entry }))
  })
}

/** Undefined: there is no store. Reads the superblock alone, because opening would create one. */
export function readStoredPeer(directory: Directory, done: Completion<PeerId | undefined>): void {
  directory.list(names => {
    if (!names.ok) return done(names)
    const [{ pages: name }, older] = pairsIn(names.value)
    if (!names.value.includes(name)) return done({ ok: true, value: undefined })
    directory.openPages(name, pages => {
      if (!pages.ok) return done(pages)
      openSuperblock(pages.value, directory.encryption, opened => {
        pages.value.close(() => {
          if (!opened.ok) return done(opened)
          const { current } = opened.value
          const hasLog = current !== undefined && (current.durableLsn !== 0 || current.root !== undefined)
          done({ ok: true, value: hasLog || older !== undefined ? current?.peerId : undefined })
        })
      })
    })
  })
}
