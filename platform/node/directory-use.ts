/**
 * Orders `openDatabase` and `deleteDatabase` of one directory within this process. A deletion ends
 * the databases that were opened before it was called. A later `openDatabase` waits for the
 * deletion.
 */
import { realpathSync } from 'node:fs'

/** Ends a database that is about to be deleted. Resolves when its files are closed. */
type End = () => Promise<void>

const uses = new Set<DirectoryUse>()
const deletions = new Set<{ readonly dir: string; readonly done: Promise<unknown> }>()

/** Lasts from the call of `openDatabase` until the database has closed, or has failed to open. */
export class DirectoryUse {
  /** Undefined for a database that stores nothing. No deletion ends it. */
  dir: string | undefined
  /** Resolves when earlier deletions of the directory are over. */
  ready: Promise<unknown> = Promise.resolve()
  private readonly end: Promise<End | undefined>
  private settle!: (end: End | undefined) => void

  constructor(dir: string | undefined) {
    this.end = new Promise(resolve => {
      this.settle = resolve
    })
    if (dir !== undefined) void this.begin(dir)
  }

  /** Also for a database that has stored nothing so far: a guest that becomes a member. */
  begin(dir: string): Promise<unknown> {
    if (this.dir !== undefined) return this.ready
    this.dir = dir
    this.ready = Promise.allSettled(inDirectory(deletions, dir).map(({ done }) => done))
    uses.add(this)
    return this.ready
  }

  opened(end: End): void {
    this.settle(end)
  }

  release(): void {
    uses.delete(this)
    this.settle(undefined)
  }

  async endForDeletion(): Promise<void> {
    await (await this.end)?.()
  }
}

/** Calls `remove` once the databases that this process has in `dir` have closed. */
export function afterUses(dir: string, remove: () => void): Promise<void> {
  // A database that fails to close has released its files all the same.
  const done = Promise.allSettled(inDirectory(uses, dir).map(use => use.endForDeletion())).then(remove)
  const deletion = { dir, done }
  deletions.add(deletion)
  return done.finally(() => deletions.delete(deletion))
}

const inDirectory = <T extends { readonly dir: string | undefined }>(all: Set<T>, dir: string | undefined): T[] =>
  [...all].filter(one => one.dir === dir || canonical(one.dir) === canonical(dir))

/** Symbolic links, and file systems that ignore case, give a directory several paths. */
export function canonical(dir: string | undefined): string | undefined {
  try {
    return dir && realpathSync.native(dir)
  } catch {
    return dir
  }
}
