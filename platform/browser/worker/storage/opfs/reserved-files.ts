/**
 * Empty files, `reserve-<number>`, from which a log can get a name that no power failure takes.
 *
 * A merge copies the device's data into a new log, and then drops them from the store. It cannot
 * wait until that log's name is old (`name-age.ts`). So a store keeps a few files ready, and
 * renames the oldest. A power failure can only undo that change, and the next opening repeats it,
 * because the head of a log's file has its name.
 */
import { moveFile, whenFree } from './handles.ts'
import { nameInHead } from './log-file.ts'

/** A link, a merge, and its conflicts or a second attempt. */
const count = 3
const nameOf = (number: number): string => `reserve-${number}`

export class ReservedFiles {
  private readonly directory: FileSystemDirectoryHandle
  /** The oldest first. */
  private numbers: number[]
  private highest: number
  private filling: Promise<void> = Promise.resolve()

  /** @param names Those in the directory. */
  constructor(directory: FileSystemDirectoryHandle, names: readonly string[]) {
    this.directory = directory
    this.numbers = names
      .flatMap(name => /^reserve-(\d+)$/.exec(name)?.[1] ?? [])
      .map(Number)
      .sort((a, b) => a - b)
    this.highest = this.numbers.at(-1) ?? 0
  }

  /**
   * Gives each used file its name back. Returns `names` with those.
   * @throws DOMException
   */
  async restore(names: readonly string[]): Promise<string[]> {
    const { directory } = this
    const found = [...names]
    const contentOf = async (number: number) => (await directory.getFileHandle(nameOf(number))).getFile()
    const contents = await Promise.all(this.numbers.map(contentOf))
    for (const [n, number] of this.numbers.entries()) {
      if (contents[n]!.size === 0) continue
      const name = await nameInHead(contents[n]!)
      // Without a head it was never synced. A name that is taken has a newer file, from 0.11.
      if (name === undefined || found.includes(name)) await whenFree(() => directory.removeEntry(nameOf(number)))
      else if (await moveFile(directory, nameOf(number), name)) found.push(name)
      this.numbers = this.numbers.filter(other => other !== number)
    }
    return found
  }

  /** Does nothing if none is left. @throws DOMException */
  async take(name: string): Promise<void> {
    await this.filling
    const oldest = this.numbers.shift()
    if (oldest !== undefined && (await moveFile(this.directory, nameOf(oldest), name))) this.fill()
  }

  /** Creates the missing ones in the background. If that fails, the next call tries again. */
  fill(): void {
    const create = async (): Promise<void> => {
      while (this.numbers.length < count) {
        const number = ++this.highest
        await this.directory.getFileHandle(nameOf(number), { create: true })
        this.numbers.push(number)
      }
    }
    this.filling = this.filling.then(create).catch(() => {})
  }

  close(): Promise<void> {
    return this.filling
  }
}
