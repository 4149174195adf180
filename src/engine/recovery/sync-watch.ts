/**
 * Knows for how long the syncs of a directory have been running, in every file: the log, the pages
 * with their superblock, an incoming snapshot. A disk that hangs reports no error, so this is its
 * only sign. A sync reads no clock: its time counts from the first look that finds it.
 */
import type { Completion, Directory, PageFile } from '../../platform.ts'

type Synced = Pick<PageFile, 'sync'>
type Kind = 'log' | 'pages'

export class SyncWatch {
  /** Use it in the place of the given one. */
  readonly directory: Directory
  /** The files with a running sync, and when a look first found it. */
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
      remove: (name, done) => directory.remove(name, done),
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
