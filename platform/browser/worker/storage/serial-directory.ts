/**
 * What the directories of a browser have in common. Their platforms answer with promises, so each
 * call begins after the previous one has ended, and completes in order (PORT1).
 */
import { HarmonyError } from '../../../../src/base/errors.ts'
import { OrderedCompletions } from '../../../../src/base/ordered-completions.ts'
import { alreadyOpen, assertFileName, openWhenRemoved } from '../../../../src/base/storage-errors.ts'
import type { Completion, Directory, Done, LogFile, PageFile, Result } from '../../../../src/platform.ts'

/** The files of one store in OPFS or IndexedDB. Its methods may reject with anything. */
export interface HostFiles {
  /** Names the store in error messages. */
  readonly name: string
  /** Set once the platform has ended the access to the files. */
  readonly lost?: HarmonyError | undefined
  openLog(name: string, beginAt: number, onClosed: () => void): Promise<LogFile>
  openPages(name: string, onClosed: () => void): Promise<PageFile>
  list(): Promise<Iterable<string>>
  remove(name: string, isReplaced: boolean): Promise<void>
  eraseReplaced?(): Promise<void>
  /** Called when all files are closed. */
  close?(): void | Promise<void>
  /** Converts the reason of a rejection. Default: it is a HarmonyError already. */
  failure?(cause: unknown, doing: string): HarmonyError
}

export class SerialDirectory implements Directory {
  private readonly files: HostFiles
  private readonly openFiles = new Map<string, LogFile | PageFile>()
  private readonly calls = new OrderedCompletions()
  private turn: Promise<void> = Promise.resolve()
  private closed = false

  constructor(files: HostFiles) {
    this.files = files
  }

  /** @param beginAt The start of the log if it is new: a copied log keeps its offsets. */
  openLog(name: string, done: Completion<LogFile>, beginAt = 0): void {
    this.open(name, done, onClosed => this.files.openLog(name, beginAt, onClosed))
  }

  openPages(name: string, done: Completion<PageFile>): void {
    this.open(name, done, onClosed => this.files.openPages(name, onClosed))
  }

  list(done: Completion<readonly string[]>): void {
    this.call(done, 'listing', async () => [...(await this.files.list())].sort())
  }

  remove(name: string, done: Done, isReplaced = false): void {
    this.call(errorTo(done), `removing ${name} of`, async () => {
      if (this.openFiles.has(name)) throw openWhenRemoved(name)
      await this.files.remove(name, isReplaced)
    })
  }

  eraseReplaced(done: Done): void {
    this.call(errorTo(done), 'erasing the replaced files of', async () => this.files.eraseReplaced?.())
  }

  close(done: Done): void {
    this.call(errorTo(done), 'closing', async () => {
      this.closed = true
      await Promise.all([...this.openFiles.values()].map(file => new Promise(ended => file.close(ended))))
      await this.files.close?.()
    })
  }

  private open<F extends LogFile | PageFile>(
    name: string,
    done: Completion<F>,
    make: (onClosed: () => void) => Promise<F>,
  ): void {
    assertFileName(name)
    this.call(done, `opening ${name} of`, async () => {
      if (this.openFiles.has(name)) throw alreadyOpen(name)
      const file = await make(() => this.openFiles.delete(name))
      this.openFiles.set(name, file)
      return file
    })
  }

  private call<T>(done: Completion<T>, doing: string, run: () => Promise<T>): void {
    const { files } = this
    let result: Result<T>
    const ready = this.calls.add(() => done(result))
    this.turn = this.turn.then(async () => {
      try {
        if (this.closed) throw new HarmonyError('CLOSED', `the storage ${files.name} was closed`)
        if (files.lost !== undefined) throw files.lost
        result = { ok: true, value: await run() }
      } catch (cause) {
        const error = files.failure?.(cause, `${doing} the storage ${files.name}`) ?? (cause as HarmonyError)
        result = { ok: false, error }
      }
      // Outside the chain, so that a throwing callback does not affect the next call.
      queueMicrotask(ready)
    })
  }
}

const errorTo =
  (done: Done): Completion<void> =>
  result =>
    done(result.ok ? undefined : result.error)
