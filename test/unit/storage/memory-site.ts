/** A `Site` in memory, each of whose calls can fail, also those of its files. */
import type { Folder, Opfs, Path, Site, StoreFiles } from '../../../platform/browser/worker/storage/site.ts'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { Completion, Directory, Done, LogFile, PageFile } from '../../../src/platform.ts'

type Api = 'opfs' | 'indexeddb' | 'locks'

export interface Fault {
  /** The number of calls that succeed first. */
  left: number
  /** `late`: once, after its effect. `onward`: also later calls of its API. `kill`: of any. */
  readonly kind: 'once' | 'late' | 'onward' | 'kill'
  /** Set when it has struck. */
  api?: Api
}

const lost = () => new HarmonyError('STORAGE_LOST', 'the call has failed')

export class MemorySite implements Site {
  fault: Fault | undefined
  refusesOpfs = false
  /** The slots in the list. */
  entries: number[] = []
  readonly held = new Set<string>()
  readonly databases = new Map<string, Directory>()
  /** Of slots, by path. */
  readonly folders = new Map<string, { readonly files: Directory; readonly texts: Map<string, string> }>()

  databaseNames = () => this.call('indexeddb', () => [...this.databases.keys()])
  createEmptyDatabase = async (name: string) => void (await this.openDatabase(name))
  deleteDatabase = (name: string) => this.call('indexeddb', () => void this.databases.delete(name))
  listedSlots = () => this.call('indexeddb', () => this.entries)
  ifFree = (lock: string, work: () => Promise<boolean>) => this.call('locks', () => !this.held.has(lock) && work())

  openDatabase(name: string): Promise<StoreFiles> {
    return this.call('indexeddb', () => {
      if (!this.databases.has(name)) this.databases.set(name, createMemoryDirectory())
      return this.opened('indexeddb', this.databases.get(name)!)
    })
  }

  async opfs(): Promise<Opfs | undefined> {
    if (this.refusesOpfs || this.fails('opfs')) return undefined
    const { folders } = this
    return {
      hasSyncAccess: true,
      works: async () => !this.fails('opfs'),
      find: path => this.call('opfs', () => (this.below(path).length > 0 ? this.folderAt(path) : undefined)),
      create: path =>
        this.call('opfs', () => {
          const key = path.join('/')
          if (!folders.has(key)) folders.set(key, { files: createMemoryDirectory(), texts: new Map() })
          return this.folderAt(path)
        }),
      remove: path =>
        this.call('opfs', () => {
          for (const key of this.below(path)) folders.delete(key)
          folders.get(path.slice(0, -1).join('/'))?.texts.delete(path.at(-1)!)
        }),
    }
  }

  private below(path: Path): string[] {
    return [...this.folders.keys()].filter(key => `${key}/`.startsWith(`${path.join('/')}/`))
  }

  private folderAt(path: Path): Folder {
    const { files, texts } = this.folders.get(path.join('/')) ?? {}
    const names = [...(texts?.keys() ?? this.below(path).map(key => key.split('/')[path.length]!))]
    files?.list(listed => listed.ok && names.push(...listed.value))
    return {
      names,
      open: () => this.opened('opfs', files!),
      readText: name => this.call('opfs', () => texts!.get(name)!),
      writeText: async (name, text) => {
        for (const content of ['', text]) await this.call('opfs', () => texts!.set(name, content))
      },
    }
  }

  /** Its files outlast `close`. */
  private opened(api: Api, files: Directory): StoreFiles {
    const open: (LogFile | PageFile)[] = []
    const failing =
      <T>(done: Completion<T>): Completion<T> =>
      result =>
        done(this.fails(api) ? { ok: false, error: lost() } : result)
    const patching =
      <F extends LogFile | PageFile>(done: Completion<F>): Completion<F> =>
      result => {
        if (!result.ok) throw result.error
        const file = result.value
        const read = file.read.bind(file)
        open.push(file)
        Object.assign(file, {
          read: (at: number, length: number, answer: Completion<Uint8Array>) => read(at, length, failing(answer)),
          sync: (synced: Done) => synced(this.fails(api) ? lost() : undefined),
        })
        failing(done)(result)
      }
    return {
      ...files,
      list: done => files.list(failing(done)),
      openLog: (name, done) => files.openLog(name, patching(done)),
      openPages: (name, done) => files.openPages(name, patching(done)),
      close(done) {
        for (const file of open) file.close(() => {})
        done(undefined)
      },
    }
  }

  private fails(api: Api): boolean {
    const { fault } = this
    if (fault === undefined) return false
    if (fault.api !== undefined) return fault.kind === 'kill' || (fault.kind === 'onward' && fault.api === api)
    if (fault.left-- === 0) fault.api = api
    return fault.api !== undefined
  }

  private async call<T>(api: Api, effect: () => T | Promise<T>): Promise<T> {
    if (!this.fails(api)) return effect()
    if (this.fault?.kind === 'late') await effect()
    throw lost()
  }
}
