/** A deletion must be written before it frees anything. This file keeps the space for that. */
import { randomBytes } from 'node:crypto'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freeBytesOf } from '../free-space.ts'
import { renameDurably } from '../storage/durable-rename.ts'

const mib = 2 ** 20
/** A paused database continues only when its probe of 8 MiB fits. */
const reserveBytes = { min: 9 * mib, max: 12 * mib } as const
/** While all rooms together are smaller than this, no reserve is kept. */
const storedBytesMin = 2 * mib

export class Reserve {
  private readonly dir: string
  private readonly path: string
  private state: 'absent' | 'kept' | 'lent'

  /** The caller holds the lock of `dir`. */
  constructor(dir: string) {
    this.dir = dir
    this.path = join(dir, '.delete-reserve')
    this.state = existsSync(this.path) ? 'kept' : 'absent'
  }

  get isNeeded(): boolean {
    return freeBytesOf(this.dir) < reserveBytes.min
  }

  onStored(bytes: number): void {
    if (this.state === 'absent' && bytes >= storedBytesMin) this.take()
  }

  /** Frees the reserve while `work` runs. Only one caller at a time may use this. */
  async lend<T>(work: () => Promise<T>): Promise<T> {
    rmSync(this.path, { force: true })
    this.state = 'lent'
    try {
      return await work()
    } finally {
      this.state = 'absent'
      this.take()
    }
  }

  /** Creates the reserve file. If space is short, the next write tries again. */
  private take(): void {
    const unfinished = `${this.path}.new`
    try {
      rmSync(unfinished, { force: true })
      const bytes = Math.min(reserveBytes.max, freeBytesOf(this.dir) - mib)
      if (bytes < reserveBytes.min) return
      // Also after a failure: under a quota, each write would otherwise fill the disk again.
      this.state = 'kept'
      try {
        // A file system may compress zeros.
        writeFileSync(unfinished, randomBytes(bytes), { flush: true })
        renameDurably(unfinished, this.path)
      } finally {
        rmSync(unfinished, { force: true })
      }
    } catch {
      // The database reports what is wrong with the disk.
    }
  }
}
