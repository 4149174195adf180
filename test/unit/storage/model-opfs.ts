/**
 * One directory of Chromium's origin private file system, on a disk that can lose power.
 *
 * - Of the changes of a file since its last flush, any may survive.
 * - Changes of names reach the disk in order, at the latest after `namesWrittenMs` of `elapse`.
 * - A removal may free the content at once. A name without content is not listed.
 * - An open file has a share of the quota, which grows in powers of two and never shrinks.
 */
import type { FoundDirectory } from '../../../platform/browser/worker/storage/opfs/directory.ts'

export const namesWrittenMs = 40_000
const mib = 1024 * 1024

type Change = { readonly at: number; readonly bytes: Uint8Array } | { readonly size: number }

/** Bytes with room to grow. */
class Content {
  size = 0
  private memory = new Uint8Array(0)

  get bytes(): Uint8Array {
    return this.memory.subarray(0, this.size)
  }

  apply(change: Change): this {
    const size = 'size' in change ? change.size : Math.max(this.size, change.at + change.bytes.length)
    if (size > this.memory.length) {
      const { bytes } = this
      this.memory = new Uint8Array(size + Math.min(this.size, 16 * mib))
      this.memory.set(bytes)
    }
    this.memory.fill(0, size, this.size)
    this.size = size
    if ('bytes' in change) this.memory.set(change.bytes, change.at)
    return this
  }
}

class File {
  readonly cached = new Content()
  readonly flushed = new Content()
  pending: Change[] = []
  /** Undefined: it is closed. */
  granted: number | undefined
  isRemoved = false
}

export interface Outage {
  /** Chooses how many of the young changes of names survive. */
  names(young: number): number
  /** Decides about each unflushed change of a file, and about each young removal of content. */
  survives(): boolean
}

const missing = () => new DOMException('no such file', 'NotFoundError')

export class ModelOpfs {
  /** Called before each flush, and after each change of names. */
  onStep: () => void = () => {}
  quota = Number.POSITIVE_INFINITY
  /** Makes writes fail. */
  failure: DOMException | undefined
  private files = new Map<string, File>()
  /** The names on the disk, and then the state after each young change. */
  private versions = [{ atMs: 0, files: new Map<string, File>() }]
  private nowMs = 0

  get sizes(): Record<string, number> {
    return Object.fromEntries([...this.files].map(([name, file]) => [name, file.cached.size]))
  }

  /** The names of the files that have these bytes. */
  holding(bytes: Uint8Array): string[] {
    return [...this.files].flatMap(([name, file]) =>
      Buffer.from(file.cached.bytes).includes(Buffer.from(bytes)) ? name : [],
    )
  }

  get usage(): number {
    return [...this.files.values()].reduce((sum, file) => sum + (file.granted ?? file.cached.size), 0)
  }

  /** Time in which the system is awake. */
  elapse(ms: number): void {
    this.nowMs += ms
    while ((this.versions[1]?.atMs ?? this.nowMs) <= this.nowMs - namesWrittenMs) this.versions.shift()
  }

  /** What the next start would find if the power failed now. */
  after(outage: Outage): ModelOpfs {
    const next = new ModelOpfs()
    for (const [name, file] of this.versions[outage.names(this.versions.length - 1)]!.files) {
      if (file.isRemoved && outage.survives()) continue
      const copy = new File()
      for (const change of [{ at: 0, bytes: file.flushed.bytes }, ...file.pending.filter(outage.survives)])
        for (const content of [copy.cached, copy.flushed]) content.apply(change)
      next.files.set(name, copy)
    }
    next.versions = [{ atMs: 0, files: new Map(next.files) }]
    return next
  }

  find(): FoundDirectory {
    const names = () => [...this.files.keys()]
    const handle = {
      async *keys() {
        yield* names()
      },
      getFileHandle: async (name: string, { create = false } = {}) => {
        if (create && !this.files.has(name)) this.changeNames(files => files.set(name, new File()))
        const file = this.files.get(name)
        if (file === undefined) throw missing()
        return {
          createSyncAccessHandle: async () => this.open(file),
          getFile: async () => new Blob([file.cached.bytes.slice()]),
          move: async (_: unknown, to: string) => this.changeNames(files => files.set(to, file).delete(name)),
        }
      },
      removeEntry: async (name: string) => {
        const file = this.files.get(name)
        if (file === undefined) throw missing()
        if (file.granted !== undefined) throw new Error(`${name} is open`)
        file.isRemoved = true
        this.changeNames(files => files.delete(name))
      },
    }
    return { handle: handle as unknown as FileSystemDirectoryHandle, names: names() }
  }

  private changeNames(change: (files: Map<string, File>) => void): void {
    change(this.files)
    this.versions.push({ atMs: this.nowMs, files: new Map(this.files) })
    this.onStep()
  }

  private open(file: File) {
    if (file.granted !== undefined) throw new Error('a file is opened twice')
    file.granted = file.cached.size
    let isClosed = false
    const content = (): Content => {
      if (isClosed) throw new DOMException('AccessHandle is closed', 'InvalidStateError')
      return file.cached
    }
    const make = (change: Change, end: number): void => {
      const cached = content()
      if (this.failure !== undefined && 'bytes' in change) throw this.failure
      if (end > file.granted!) {
        const granted = Math.max(mib, 2 ** Math.ceil(Math.log2(end)))
        if (this.usage + granted - file.granted! > this.quota) throw new DOMException('no space', 'QuotaExceededError')
        file.granted = granted
      }
      cached.apply(change)
      file.pending.push(change)
    }
    return {
      getSize: () => content().size,
      truncate: (size: number) => make({ size }, size),
      write(bytes: Uint8Array, { at }: { at: number }): number {
        make({ at, bytes: new Uint8Array(bytes) }, at + bytes.length)
        return bytes.length
      },
      read(into: Uint8Array, { at }: { at: number }): number {
        const found = content().bytes.subarray(at, at + into.length)
        into.set(found)
        return found.length
      },
      flush: (): void => {
        content()
        this.onStep()
        for (const change of file.pending.splice(0)) file.flushed.apply(change)
      },
      close(): void {
        if (!isClosed) file.granted = undefined
        isClosed = true
      },
    }
  }
}
