/** On a disk of any size, an import leaves all old or all new data, readable and writable. */
import { describe, expect, test } from 'vitest'
import { coreOf, insideOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { SimulatedDisk } from '../../../platform/simulation/disk/disk.ts'
import type { DatabaseEvent } from '../../../src/api/types.ts'
import type { Store } from '../../../src/engine/recovery/store.ts'
import { contents, contentsOf, fill, outcomeOf, type Shape } from '../../support/tagged-rows.ts'

const mebibyte = 2 ** 20
/** Small, so that a file of one megabyte meets several checkpoints. */
const checkpointBytes = 256 * 1024

async function fileOf(shape: Shape) {
  const cluster = simulate('file')
  const db = await cluster.peer('source').open()
  const chunks: Uint8Array[] = []
  await cluster.run(async () => {
    await fill(db, 'new', shape)
    for await (const chunk of db.export()) chunks.push(chunk)
  })
  async function* stream(): AsyncGenerator<Uint8Array> {
    yield* chunks
  }
  return { stream, shape, contents: contentsOf('new', shape) }
}

const files = {
  'one commit': await fileOf({ rows: 150, valueBytes: 10_000, spaces: [] }),
  'many rows': await fileOf({ rows: 10_500, valueBytes: 100, spaces: [] }),
  spaces: await fileOf({ rows: 30, valueBytes: 10_000, spaces: ['a', 'b'] }),
}

const usedOn = (disk: SimulatedDisk): number => disk.contents().reduce((sum, { start, end }) => sum + end - start, 0)

/** @param spaces Of the old data. Undefined: the database is empty. */
async function laptopWith(freeBytes: number, spaces?: readonly string[]) {
  const cluster = simulate(`laptop ${freeBytes}`)
  const pauses: DatabaseEvent[] = []
  const onEvent = (event: DatabaseEvent): void => void (event.type === 'paused' && pauses.push(event))
  const peer = cluster.peer('laptop', { checkpointBytes, onEvent })
  const { disk } = cluster.world.process('laptop')
  const db = await peer.open()
  if (spaces !== undefined) await cluster.run(fill(db, 'old', { rows: 20, valueBytes: 5_000, spaces }))
  await cluster.run(db.compact())
  const usedBefore = usedOn(disk)
  disk.capacityBytes = usedBefore + freeBytes
  /** Closes the database in between, so that the write has to reach the page file. */
  const assertWritable = async (): Promise<void> => {
    await cluster.run(peer.db.put('note', new Uint8Array(70_000)))
    await peer.close()
    expect(await cluster.run((await peer.open()).get('note'))).toHaveLength(70_000)
    expect(pauses).toEqual([])
  }
  const grownBytes = (): number => usedOn(disk) - usedBefore
  return { cluster, peer, disk, db, old: await cluster.run(contents(db)), grownBytes, assertWritable }
}

type File = (typeof files)['spaces']

/** Tries larger and larger disks, and returns the free space of the first that takes the file. */
async function leastFor(file: File, replace: boolean): Promise<number> {
  for (let free = mebibyte / 4; ; free = Math.ceil(free * 1.3)) {
    // Only a staged import can drop a space.
    const spaces = file.shape.spaces.length > 0 ? ['a', 'gone'] : []
    const { cluster, db, old, grownBytes, assertWritable } = await laptopWith(free, replace ? spaces : undefined)
    const outcome = await cluster.run(outcomeOf(db.import(file.stream(), { replace })))
    expect(await cluster.run(contents(db)), `${free} free`).toEqual(outcome === 'new' ? file.contents : old)
    if (outcome === 'old') expect(grownBytes(), `${free} free`).toBeLessThan(Math.min(free / 2, mebibyte))
    await assertWritable()
    if (outcome === 'new') return free
  }
}

describe.each([true, false])('with replace: %s', replace => {
  test.each(['one commit', 'many rows'] as const)('IMPORT5 a file of %s is refused or finished', async name => {
    const free = await leastFor(files[name], replace)
    // The log's last file accounts for 4 MiB, and pages of 1 KiB waste much.
    expect(free / mebibyte).toSatisfy(least => least > 4 && least < 14)
  })

  test('IMPORT5 so is one with spaces, also after a power failure on the smallest disk', async () => {
    const file = files.spaces
    const free = await leastFor(file, replace)
    const outcomes = new Set<string>()
    for (let operations = 1; ; operations = Math.ceil(operations * 1.5)) {
      const laptop = await laptopWith(free, replace ? ['a', 'gone'] : undefined)
      const { cluster, peer, disk, db, old, grownBytes, assertWritable } = laptop
      disk.strike(operations, 'powerLoss')
      let outcome: string | undefined
      void outcomeOf(db.import(file.stream(), { replace })).then(found => (outcome = found), String)
      while (outcome === undefined && !disk.powerLost) await cluster.advance(1)
      if (!disk.powerLost) break
      peer.crash('lost')
      const found = await cluster.run(contents(await peer.open()))
      const isNew = '/new' in found
      outcomes.add(isNew ? 'new' : 'old')
      expect(found, `at ${operations}`).toEqual(isNew ? file.contents : old)
      // The log has no more than a window, and the page file no reserve.
      await cluster.advance(10_000)
      expect(grownBytes(), `at ${operations}`).toBeLessThan((isNew ? 2.5 : 1.1) * mebibyte)
      await assertWritable()
    }
    expect([...outcomes]).toEqual(['old', 'new'])
  })
})

test('IMPORT5 a reserve outlasts a compaction, but not an importer that is gone', async () => {
  const { cluster, peer, db, grownBytes } = await laptopWith(100 * mebibyte)
  const need = { fileBytes: 1, stagingBytes: 0, dataBytes: 2 * mebibyte, stepBytes: 1, isAcross: false, clears: false }
  await cluster.run(coreOf(peer).reserveDisk('tab', { type: 'need', ...need }))
  await cluster.advance(30_000)
  await cluster.run(db.compact())
  expect(grownBytes()).toBeGreaterThan(2 * mebibyte)
  await cluster.advance(40_000)
  expect(grownBytes()).toBeLessThan(mebibyte / 8)
})

test('IMPORT5 a peer whose disk is filled during an import gives up the reserve, and goes on', async () => {
  const { cluster, peer, disk, db } = await laptopWith(30 * mebibyte)
  const need = { fileBytes: 1, stagingBytes: 0, dataBytes: 7 * mebibyte, stepBytes: 1, isAcross: false, clears: false }
  await cluster.run(coreOf(peer).reserveDisk('tab', { type: 'need', ...need }))
  disk.capacityBytes = usedOn(disk)
  await expect(cluster.run(db.put('note', 1))).rejects.toMatchObject({ code: 'QUOTA' })
  await cluster.advance(10_000)
  await cluster.run(db.put('note', 2))
})

test('IMPORT5 imports into several spaces share the disk', async () => {
  const { cluster, db, assertWritable } = await laptopWith(12 * mebibyte)
  const imports = [1, 2, 3, 4, 5].map(n => outcomeOf(db.space(['copy', n]).import(files['one commit'].stream())))
  expect(new Set(await cluster.run(Promise.all(imports)))).toEqual(new Set(['new', 'old']))
  await assertWritable()
})

test('IMPORT5 a member with a small disk is refused, and only pauses if another one imports', async () => {
  const cluster = simulate('room')
  const [small, large] = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  const { disk } = cluster.world.process(small.name)
  const importOn = ({ db }: SimulatedPeer) => cluster.run(outcomeOf(db.import(files.spaces, { replace: true })))
  await cluster.run(small.db.put('old', 1))
  disk.capacityBytes = usedOn(disk) + mebibyte
  expect(await importOn(small)).toBe('old')
  await cluster.run(small.db.put('old', 2))
  expect(await importOn(large)).toBe('new')
  disk.capacityBytes = Number.POSITIVE_INFINITY
  await cluster.advance(40_000)
  expect(await cluster.run(contents(small.db))).toEqual(files.spaces.contents)
})

test('a reserve stays, although writing it takes longer than an idle claim lasts', async () => {
  const { cluster, peer, db } = await laptopWith(1024 * mebibyte, [])
  const file = files['many rows']
  const { pages, engine } = (insideOf(peer) as unknown as { store: Store }).store
  const wasReserved: boolean[] = []
  const extend = pages.extend!.bind(pages)
  pages.extend = (bytes, goal, done) =>
    void cluster.world.after(90_000, 'slow disk', () => {
      wasReserved.push(engine.pageSpace.isReserved)
      extend(bytes, goal, done)
    })
  await cluster.run(db.import(file.stream(), { replace: true }), 900_000)
  expect(new Set(wasReserved)).toEqual(new Set([true]))
  expect(await cluster.run(contents(db))).toEqual(file.contents)
})
