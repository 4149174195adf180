/** Exports and imports: what is restored equals what was saved, and damage is found. */
import { readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { Readable } from 'node:stream'
import * as fc from 'fast-check'
import { afterEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase as openNode } from '../../../platform/node/entry.ts'
import type { Database, KeyPart, KeySpace } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { emptyCatalog, encodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { storeReads } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Core, CoreOp, CoreScan, SpaceCore } from '../../../src/kv/ports/ports.ts'
import { onlyOf } from '../../../src/kv/rows/own-row.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { beginOlderImport } from '../../support/older-import.ts'
import { codeOf } from '../../support/outcomes.ts'
import { casesOf } from '../../support/seeds.ts'

const opened: Pick<Database, 'close'>[] = []

interface Opened {
  readonly db: Database
  readonly core: Core
}

async function database(): Promise<Opened> {
  const core = await openLoneCore()
  const db = createDatabase(core)
  opened.push(db)
  return { db, core }
}

afterEach(async () => {
  await Promise.all(opened.splice(0).map(db => db.close()))
})

type Bytes = Uint8Array<ArrayBuffer>

/** Iterates with a reader, as browsers without async iteration of streams do. */
async function read(stream: ReadableStream<Uint8Array>): Promise<Bytes> {
  const chunks: Uint8Array[] = []
  const reader = stream.getReader()
  for (let next = await reader.read(); !next.done; next = await reader.read()) chunks.push(next.value)
  return concatBytes(...chunks) as Bytes
}

/** A stream with chunks of these lengths, over and over. */
function streamed(bytes: Uint8Array, lengths: readonly number[] = [4096]): ReadableStream<Uint8Array> {
  let at = 0
  let turn = 0
  return new ReadableStream({
    pull(controller) {
      if (at >= bytes.length) return controller.close()
      const length = lengths[turn++ % lengths.length] ?? 1
      controller.enqueue(bytes.slice(at, at + length))
      at += length
    },
  })
}

const zipped = (bytes: Bytes): Promise<Bytes> =>
  read(new Blob([bytes]).stream().pipeThrough(new CompressionStream('gzip')))

const read0 = { consistency: 'linearizable', maxStalenessMs: 0, timeoutMs: 10_000 } as const

/** Every row, those of other layers included, without versions. */
async function rowsOf(core: SpaceCore): Promise<string[]> {
  const all: CoreScan = {
    ...read0,
    from: Uint8Array.of(0x10),
    to: undefined,
    reverse: false,
    keysOnly: false,
    limit: 100_000,
    continuation: undefined,
  }
  const reader = new EntryReader((await core.scan(all)).entries)
  const rows: string[] = []
  while (reader.next()) {
    const { bytes, valueFrom, valueTo } = reader
    rows.push(`${reader.key().join()} = ${bytes.subarray(valueFrom, valueTo).join()}`)
  }
  return rows
}

async function contentOf({ db, core }: Opened): Promise<unknown> {
  const spaces = await db.spaces()
  return {
    own: await rowsOf(core),
    spaces: await Promise.all(spaces.map(async ({ name }) => [name, await rowsOf(core.space(encodeKey(name)))])),
  }
}

async function fill(into: KeySpace, entries: readonly (readonly [KeyPart[], unknown])[]): Promise<void> {
  if (entries.length > 0) await into.batch(entries.map(([key, value]) => ({ type: 'put', key, value })))
}

const keys = fc.array(
  fc.oneof(fc.string(), fc.double({ noNaN: true }), fc.bigInt(), fc.boolean(), fc.uint8Array({ maxLength: 5 })),
  { minLength: 1, maxLength: 3 },
)
/** Only a part of a value can be undefined. */
const values = fc
  .anything({ withBigInt: true, withDate: true, withMap: true, withSet: true, withTypedArray: true })
  .filter(value => value !== undefined)
const contents = fc.array(fc.tuple(keys, values), { maxLength: 20 })

test('what is restored equals what was saved, in both formats, plain and compressed', async () => {
  const to = await database()
  const spaces = fc.dictionary(fc.string({ minLength: 1, maxLength: 5 }), contents, { maxKeys: 2 })
  await fc.assert(
    fc.property(
      contents,
      spaces,
      fc.array(fc.integer({ min: 1, max: 300 }), { minLength: 1 }),
      fc.boolean(),
      async (own, named, lengths, isZipped) => {
        const from = await database()
        await fill(from.db, own)
        for (const [name, entries] of Object.entries(named)) {
          await fill(from.db.space(name), entries)
          // A space can be empty.
          if (entries.length === 0) await from.db.space(name).delete('nothing')
        }
        const saved = await contentOf(from)
        for (const format of ['binary', 'jsonl'] as const) {
          const file = await read(from.db.export({ format }))
          await to.db.import(streamed(isZipped ? await zipped(file) : file, lengths), { replace: true })
          const restored = await contentOf(to)
          if (format === 'binary') expect(restored).toEqual(saved)
          else expect((restored as { own: unknown }).own).toEqual((saved as { own: unknown }).own)
        }
        await from.db.close()
      },
    ),
    { numRuns: casesOf(8, 500) },
  )
}, 300_000)

/** Some hundred bytes with everything that a file can have. */
async function small(): Promise<Opened> {
  const from = await database()
  await fill(from.db, [
    [['a'], 1],
    [['b', 2], { text: 'two' }],
  ])
  await from.db.space('room').put('c', [3])
  return from
}

describe('damage', () => {
  test.each([
    ['binary', false],
    ['binary', true],
    ['jsonl', false],
    ['jsonl', true],
  ] as const)(
    'a file that was cut anywhere is refused, and the whole one is imported: %s, gzip %s',
    async (format, gzip) => {
      const from = await small()
      const plain = await read(from.db.export({ format }))
      const file = gzip ? await zipped(plain) : plain
      const to = await database()
      const codes = new Set<string>()
      // Text is whole without its last line feed.
      for (let length = 0; length < file.length - (format === 'jsonl' && !gzip ? 1 : 0); length++)
        codes.add(await codeOf(to.db.import(streamed(file.subarray(0, length)))))
      expect([...codes]).toEqual(['CORRUPT'])
      await to.db.import(streamed(file))
      expect(await contentOf(to)).toEqual(await contentOf(from))
    },
  )

  test('a damaged byte is found wherever it is', async () => {
    const from = await small()
    const file = await read(from.db.export())
    const to = await database()
    const codes = new Set<string>()
    for (let at = 0; at < file.length; at++) {
      const damaged = file.slice()
      damaged[at] = (damaged[at] as number) ^ (1 << (at % 8))
      codes.add(await codeOf(to.db.import(streamed(damaged))))
    }
    expect([...codes]).toEqual(['CORRUPT'])
    await to.db.import(streamed(file))
    expect(await contentOf(to)).toEqual(await contentOf(from))
  })

  test('pieces that are missing, repeated or appended are found, and foreign files refused', async () => {
    const from = await database()
    const other = await database()
    for (const { db } of [from, other]) await db.put('k', new Uint8Array(100))
    const file = await read(from.db.export())
    const { db } = await database()
    const refused = async (bytes: Uint8Array) => expect(await codeOf(db.import(streamed(bytes)))).toBe('CORRUPT')
    await refused(concatBytes(file, file))
    await refused(concatBytes(file, Uint8Array.of(0)))
    const end = file.length - 10
    await refused(concatBytes(file.subarray(0, end), (await read(other.db.export())).subarray(end)))
    await refused(new TextEncoder().encode('%PDF-1.7'))
    await refused(new TextEncoder().encode('{"name":"x"}\n'))
    await refused(Uint8Array.of(0x1f, 0x8b, 1, 2, 3))
  })

  test('nothing is deleted for a damaged file, wherever the damage is, in a stream and in a blob', async () => {
    const from = await filled()
    const file = await read(from.db.export())
    const to = await small()
    const before = await contentOf(to)
    for (const at of [0, 100, file.length >> 1, file.length - 1]) {
      const damaged = file.slice()
      damaged[at] = (damaged[at] as number) ^ 1
      for (const given of [streamed(damaged), new Blob([damaged]), streamed(file.subarray(0, at))])
        expect(await codeOf(to.db.import(given, { replace: true }))).toBe('CORRUPT')
    }
    expect(await contentOf(to)).toEqual(before)
    await to.db.import(new Blob([file]), { replace: true })
    expect(await contentOf(to)).toEqual(await contentOf(from))
  })

  test('a temporary file keeps what a stream had, and leaves nothing, even if the process is killed', async () => {
    const files = () => readdirSync(tmpdir()).filter(name => name.startsWith('harmonydb-spool-'))
    const file = await read((await small()).db.export())
    const db = await openNode({ name: 'spool', storage: 'memory' })
    opened.push(db)
    const before = files()
    const during: (readonly string[])[] = []
    await db.import(streamed(file), { replace: true, onProgress: () => during.push(files()) })
    expect(await db.get('a')).toBe(1)
    expect(during[0]).toEqual(before)
    expect(await codeOf(db.import(streamed(file.subarray(0, -1)), { replace: true }))).toBe('CORRUPT')
    expect(files()).toEqual(before)
  })
})

const large = 40
/** Entries that take several pages, so that a file has several pieces. */
const largeValue = (i: number): Uint8Array => new Uint8Array(100_000).fill(i)

async function filled(): Promise<Opened> {
  const from = await database()
  for (let i = 0; i < large; i++) await from.db.put(['k', i], largeValue(i))
  return from
}

describe('interruptions', () => {
  test.each(['binary', 'jsonl'] as const)(
    'an import of an earlier release continues where it stopped: %s',
    async format => {
      const from = await filled()
      const file = await read(from.db.export({ format }))
      const to = await database()
      await beginOlderImport(to.core, new Blob([file]))
      const broken = new ReadableStream<Uint8Array>({
        start: controller => controller.enqueue(file.slice(0, file.length / 2)),
        pull: controller => controller.error(new Error('unplugged')),
      })
      await expect(to.db.import(broken)).rejects.toMatchObject({ code: 'ABORTED', message: /unplugged/ })
      const stored = async (n: number) => onlyOf(await to.core.getMany([encodeKey(['k', n])], storeReads))?.timestamp()
      const first = await stored(0)
      expect([first, await stored(large - 1)]).toEqual([expect.any(Number), undefined])

      const other = await database()
      await other.db.put(['k', 0], largeValue(1))
      const foreign = await read(other.db.export({ format }))
      expect(await codeOf(to.db.import(streamed(foreign)))).toBe('EXISTS')

      const told: number[] = []
      await to.db.import(streamed(file), { onProgress: ({ entries }) => told.push(entries) })
      expect(told.at(-1)).toBe(large)
      // The version shows that it was not written again.
      expect(await stored(0)).toBe(first)
      expect(await contentOf(to)).toEqual(await contentOf(from))
      expect(await codeOf(to.db.import(streamed(file)))).toBe('EXISTS')
    },
  )

  test('replace deletes nothing if it is interrupted, and leaves what belongs to the cluster', async () => {
    const { db, core } = await small()
    const file = await read(db.export())
    const put = (key: number[]): CoreOp => ({ type: 'put', key: Uint8Array.from(key), value: Uint8Array.of(1) })
    const write = { checks: [], idempotencyKey: undefined, timeoutMs: 10_000 }
    const to = await filled()
    await to.db.space('old').put('x', 1)
    // The catalog of collections and a document, then the outbox of drafts.
    await to.core.write({ ...write, ops: [put([0x60, 0, 0]), put([0x60, 0, 16, 1]), put([0x60, 0, 1, 1])] })
    const controller = new AbortController()
    const stuck = new ReadableStream<Uint8Array>({
      start: stream => stream.enqueue(file.slice(0, file.length - 30)),
    })
    const before = await rowsOf(to.core)
    // The first time, the file is read to find damage.
    const streams = [streamed(file), stuck]
    const importing = to.db.import(
      { stream: () => streams.shift() as ReadableStream },
      {
        replace: true,
        signal: controller.signal,
        onProgress: () => controller.abort(),
      },
    )
    expect(await codeOf(importing)).toBe('ABORTED')
    expect(await rowsOf(to.core)).toEqual(before)
    await to.db.import(streamed(file), { replace: true })
    const kept = await rowsOf(to.core)
    expect(kept.pop()).toBe('96,0,1,1 = 1')
    expect(kept).toEqual(await rowsOf(core))
    expect((await to.db.spaces()).map(({ name }) => name)).toEqual([['room']])
  })

  test('the rows of collections are saved, those of drafts and guests are not', async () => {
    const { db, core } = await database()
    const rows = [
      [0x20, 0x61, 0],
      [0x60, 0, 0],
      [0x60, 0, 1, 1],
      [0x60, 0, 3],
      [0x60, 0, 16, 1],
      [0x60, 1, 0, 0xff],
    ]
    const value = encodeCatalog(emptyCatalog)
    const ops = rows.map((key): CoreOp => ({ type: 'put', key: Uint8Array.from(key), value }))
    await core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 10_000 })
    expect(await db.scan().toArray()).toHaveLength(1)
    const to = await database()
    await to.db.import(db.export())
    const restored = (await rowsOf(to.core)).map(row => row.split(' ')[0])
    expect(restored).toEqual(['32,97,0', '96,0,0', '96,0,16,1', '96,1,0,255'])
  })

  test('a catalog whose level cannot be told is refused', async () => {
    const { db, core } = await database()
    const ops: CoreOp[] = [{ type: 'put', key: Uint8Array.of(0x60, 0, 0), value: Uint8Array.of(1, 1) }]
    await core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 10_000 })
    await expect((await database()).db.import(db.export())).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
  })
})

describe('streaming', () => {
  test("an export goes through Node's streams, also for the compiler", async () => {
    const { db } = await filled()
    const to = await database()
    await to.db.import(Readable.fromWeb(db.export()))
    expect((await to.db.scan().toArray()).length).toBe((await db.scan().toArray()).length)
  })

  test('an export shows the state of its call, and reads one page ahead at most', async () => {
    const { db, core } = await filled()
    const { scan } = core
    let scans = 0
    core.scan = request => {
      scans++
      return scan.call(core, request)
    }
    const stream = db.export()
    for (let i = 0; i < large; i++) await db.put(['k', i], 'later')
    await db.put('new', 1)
    const reader = stream.getReader()
    await reader.read()
    const others = async (): Promise<void> => {
      for (let i = 0; i < 20; i++) await db.put('new', i)
    }
    await others() // the stream may fetch its next page meanwhile
    const ahead = scans
    await others()
    expect(scans).toBe(ahead)
    expect(ahead).toBeLessThanOrEqual(3)
    reader.releaseLock()
    const to = await database()
    const rest = await read(stream)
    expect(rest.length).toBeGreaterThan(large * 100_000)
    await to.db.import(db.export({ consistency: 'local' }))
    expect(await to.db.get(['k', 3])).toBe('later')
  })

  test('an import that is staged reads one piece ahead at most', async () => {
    const from = await filled()
    // A file with a space is staged from its first batch on.
    await from.db.space('room').put('x', 1)
    const file = await read(from.db.export())
    const to = await database()
    let pulled = 0
    let aheadMax = 0
    const stream = new ReadableStream<Uint8Array>({
      pull(controller) {
        if (pulled >= file.length) return controller.close()
        controller.enqueue(file.slice(pulled, pulled + 50_000))
        pulled += 50_000
      },
    })
    let stored = 0
    const { write } = to.core
    to.core.write = async request => {
      aheadMax = Math.max(aheadMax, pulled - stored)
      const answer = await write.call(to.core, request)
      for (const op of request.ops) if (op.type === 'put') stored += op.value.length
      return answer
    }
    await to.db.import(stream)
    expect(stored).toBeGreaterThan(large * 100_000)
    expect(aheadMax).toBeLessThan(3_000_000)
  })

  test('a cancelled export releases its snapshots', async () => {
    const { db } = await filled()
    await db.space('room').put('x', 1)
    const stream = db.export()
    const reader = stream.getReader()
    await reader.read()
    await db.put(['k', 0], 'later')
    expect(db.status().snapshots.held).toBeGreaterThan(0)
    await reader.cancel()
    await db.put(['k', 1], 'later')
    for (let i = 0; i < 100 && db.status().snapshots.held > 0; i++) await db.put('i', i)
    expect(db.status().snapshots.held).toBe(0)
  })
})

test('an export shows no half of a transaction across spaces', async () => {
  const { db } = await database()
  const space = db.space('savings')
  await db.put('sum', 0)
  await space.put('sum', 0)
  let isOver = false
  const moving = (async () => {
    for (let i = 1; !isOver; i++) {
      await db.transaction(tx => {
        tx.put('sum', i)
        tx.in(space).put('sum', -i)
      })
    }
  })()
  for (let i = 0; i < 5; i++) {
    const text = new TextDecoder().decode(await read(db.export({ format: 'jsonl' })))
    const [, own, other] = text
      .split('\n')
      .map(line => (line === '' ? 0 : (JSON.parse(line) as { value: number }).value))
    expect((own as number) + (other as number)).toBe(0)
  }
  isOver = true
  await moving
})

test('a space is exported alone, and imported into any other', async () => {
  const { db } = await small()
  const to = await database()
  await to.db.space('copy').import(db.space('room').export())
  expect(await to.db.space('copy').get('c')).toEqual([3])
  expect(await codeOf(to.db.space('other').import(db.export()))).toBe('VALIDATION')
  expect(await codeOf(to.db.import(db.export()))).toBe('EXISTS')
})

test('documents are saved as lines, and restored with their indexes without the code of the app', async () => {
  const notes = collection({
    schema: z.object({ id: z.number(), mail: z.string().optional(), tags: z.array(z.string()), at: z.date() }),
    key: 'id',
    indexes: { tags: ['tags', 'at'], mail: { on: ['mail'], unique: true } },
  })
  const from = await openNode({ name: 'notes', storage: 'memory', collections: { notes } })
  opened.push(from)
  const { notes: list } = from.collections
  const at = new Date(0)
  await list.insert({ id: 1, mail: 'a@x', tags: ['b', 'a'], at })
  await list.insert({ id: 2, tags: [], at })
  await from.space('other').collections.notes.insert({ id: 3, mail: 'a@x', tags: ['c'], at })
  await from.put('key', 1)
  const text = new TextDecoder().decode(await read(from.export({ format: 'jsonl' })))
  const lines = text.trim().split('\n').slice(1, -1)
  expect(lines).toHaveLength(4)
  expect(JSON.parse(lines[2] as string)).toEqual({
    collection: 'notes',
    document: { id: 2, tags: [], at: { $date: '1970-01-01T00:00:00.000Z' } },
  })

  const plain = await database()
  await plain.db.import(streamed(new TextEncoder().encode(text)))
  const to = await openNode({ name: 'notes', storage: 'memory', collections: { notes } })
  opened.push(to)
  await to.import(plain.db.export())
  expect(await to.collections.notes.find({ index: 'tags', eq: ['a'] })).toEqual([await list.get(1)])
  expect(await to.space('other').collections.notes.count({ index: 'mail', eq: ['a@x'] })).toBe(1)
  expect(await codeOf(to.collections.notes.insert({ id: 4, mail: 'a@x', tags: [], at }))).toBe('UNIQUE')

  const twice = `${lines[1]}\n${(lines[1] as string).replace('"id":1', '"id":5')}`
  const other = await database()
  expect(await codeOf(other.db.import(streamed(new TextEncoder().encode(twice))))).toBe('UNIQUE')

  // The entries of the first one would stay in the index.
  const changed = `${lines[1]}\n${(lines[1] as string).replace('a@x', 'b@x')}`
  const third = await database()
  expect(await codeOf(third.db.import(streamed(new TextEncoder().encode(changed))))).toBe('UNIQUE')
})

test('wrong arguments and a closed database are refused', async () => {
  const { db } = await database()
  expect(() => db.export({ format: 'xml' as 'jsonl' })).toThrow(/format is "xml"/)
  for (const stream of [undefined, 'text', 3, {}])
    expect(await codeOf(db.import(stream as unknown as ReadableStream<Uint8Array>))).toBe('VALIDATION')
  const locked = streamed(new Uint8Array(10))
  locked.getReader()
  expect(await codeOf(db.import(locked))).toBe('VALIDATION')
  expect(await codeOf(db.import(streamed(new Uint8Array(10)), { overwrite: true } as object))).toBe('VALIDATION')
  await db.close()
  expect(() => db.export()).toThrow(/closed/)
  expect(await codeOf(db.import(streamed(new Uint8Array(10))))).toBe('CLOSED')
})
