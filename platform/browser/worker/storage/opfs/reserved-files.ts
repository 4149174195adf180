/**
 * Empty files, `reserve-<number>`, from which a log can get a name that no power failure takes.
 *
 * A merge copies the device's data into a new log, and then drops them from the store. It cannot
 * wait until that log's name is old (`name-age.ts`). So a store keeps a few files ready, and
 * renames the oldest. A power failure can only undo that change, and the next opening repeats it,
 * because the head of a log's file has its name.
 *
 * A file that has stood through a whole minute of one visit is renamed to `reserve-<number>-old`.
 * A merge takes only those, and otherwise needs a copy (`sheltered-logs.ts`).
 */
import { moveFile, whenFree } from './handles.ts'
import { nameInHead } from './log-file.ts'
import { NameAge } from './name-age.ts'

/** A link, a merge, and its conflicts or a second attempt. */
const count = 3
const form = /^reserve-(\d+)(-old)?$/
const numberOf = (name: string): number => Number(form.exec(name)![1])
const isOld = (name: string): boolean => name.endsWith('-old')

export class ReservedFiles {
  private readonly directory: FileSystemDirectoryHandle
  /** The oldest first. */
  private files: string[]
  /** Of the youngest file. */
  private age: NameAge | undefined
  private highest: number
  private filling: Promise<void> = Promise.resolve()

  /** @param names Those in the directory. */
  constructor(directory: FileSystemDirectoryHandle, names: readonly string[]) {
    this.directory = directory
    this.files = names.filter(name => form.test(name)).sort((a, b) => numberOf(a) - numberOf(b))
    this.highest = Math.max(0, ...this.files.map(numberOf))
  }

  /**
   * Gives each used file its name back. Returns `names` with those.
   * @throws DOMException
   */
  async restore(names: readonly string[]): Promise<string[]> {
    const { directory } = this
    const found = [...names]
    const contentOf = async (file: string) => (await directory.getFileHandle(file)).getFile()
    const contents = await Promise.all(this.files.map(contentOf))
    // The newest first, because a name may have been used twice.
    for (const [n, file] of [...this.files.entries()].reverse()) {
      if (contents[n]!.size === 0) continue
      const name = await nameInHead(contents[n]!)
      // Without a head it was never synced. A name that is taken has a newer file.
      if (name === undefined || found.includes(name)) await whenFree(() => directory.removeEntry(file))
      else if (await moveFile(directory, file, name)) found.push(name)
      this.files = this.files.filter(other => other !== file)
    }
    return found
  }

  /** Returns false if there is no such file. @throws DOMException */
  async take(name: string, which: 'old' | 'any'): Promise<boolean> {
    await this.filling
    const [oldest] = this.files
    if (oldest === undefined || (which === 'old' && !isOld(oldest))) return false
    this.files.shift()
    if (!(await moveFile(this.directory, oldest, name))) return false
    this.fill()
    return true
  }

  /** Creates the missing ones in the background. If that fails, the next call tries again. */
  fill(): void {
    const create = async (): Promise<void> => {
      while (this.files.length < count) {
        const file = `reserve-${++this.highest}`
        this.stopCounting()
        await this.directory.getFileHandle(file, { create: true })
        this.files.push(file)
      }
      if (!this.files.every(isOld)) this.age ??= new NameAge(undefined, () => this.markOld([...this.files]))
    }
    this.filling = this.filling.then(create).catch(() => {})
  }

  async close(): Promise<void> {
    this.stopCounting()
    await this.filling
    this.stopCounting()
  }

  private markOld(files: readonly string[]): void {
    const rename = async (): Promise<void> => {
      for (const file of files) {
        if (isOld(file) || !this.files.includes(file)) continue
        if (await moveFile(this.directory, file, `${file}-old`)) this.files[this.files.indexOf(file)] = `${file}-old`
      }
    }
    this.filling = this.filling.then(rename).catch(() => {})
  }

  private stopCounting(): void {
    this.age?.stop()
    this.age = undefined
  }
}
