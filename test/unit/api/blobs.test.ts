/** Blobs and Files as values: the BLOB rules, where one way in is enough. */
// @vitest-environment-options { "isolated": "api/blobs" }
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { createWeakValues } from '../../../platform/memory/weak-values.ts'
import { openDatabase } from '../../../platform/node/entry.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { collection, parseValue, type Transaction, valueToText } from '../../../src/index.ts'
import { decodeValue } from '../../../src/kv/encoding/value-decode.ts'
import { encodeValue, encodeWithGaps } from '../../../src/kv/encoding/value-encode.ts'
import { valueBytesMax } from '../../../src/kv/options/limits.ts'
import { slowFile } from '../../conformance/ways/blobs.ts'
import { smallCacheBytes } from '../../support/lone-core.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { sleep } from '../../support/waiting.ts'

const photos = collection({
  schema: z.object({ id: z.string(), file: z.instanceof(Blob), all: z.map(z.string(), z.file()).optional() }),
  key: 'id',
  migrations: { 2: [] },
})
const app = { collections: { photos }, offline: true }

async function opened(options: { readonly levelMax?: number; readonly jobs?: Record<string, never> } = {}) {
  const db = await openDatabase({ name: 'blobs', storage: 'memory', cacheBytes: smallCacheBytes, ...app, ...options })
  onTestFinished(() => db.close())
  return db
}

const textOf = async (blob: unknown): Promise<string> => ((await blob) as Blob).text()
const slow = (text: string): File => slowFile(text, () => sleep(5))
const broken = (): File => slowFile('gone', () => Promise.reject(new Error('it was removed')))

test('BLOB1 a Blob that is too large is not read, and one that cannot be read fails its write alone', async () => {
  const db = await opened()
  let reads = 0
  const sized = (size: number) =>
    Object.defineProperty(
      slowFile('', async () => reads++),
      'size',
      { value: size },
    )
  await expect(db.put('k', [sized(10), sized(valueBytesMax)])).rejects.toMatchObject({ code: 'TOO_LARGE' })
  await expect(db.put('k', new Array(5000).fill(sized(0)))).rejects.toMatchObject({ code: 'TOO_LARGE' })
  expect(reads).toBe(0)
  const outcomes = await Promise.allSettled([
    db.put('a', broken()),
    db.put('a', sized(3)),
    db.transaction(tx => tx.put('a', broken())),
    db.collections.photos.put({ id: 'a', file: broken() }),
    db.draft.photos.put({ id: 'a', file: broken() }).kept,
    db.put('b', 1),
  ])
  const refused = { reason: { code: 'INVALID_VALUE', message: expect.stringContaining('é.png') } }
  expect(outcomes).toMatchObject([...new Array(5).fill(refused), { status: 'fulfilled' }])
  expect([await db.get('a'), await db.collections.photos.count(), db.cluster.status().level]).toEqual([undefined, 0, 1])
  expect(() => encodeValue(new Blob(['a']))).toThrow(/not been read/)
})

test('BLOB1 every kind of commit has the content', async () => {
  const db = await opened()
  const space = db.space('other')
  await db.transaction(tx => tx.in(space).put('alone', slow('alone')))
  await db.transaction(async tx => {
    tx.in(space).put('across', slow('across'))
    const all = new Map([['a', slow('in a map')]])
    const inserting = tx.collections.photos.insert({ id: 'a', file: slow('document'), all })
    all.clear()
    await inserting
    expect(await textOf((await tx.collections.photos.get('a'))?.file)).toBe('document')
    tx.schedule('later', slow('timer'), { id: 'timer', afterMs: 1e6 })
  })
  for (const [key, part] of [
    ['prepared', db],
    ['prepared across', space],
  ] as const) {
    const tx = await db.begin()
    tx.in(part).put(key, slow(key))
    await db.prepared.commit((await tx.prepare()).id)
  }
  const found = [
    ...(await space.getMany(['alone', 'across', 'prepared across'])),
    db.get('prepared'),
    (await db.collections.photos.get('a'))?.all?.get('a'),
    (await db.timers.get('timer'))?.args,
  ]
  const texts = ['alone', 'across', 'prepared across', 'prepared', 'in a map', 'timer']
  expect(await Promise.all(found.map(textOf))).toEqual(texts)
})

test('BLOB2 equal Blobs of one value stay apart, and damaged bytes are no value', async () => {
  const db = await opened()
  await db.put('k', new Set([new Blob(['a']), new Blob(['a']), new Blob([]), new Blob(['a'], { type: 'a/b' })]))
  const [one, other] = (await db.getMany<Set<Blob>>(['k', 'k'])).map(set => [...set!])
  expect(one!.map((blob, i) => blob === other![i])).toEqual([true, true, true, true])
  const bytes = encodeWithGaps([new File(['abc'], 'a')]).slice()
  for (let length = 0; length < bytes.length; length++) expect(decodeValue(bytes, 0, length).ok).toBe(false)
  expect(decodeValue(Uint8Array.of(2, ...bytes.subarray(1))).ok).toBe(false)
})

test('BLOB3 writes behind a Blob that never comes keep their time limits, and their order', async () => {
  const cluster = simulate('never')
  const db = await cluster.peer('laptop').open()
  const ends: string[] = []
  const note = (name: string, write: Promise<unknown>) =>
    write
      .then(
        () => 'done',
        error => error.code,
      )
      .then(how => ends.push(`${name} ${how}`))
  await cluster.run(
    Promise.all([
      note(
        'blob',
        db.put(
          'k',
          slowFile('a', () => new Promise(() => {})),
          { timeoutMs: 2000 },
        ),
      ),
      note('short', db.put('k', 1, { timeoutMs: 100 })),
      note('long', db.put('k', 2)),
    ]),
  )
  expect([ends, await cluster.run(db.get('k'))]).toEqual([['short TIMEOUT', 'blob TIMEOUT', 'long done'], 2])
})

test('BLOB4 close does not wait long for a Blob that never comes', async () => {
  const cluster = simulate('closing')
  const laptop = cluster.peer('laptop')
  const never = slowFile('a', () => new Promise(() => {}))
  ;(await laptop.open()).put('k', never).catch(() => {})
  const startMs = cluster.nowMs
  await laptop.close()
  expect(cluster.nowMs - startMs).toBeLessThan(3000)
})

test('BLOB2 one turn of the event loop keeps a bounded amount of Blobs alive', () => {
  let turn = (): void => {}
  const values = createWeakValues<object>({
    after(_, run) {
      turn = run
      return () => {}
    },
  })
  const [first, second] = [{}, {}]
  values.set('first', first, 100 << 20)
  values.set('second', second, 1)
  expect([values.get('first'), values.get('second')]).toEqual([first, undefined])
  turn()
  values.set('second', second, 1)
  expect(values.get('second')).toBe(second)
})

test('close stores the drafts whose Blobs are being read, in order, and jobs and merges keep them', async () => {
  const cluster = simulate('kept')
  const jobs = { keep: (tx: Transaction, file: Blob) => tx.put('by a job', file) }
  // Without `offline`, close leaves the drafts in the outbox.
  const waiting = { collections: app.collections, mutators: {} }
  const [laptop, phone] = [cluster.peer('laptop', app), cluster.peer('phone', { ...waiting, jobs })]
  const late = (text: string) => slowFile(text, () => sleepIn(cluster, 50))
  const { draft } = await phone.open()
  draft.photos.put({ id: 'a', file: late('photo') })
  draft.photos.update('a', { all: new Map() })
  await phone.close()
  await phone.open()
  await cluster.run(phone.db.transaction(tx => tx.schedule('keep', late('argument'))))
  await cluster.advance(1000)
  await laptop.open()
  const link = await cluster.run(laptop.db.cluster.share({ via: 'wss://app.example/signal' }))
  await cluster.run(phone.db.cluster.join(link, { onConflict: 'merge' }))
  // The laptop has no data, so it is the one that gives up its cluster (ROOM3).
  while (laptop.db.cluster.status().clusterId !== phone.db.cluster.status().clusterId) await cluster.advance(100)
  const photo = await cluster.run(laptop.db.collections.photos.get('a'))
  const texts = [await textOf(photo?.file), await textOf(cluster.run(laptop.db.get('by a job')))]
  expect([texts, photo?.all, laptop.db.cluster.status().level]).toEqual([['photo', 'argument'], new Map(), 2])
})

test.each(['binary', 'jsonl'] as const)('an export as %s has Blobs, and its import needs their level', async format => {
  const [from, to, held] = [await opened(), await opened(), await opened({ levelMax: 1 })]
  await from.collections.photos.put({ id: 'a', file: new File(['photo'], 'a.png', { lastModified: 7 }) })
  await from.put('k', [new Blob(['key'], { type: 'a/b' }), { $blob: 1 }, { $blob: { type: '', bytes: '' } }])
  const file = await new Response(from.export({ format })).blob()
  await to.import(file)
  const [blob, ...lookalikes] = (await to.get<Blob[]>('k'))!
  const photo = (await to.collections.photos.get('a'))!.file as File
  expect([blob!.type, await blob!.text(), photo.name, photo.lastModified, await photo.text()]).toEqual([
    'a/b',
    'key',
    'a.png',
    7,
    'photo',
  ])
  expect([lookalikes, to.cluster.status().level]).toEqual([[{ $blob: 1 }, { $blob: { type: '', bytes: '' } }], 2])
  for (const call of [held.import(file), held.put('k', blob)].map(one => one.catch(error => error.code)))
    expect(await call).toBe('VERSION_MISMATCH')
  expect(await held.scan().toArray()).toEqual([])
})

test('the command line writes a File as it reads it', () => {
  const text = '{"$file":{"name":"a.txt","lastModified":5,"type":"text/plain","bytes":"aGk="}}'
  const parsed = parseValue(text)
  expect(parsed.ok && parsed.value instanceof File && valueToText(parsed.value)).toBe(text)
  expect(parseValue(text.replace('aGk=', '?')).ok).toBe(false)
})

/** As in happy-dom, the class has no tag. */
class UntaggedFile {
  readonly name = 'a.txt'
  readonly type = 'text/plain'
  readonly lastModified = 7
  readonly size = 2
  slice(): void {}
  arrayBuffer = () => new Blob(['hi']).arrayBuffer()
}

/** As in older versions of jsdom, only a FileReader gives the content. */
class ReaderOnlyFile {
  readonly [Symbol.toStringTag] = 'File'
  readonly name = 'a.txt'
  readonly type = 'text/plain'
  readonly lastModified = 7
  readonly size = 2
}

test.each([UntaggedFile, ReaderOnlyFile])('a File of a simulated DOM is stored: %o', async Class => {
  class FileReader {
    readonly result = new TextEncoder().encode('hi').buffer
    onload = (): void => {}
    readAsArrayBuffer = () => queueMicrotask(this.onload)
  }
  vi.stubGlobal('FileReader', FileReader)
  onTestFinished(() => void vi.unstubAllGlobals())
  const db = await opened()
  await db.put('k', new Class())
  expect(await db.get('k')).toMatchObject({ name: 'a.txt', type: 'text/plain', lastModified: 7 })
  expect(await textOf(db.get('k'))).toBe('hi')
  // The Response of node-fetch has a size, too.
  const response = Object.assign(new Response('hi'), { size: 2 })
  await expect(db.put('k', response)).rejects.toMatchObject({ code: 'INVALID_VALUE' })
})
