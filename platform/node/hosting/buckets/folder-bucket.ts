/** A bucket in a folder, such as one on another disk. It is one that several hosts may share. */
import { randomUUID } from 'node:crypto'
import { mkdir, open, readdir, readFile, rm, rmdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { HarmonyError, messageOf } from '../../../../src/base/errors.ts'
import type { Bucket, Listed, ListPage } from '../../../../src/hosting/host/backup/bucket.ts'
import { renameDurablyAsync, syncDirectoryAsync } from '../../storage/durable-rename.ts'
import { isMountPoint, mountPointOf } from './mount-point.ts'

/** A mounted file system may hang. */
const callMsMax = 60_000
const unfinished = '.unfinished-'

const unlessMissing = (error: unknown): undefined => {
  if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  return undefined
}

export class FolderBucket implements Bucket {
  readonly place: string
  /** As the first call has found it. */
  private mountPoint: string | undefined

  /** @param path Absolute. The first `put` creates it. */
  constructor(path: string) {
    this.place = path
  }

  put(name: string, bytes: Uint8Array): Promise<void> {
    return this.call('write to', async () => {
      const path = join(this.place, name)
      const folder = dirname(path)
      const firstMade = await mkdir(folder, { recursive: true })
      const temporary = join(folder, unfinished + randomUUID())
      try {
        const file = await open(temporary, 'wx', 0o600)
        try {
          await file.writeFile(bytes)
          await file.sync()
        } finally {
          await file.close()
        }
        await renameDurablyAsync(temporary, path)
      } catch (error) {
        await rm(temporary, { force: true }).catch(() => {})
        throw error
      }
      for (let made = folder; firstMade !== undefined && made.length >= firstMade.length; made = dirname(made))
        await syncDirectoryAsync(dirname(made))
    })
  }

  get(name: string): Promise<Uint8Array | undefined> {
    return this.call('read from', async () => {
      const bytes = await readFile(join(this.place, name)).catch(unlessMissing)
      return bytes && new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
    })
  }

  list(folder: string, next: string | undefined, wanted: number): Promise<ListPage> {
    return this.call('list', async () => {
      const files = (await readdir(join(this.place, folder)).catch(unlessMissing)) ?? []
      const rest = files.filter(file => !file.startsWith(unfinished) && file > (next ?? '')).sort()
      // Each page reads the whole directory, so a long list has few pages.
      const page = rest.slice(0, next === undefined ? wanted : Math.max(wanted, 50_000))
      const objects: Listed[] = []
      for (let from = 0; from < page.length; from += 64) {
        const some = page.slice(from, from + 64).map(file => folder + file)
        const found = await Promise.all(some.map(name => stat(join(this.place, name)).catch(unlessMissing)))
        for (const [i, stats] of found.entries())
          if (stats?.isFile()) objects.push({ name: some[i]!, bytes: stats.size })
      }
      return { objects, next: page.length < rest.length ? page.at(-1) : undefined }
    })
  }

  delete(name: string): Promise<void> {
    return this.call('delete from', async () => {
      const path = join(this.place, name)
      await rm(path, { force: true })
      // It fails unless this was the last object there.
      await rmdir(dirname(path)).catch(() => {})
    })
  }

  private async whileMounted<T>(work: () => Promise<T>): Promise<T> {
    await this.assertMounted()
    const result = await work()
    await this.assertMounted()
    return result
  }

  private async assertMounted(): Promise<void> {
    this.mountPoint ??= await mountPointOf(this.place)
    if (!(await isMountPoint(this.mountPoint))) throw new Error(`${this.mountPoint} was unmounted`)
  }

  private async call<T>(verb: string, work: () => Promise<T>): Promise<T> {
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new Error(`no answer within ${callMsMax / 1000} s`)), callMsMax).unref()
    })
    try {
      return await Promise.race([this.whileMounted(work), late])
    } catch (cause) {
      const message = `cannot ${verb} the backup folder ${this.place}: ${messageOf(cause)}; check that it is mounted, writable and not full`
      throw new HarmonyError('TIMEOUT', message, { cause })
    } finally {
      clearTimeout(timer)
    }
  }
}
