/**
 * Detects a disk that hangs. Such a disk reports no error, so its only sign is a sync that does not
 * end. This wraps a directory, and tracks the running syncs of every file: the log, the pages, an
 * incoming snapshot. To keep syncs cheap, starting one reads no clock. Its time counts from the
 * first call of `longestMs` that finds it running.
 */
import type { Completion, Directory, PageFile } from '../../platform.ts'

type Synced = Pick<PageFile, 'sync'>
type Kind = 'log' | 'pages'

export class SyncWatch {
  /** The wrapped directory. Only files opened through it are watched. */
  readonly directory: Directory
  /** The files with a running sync, and when `longestMs` first found it. */
  private readonly running = new Map<Synced, { readonly kind: Kind; sinceMs?: number }>()

  constructor(directory: Directory) {
    const watching =
      <File extends Synced>(kind: Kind, done: Completion<File>): Completion<File> =>
      opened => {
        if (opened.ok) this.watch(opened.value, kind)
        done(opened)
      }
    this.directory = {
      encryption: directory.encryption,
      openLog: (name, done) => directory.openLog(name, watching('log', done)),
      openPages: (name, done) => directory.openPages(name, watching('pages', done)),
      list: done => directory.list(done),
      remove: (name, done, isReplaced) => directory.remove(name, done, isReplaced),
      eraseReplaced: directory.eraseReplaced?.bind(directory),
      close: done => directory.close(done),
    }
  }

  /** 0 if no sync of such a file is running. Call it at short intervals. */
  longestMs(nowMs: number): Readonly<Record<Kind, number>> {
    const longest = { log: 0, pages: 0 }
    for (const sync of this.running.values()) {
      sync.sinceMs ??= nowMs
      longest[sync.kind] = Math.max(longest[sync.kind], nowMs - sync.sinceMs)
    }
    return longest
  }

  /** The syncs of a file end in order (PORT1), so each counts from the end of the last. */
  private watch(file: Synced, kind: Kind): void {
    const sync = file.sync.bind(file)
    let pending = 0
    file.sync = done => {
      if (pending++ === 0) this.running.set(file, { kind })
      sync(error => {
        if (--pending === 0) this.running.delete(file)
        else this.running.set(file, { kind })
        done(error)
      })
    }
  }
}
