/**
 * Tells when the name of a file has reached the disk.
 *
 * Chromium keeps the names of a site's files in a log that it never syncs. `flush` covers only a
 * file's content, so a power failure undoes the latest creations, moves and removals, from some
 * point on. The system writes that log by itself, on Linux within about 35 seconds.
 *
 * No clock can prove that this time has passed: the date may be set, and a sleeping device writes
 * nothing. So the age is the number of timers of one second that have fired. It is kept in one byte
 * of a file, so that short visits add up. A lost update only makes the name seem younger.
 */

const oldSeconds = 60
/** In a spare of a log, the bytes before must stay zero. */
const secondsAt = 64

export class NameAge {
  private readonly seconds = new Uint8Array(1)
  private timer: ReturnType<typeof setTimeout> | undefined

  /**
   * @param file Keeps the count. It is not older than the names in question. Without it, or if it
   *   fails, only this visit counts.
   * @param onOld Is not called before this returns.
   */
  constructor(file: FileSystemSyncAccessHandle | undefined, onOld?: () => void) {
    const { seconds } = this
    const transfer = (how: 'read' | 'write'): void => {
      try {
        file?.[how](seconds, { at: secondsAt })
      } catch {
        // The quota may be used up, and only an old name lets the owner free space.
      }
    }
    const tick = (): void => {
      seconds[0] = Math.min(oldSeconds, seconds[0]! + 1)
      transfer('write')
      if (this.isOld) onOld?.()
      else this.timer = setTimeout(tick, 1000)
    }
    transfer('read')
    if (!this.isOld || onOld !== undefined) this.timer = setTimeout(tick, 1000)
  }

  get isOld(): boolean {
    return this.seconds[0]! >= oldSeconds
  }

  /** Call this before the file is closed, or used for something else. */
  stop(): void {
    clearTimeout(this.timer)
  }
}
