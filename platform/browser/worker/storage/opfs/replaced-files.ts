/**
 * Keeps files whose data have moved to new files, until the new names are old (`name-age.ts`).
 *
 * A removal frees the content at once, so a power failure would leave neither file. A replaced file
 * is therefore renamed. Names change in order on the disk: if the new file is lost, so is that
 * change, and the replaced file is back (DIR5).
 *
 *   ~<random>    a replaced page file. The name is short, because a longer one would need quota
 *   ~~<random>   a replaced file of a log
 *   young        counts the age of the newest names, and exists only while anything waits for that
 */
import { youngName } from '../site.ts'
import { cutFile, moveFile, namesIn, openHandle, unlessMissing, whenFree } from './handles.ts'
import { NameAge } from './name-age.ts'

/** The length of an erased page file. No other has it, because those have whole sectors. */
export const erasedBytes = 1

const isOfLog = (name: string): boolean => name.startsWith('~~')
const isReplaced = (name: string): boolean => name.startsWith('~')

export class ReplacedFiles {
  private readonly directory: FileSystemDirectoryHandle
  private counting: { readonly age: NameAge; readonly file: FileSystemSyncAccessHandle | undefined } | undefined
  /** Steps run one after the other. */
  private turn: Promise<void> = Promise.resolve()

  /** @param names Those in the directory. */
  constructor(directory: FileSystemDirectoryHandle, names: readonly string[]) {
    this.directory = directory
    if (names.some(name => name === youngName || isReplaced(name))) void this.inTurn(() => this.count())
  }

  /** @throws DOMException */
  add(names: readonly string[]): Promise<void> {
    return this.inTurn(async () => {
      this.stopCounting()
      await this.remove(youngName)
      for (const name of names) {
        const hidden = `${name.endsWith('.log') ? '~~' : '~'}${crypto.getRandomValues(new Uint32Array(1))[0]}`
        if (!(await moveFile(this.directory, name, hidden))) await this.remove(name)
      }
      await this.count()
    })
  }

  /**
   * Empties the replaced files (DIR6). The page files go first: one that is back with `erasedBytes`
   * tells the next opening to drop its log too.
   * @throws DOMException
   */
  erase(): Promise<void> {
    return this.inTurn(async () => {
      const names = (await namesIn(this.directory)).filter(isReplaced)
      for (const name of names.sort((a, b) => Number(isOfLog(a)) - Number(isOfLog(b))))
        await cutFile(this.directory, name, isOfLog(name) ? 0 : erasedBytes)
    })
  }

  close(): Promise<void> {
    return this.inTurn(async () => this.stopCounting())
  }

  private async count(): Promise<void> {
    const file = await openHandle(this.directory, youngName).catch(() => undefined)
    const age: NameAge = new NameAge(file, () => void this.inTurn(() => this.removeAll(age)))
    this.counting = { age, file }
  }

  private stopCounting(): void {
    this.counting?.age.stop()
    this.counting?.file?.close()
    this.counting = undefined
  }

  /** If it fails, the next opening tries again. */
  private async removeAll(age: NameAge): Promise<void> {
    if (this.counting?.age !== age) return
    this.stopCounting()
    for (const name of [...(await namesIn(this.directory)).filter(isReplaced), youngName]) await this.remove(name)
  }

  private remove(name: string): Promise<void> {
    return whenFree(() => this.directory.removeEntry(name)).catch(unlessMissing)
  }

  /** The caller may ignore the result. */
  private inTurn(step: () => Promise<void>): Promise<void> {
    const result = this.turn.then(step)
    this.turn = result.catch(() => {})
    return result
  }
}
