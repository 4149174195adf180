// @vitest-environment-options { "isolated": "storage/opfs-power-cuts" }
/** The files in OPFS, when a power failure takes unflushed bytes and young names. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { opfsDirectory } from '../../../platform/browser/worker/storage/opfs/directory.ts'
import { openHandle } from '../../../platform/browser/worker/storage/opfs/handles.ts'
import { completeName, completeText } from '../../../platform/browser/worker/storage/site.ts'
import { asked, closing } from '../../../platform/browser/worker/storage/store-copy.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import type { Directory, Done, LogFile, PageFile } from '../../../src/platform.ts'
import { ModelOpfs, namesWrittenMs, type Outage } from './model-opfs.ts'

const mib = 1024 * 1024
/** Its length is a prime, so bytes at a wrong offset differ. */
const pattern = randomBytes(seededRandom('log'), 1_000_003)
const twice = Buffer.concat([pattern, pattern])
const bytesAt = (offset: number, length: number) => twice.subarray(offset % pattern.length).subarray(0, length)

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] }))
afterEach(() => void vi.useRealTimers())

const settled = (run: (done: Done) => void) =>
  new Promise<void>((resolve, reject) => run(error => (error === undefined ? resolve() : reject(error))))
const logIn = (files: Directory, name = 'log') => asked<LogFile>(done => files.openLog(name, done))
const pagesIn = (files: Directory) => asked<PageFile>(done => files.openPages('pages', done))
const namesOf = (files: Directory) => asked<readonly string[]>(done => files.list(done))
const visit = <T>(disk: ModelOpfs, use: (files: Directory) => Promise<T>) =>
  closing(opfsDirectory(disk.find(), ['store']), use)

async function wait(disk: ModelOpfs, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 1000) {
    disk.elapse(1000)
    await vi.advanceTimersByTimeAsync(1000)
  }
}

const random = seededRandom('outages')
const withoutNames: Outage = { names: () => 0, survives: () => true }
const outages: readonly Outage[] = [
  withoutNames,
  { names: young => random.between(0, young), survives: () => random.between(0, 1) === 1 },
]

/** An old log, whose owner knows what it may rely on. */
class Owner {
  readonly disk = new ModelOpfs()
  private from = 0
  private synced = 0
  private cuts: { readonly disk: ModelOpfs; readonly from: number; readonly synced: number }[] = []

  static async create(): Promise<Owner> {
    const owner = new Owner()
    await owner.visit(log => owner.append(log, 1000))
    owner.disk.elapse(namesWrittenMs)
    return owner
  }

  visit(use: (log: LogFile) => Promise<void>): Promise<void> {
    return visit(this.disk, async files => use(await logIn(files)))
  }

  async append(log: LogFile, bytes: number): Promise<void> {
    for (const end = log.end + bytes; log.end < end;) {
      log.append(bytesAt(log.end, Math.min(end - log.end, pattern.length)))
      // Lets the spare be created.
      await vi.advanceTimersByTimeAsync(0)
    }
    await settled(done => log.sync(done))
    this.synced = log.end
  }

  cutBack(log: LogFile, end: number): void {
    this.synced = end
    log.truncate(end)
  }

  keep(log: LogFile, bytes: number): Promise<void> {
    this.from = log.end - bytes
    log.dropFront(this.from)
    return settled(done => log.sync(done))
  }

  /** Cuts the power at each step of `work` and after it. Returns the number of cuts. */
  async cutDuring(work: () => Promise<void>): Promise<number> {
    const cut = (): void => {
      for (const outage of outages)
        this.cuts.push({ disk: this.disk.after(outage), from: this.from, synced: this.synced })
    }
    this.disk.onStep = cut
    await work()
    this.disk.onStep = () => {}
    cut()
    const cuts = this.cuts.splice(0)
    for (const { disk, from, synced } of cuts) await visit(disk, async files => check(await logIn(files), from, synced))
    return cuts.length
  }

  get files(): string[] {
    return Object.keys(this.disk.sizes)
  }
}

async function check(log: LogFile, from: number, synced: number): Promise<void> {
  expect(log.start).toBeLessThanOrEqual(from)
  expect(log.end).toBeGreaterThanOrEqual(synced)
  for (let at = from; at < synced; at += pattern.length) {
    const bytes = await asked<Uint8Array>(done => log.read(at, Math.min(pattern.length, synced - at), done))
    expect(bytesAt(at, bytes.length).equals(bytes), `the bytes at ${at}`).toBe(true)
  }
}

it('a log with a short tail survives every cut, and stays small without a new name', async () => {
  const owner = await Owner.create()
  for (let round = 0; round < 8; round++) {
    await owner.visit(async log => {
      expect(await owner.cutDuring(() => owner.append(log, 3 * mib))).toBeGreaterThan(2)
      expect(await owner.cutDuring(() => owner.keep(log, 100_000 * round))).toBeGreaterThan(6)
    })
    expect(owner.disk.sizes).toEqual({ 'log.00000000.log': 4096 + 100_000 * round })
  }
})

it('a log with a long tail grows until its spare is old, and survives every cut', async () => {
  const owner = await Owner.create()
  await owner.visit(async log => {
    await owner.cutDuring(() => owner.append(log, 18 * mib))
    await owner.cutDuring(() => owner.keep(log, 9 * mib))
    expect(owner.disk.sizes['log.00000001.log']).toBe(0)
    await wait(owner.disk, 60_000)
    await owner.cutDuring(() => owner.append(log, 3 * mib))
    await owner.cutDuring(() => owner.keep(log, 1000))
    expect(owner.files).toEqual(['log.00000001.log'])
    // The removed file may be back, and no longer adjoin the one that has shifted.
    await owner.cutDuring(() => owner.append(log, 1000))
    expect(owner.disk.sizes).toEqual({ 'log.00000001.log': 4096 + 2000 })
    const disk = owner.disk.after({ names: () => 0, survives: () => false })
    expect(Object.keys(disk.sizes)).toHaveLength(2)
    await visit(disk, async files => {
      const found = await logIn(files)
      await check(found, log.start, log.end)
      await settled(done => found.sync(done))
    })
    expect(Object.keys(disk.sizes)).toEqual(['log.00000001.log'])
  })
})

it('short visits add up to the age of a spare, and neither a reload nor the date makes it older', async () => {
  const owner = await Owner.create()
  await owner.visit(log => owner.append(log, 17 * mib))
  let visits = 0
  for (; owner.disk.sizes['log.00000001.log']! < 4096; visits++) {
    vi.setSystemTime(Date.now() + 86_400_000)
    await owner.visit(async log => {
      await wait(owner.disk, 3000)
      await owner.append(log, 1000)
    })
  }
  expect(visits).toBe(20)
  await owner.cutDuring(async () => {})
})

it('a log that is cut back into its former file goes on in the same spare later', async () => {
  const owner = await Owner.create()
  await owner.visit(async log => {
    await owner.append(log, 15 * mib)
    for (const _ of [1, 2]) {
      await wait(owner.disk, 60_000)
      await owner.append(log, 2 * mib)
      expect(owner.disk.sizes['log.00000001.log']).toBeGreaterThan(4096)
      owner.cutBack(log, 15 * mib)
      await owner.cutDuring(() => owner.append(log, 1000))
    }
  })
})

it('DIR5 a replaced file is back if a cut takes its successor, and is freed once that is old', async () => {
  const { disk } = await Owner.create()
  const cuts: ModelOpfs[] = []
  disk.onStep = () => cuts.push(...outages.map(outage => disk.after(outage)))
  await visit(disk, async files => {
    const next = await logIn(files, 'next')
    next.append(bytesAt(0, 1000))
    await settled(done => next.sync(done))
    await settled(done => files.remove('log', done, true))
    expect(await asked(done => files.list(done))).toEqual(['next'])
  })
  let visits = 0
  for (; Object.keys(disk.sizes).length > 1; visits++) await visit(disk, () => wait(disk, 3000))
  expect(visits).toBe(20)
  for (const cut of cuts) {
    await visit(cut, async files => {
      const [oldest] = await asked<readonly string[]>(done => files.list(done))
      await check(await logIn(files, oldest), 0, 1000)
    })
  }
})

it('DIR2 the files of a link and of a merge survive every cut from their first sync on', async () => {
  const disk = new ModelOpfs()
  await visit(disk, files => pagesIn(files).then(() => wait(disk, 61_000)))
  const synced: string[] = []
  const cuts: (readonly [ModelOpfs, readonly string[]])[] = []
  disk.onStep = () => cuts.push(...outages.map(outage => [disk.after(outage), [...synced]] as const))
  for (const name of ['link', 'merge-1', 'merge-2']) {
    await visit(disk, async files => {
      const log = await logIn(files, name)
      log.append(bytesAt(0, 5000))
      await settled(done => log.sync(done))
      synced.push(name)
    })
  }
  disk.onStep()
  for (const [cut, names] of cuts) {
    await visit(cut, async files => {
      expect(await asked(done => files.list(done))).toEqual(expect.arrayContaining([...names]))
      for (const name of names) await check(await logIn(files, name), 0, 5000)
    })
  }
})

const sample = bytesAt(0, 100)

/** An old store as 0.11 leaves it, without reserved files. */
async function releasedStore(): Promise<ModelOpfs> {
  const disk = new ModelOpfs()
  const file = await openHandle(disk.find().handle, completeName)
  file.write(new TextEncoder().encode(completeText), { at: 0 })
  file.flush()
  file.close()
  disk.elapse(namesWrittenMs)
  return disk
}

/** Returns the log's new end. */
async function extend(files: Directory, name: string, bytes: number): Promise<number> {
  const log = await logIn(files, name)
  log.append(bytesAt(log.end, bytes))
  await settled(done => log.sync(done))
  await settled(done => log.close(done))
  return log.end
}

it.each([
  ['young reserves', pagesIn],
  ['no reserve', async () => {}],
])('DIR2 with %s, any number of merge files survive every cut, and the next', async (_, open) => {
  const disk = await releasedStore()
  const synced = new Map<string, number>()
  const cuts: (readonly [ModelOpfs, typeof synced])[] = []
  disk.onStep = () => cuts.push(...outages.map(outage => [disk.after(outage), new Map(synced)] as const))
  for (const number of [1, 2, 1, 3, 4, 2]) {
    await visit(disk, async files => {
      await open(files)
      synced.set(`merge-${number}`, await extend(files, `merge-${number}`, 5000))
    })
  }
  disk.onStep()
  for (const [cut, ends] of cuts) {
    const checkAll = async (files: Directory) => {
      for (const [name, end] of ends) await check(await logIn(files, name), 0, end)
    }
    await visit(cut, checkAll)
    await visit(cut.after(withoutNames), checkAll)
  }
})

it('the copy of a merge file goes once its name is old, and an old reserve needs none', async () => {
  const disk = await releasedStore()
  await visit(disk, files => extend(files, 'merge-1', 5000))
  expect(disk.holding(sample)).toContain(completeName)
  for (let n = 0; n < 20; n++) await visit(disk, () => wait(disk, 3000))
  expect(disk.sizes).toEqual({ [completeName]: completeText.length, 'merge-1.00000000.log': 4096 + 5000 })
  await visit(disk, async files => {
    await pagesIn(files)
    await wait(disk, 61_000)
    await extend(files, 'merge-2', 5000)
  })
  expect(disk.holding(sample)).not.toContain(completeName)
  await visit(disk.after(withoutNames), async files => check(await logIn(files, 'merge-2'), 0, 5000))
})

it('a merge file without quota for its copy is refused, and fits once the reserves are old', async () => {
  const disk = await releasedStore()
  disk.quota = 3.5 * mib
  await visit(disk, async files => {
    await pagesIn(files)
    const fill = async (name: string) => {
      const log = await logIn(files, name)
      for (const _ of [1, 2]) log.append(bytesAt(log.end, pattern.length))
      await settled(done => log.sync(done)).finally(() => settled(done => log.close(done)))
    }
    for (const name of ['merge-1', 'merge-2']) {
      await expect(fill(name)).rejects.toMatchObject({ code: 'QUOTA' })
      await settled(done => files.remove(name, done))
      expect(disk.holding(sample)).toEqual([])
      await wait(disk, 31_000)
    }
    await fill('merge-3')
  })
})

it('a merge file that was removed, also by 0.11, does not come back from its copy', async () => {
  const disk = await releasedStore()
  await visit(disk, async files => {
    for (const name of ['merge-1', 'merge-2', 'merge-3']) await extend(files, name, 5000)
    await settled(done => files.remove('merge-1', done))
  })
  await visit(disk.after(withoutNames), async files => expect(await namesOf(files)).toEqual(['merge-2', 'merge-3']))
  await disk.find().handle.removeEntry('merge-2.00000000.log')
  await visit(disk, async files => expect(await namesOf(files)).toEqual(['merge-3']))
})

it('of two reserves that have had the same name, the newer one gets it back', async () => {
  const disk = await releasedStore()
  await visit(disk, async files => {
    await pagesIn(files)
    await wait(disk, 120_000)
    await extend(files, 'merge-1', 1000)
    await settled(done => files.remove('merge-1', done, true))
    await extend(files, 'merge-1', 5000)
  })
  await visit(disk.after(withoutNames), async files => check(await logIn(files, 'merge-1'), 0, 5000))
})

it('DIR6 erased data are in no file, and after any cut their store is whole or empty', async () => {
  const disk = await releasedStore()
  await visit(disk, async files => {
    const pages = await pagesIn(files)
    pages.write(0, bytesAt(0, 8192))
    await settled(done => pages.sync(done))
    await extend(files, 'log', 5000)
  })
  disk.elapse(namesWrittenMs)
  const cuts: ModelOpfs[] = []
  await visit(disk, async files => {
    await extend(files, 'merge-1', 5000)
    for (const name of ['merge-1', 'log', 'pages']) await settled(done => files.remove(name, done, true))
    disk.onStep = () => cuts.push(...[true, false].map(all => disk.after({ names: () => 0, survives: () => all })))
    await settled(done => files.eraseReplaced!(done))
  })
  expect(disk.holding(sample)).toEqual([])
  const found = new Set<string>()
  for (const cut of cuts)
    await visit(cut, async files => found.add(`${(await pagesIn(files)).bytes} ${(await logIn(files)).end}`))
  expect([...found].sort()).toEqual(['0 0', '8192 5000'])
})
