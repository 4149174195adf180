/** An outbox in a file: rules OUT1 to OUT3, damage, and disks that fail. */

import { describe, expect, it, vi } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { decodeRecords, encodeRecord } from '../../../src/app/drafts/outbox/outbox-records.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Directory, LogFile } from '../../../src/platform.ts'

const call = (n: number, bytes = 3) => ({ id: `id ${n}`, mutator: 'book', args: new Uint8Array(bytes).fill(n) })
const open = (directory: Directory) => openFileOutbox(directory, seededRandom(1))

function logOf(directory: Directory): LogFile {
  let log: LogFile | undefined
  directory.openLog('outbox', opened => {
    if (opened.ok) log = opened.value
  })
  return log!
}

describe('an outbox in a file', () => {
  it('OUT1, OUT2, OUT3: keeps drafts and refusals in order, and gives no serial twice', async () => {
    const directory = createMemoryDirectory()
    const first = await open(directory)
    const [a, b, c] = await Promise.all([1, 2, 3].map(n => first.add(call(n))))
    await first.refuse(b!, 'taken')
    await Promise.all([first.remove(a!, '1'), first.remove(c!, undefined)])
    await first.close()
    await expect(first.add(call(4))).rejects.toMatchObject({ code: 'CLOSED' })
    const second = await open(directory)
    expect(second.id).toEqual(first.id)
    expect(await second.drafts()).toEqual([{ ...call(2), serial: 2, reason: 'taken' }])
    expect((await second.add(call(5))).serial).toBe(4)
  })

  it.each([0, 100])('keeps the author of a renumbered draft while %i others come and go', async others => {
    const directory = createMemoryDirectory()
    const outbox = await open(directory)
    const signed = { ...call(1), author: Uint8Array.of(7, 8) }
    const defaults = { revision: 1, bytes: Uint8Array.of(9) }
    await outbox.keepDefaults(await outbox.add(signed), defaults)
    await outbox.add(call(2))
    await outbox.renumber(1, 50)
    for (let n = 0; n < others; n++) await outbox.remove(await outbox.add(call(n, 10_000)), '1')
    await outbox.close()
    expect(await (await open(directory)).drafts()).toEqual([
      { ...signed, serial: 51, defaults },
      { ...call(2), serial: 52 },
    ])
  })

  it.each([
    [3, 1],
    [1000, 5],
  ])('appends 300 drafts of %i bytes with %i calls of the file', async (bytes, calls) => {
    const directory = createMemoryDirectory()
    const log = logOf(directory)
    const outbox = await open({ ...directory, openLog: (_, done) => done({ ok: true, value: log }) })
    const append = vi.spyOn(log, 'append')
    const added = await Promise.all(Array.from({ length: 300 }, (_, n) => outbox.add(call(n, bytes))))
    expect(append).toHaveBeenCalledTimes(calls)
    await outbox.close()
    expect(await (await open(directory)).drafts()).toEqual(added)
  })

  it('keeps the code of a refusal when it drops what is out of date', async () => {
    const directory = createMemoryDirectory()
    const outbox = await open(directory)
    await outbox.refuse(await outbox.add(call(1)), 'sold out', 'BOUND')
    for (let n = 0; n < 100; n++) await outbox.remove(await outbox.add(call(n, 10_000)), '1')
    await outbox.close()
    expect(await (await open(directory)).drafts()).toEqual([
      { ...call(1), serial: 1, reason: 'sold out', code: 'BOUND' },
    ])
  })

  it('drops what is out of date, so that its size follows that of its drafts', async () => {
    const directory = createMemoryDirectory()
    const outbox = await open(directory)
    const old = await outbox.add(call(1))
    for (let n = 0; n < 100; n++) await outbox.remove(await outbox.add(call(n, 10_000)), '1')
    await outbox.close()
    const log = logOf(directory)
    expect(log.end).toBeGreaterThan(1_000_000)
    expect(log.end - log.start).toBeLessThan(600_000)
    log.close(() => {})
    const again = await open(directory)
    expect(await again.drafts()).toEqual([old])
    expect((await again.add(call(2))).serial).toBe(102)
  })

  it('goes on after a failed write, without the draft that could not be kept', async () => {
    const directory = createMemoryDirectory()
    let isFull = false
    const failing: Directory = {
      ...directory,
      openLog: (name, done) =>
        directory.openLog(name, opened => {
          if (!opened.ok) return done(opened)
          const { value } = opened
          const log = Object.create(value, {
            sync: {
              value: (synced: Parameters<LogFile['sync']>[0]) =>
                isFull ? synced(new HarmonyError('QUOTA', 'full')) : value.sync(synced),
            },
          })
          done({ ok: true, value: log as LogFile })
        }),
    }
    const outbox = await open(failing)
    await outbox.add(call(1))
    isFull = true
    await expect(outbox.add(call(2))).rejects.toMatchObject({ code: 'QUOTA' })
    isFull = false
    // Its caller may have repeated the call, so it must not be sent.
    expect((await outbox.drafts()).map(({ id }) => id)).toEqual(['id 1'])
    const third = await outbox.add(call(3))
    expect((await outbox.drafts()).map(({ id }) => id)).toEqual(['id 1', 'id 3'])
    expect(third.serial).toBeGreaterThan(2)
  })
})

describe('records of an outbox', () => {
  const offset = 5000
  const pieces: Uint8Array[] = []
  for (let serial = 1; serial <= 5; serial++) {
    const at = offset + pieces.reduce((sum, { length }) => sum + length, 0)
    pieces.push(encodeRecord({ type: 'draft', draft: { ...call(serial), serial, reason: undefined } }, at))
  }
  const log = Uint8Array.from(pieces.flatMap(piece => [...piece]))
  const serials = (bytes: Uint8Array, start: number): number[] => {
    const { records } = decodeRecords(bytes, start)
    if (records === 'newer') throw new Error('no record is newer')
    return records.map(record => (record.type === 'draft' ? record.draft.serial : 0))
  }

  it('are found wherever the log begins or ends', () => {
    for (let cut = 0; cut <= log.length; cut++) {
      const gone = pieces.filter((_, i) => pieces.slice(0, i).reduce((sum, { length }) => sum + length, 0) < cut).length
      expect(serials(log.subarray(cut), offset + cut)).toEqual([1, 2, 3, 4, 5].slice(gone))
      expect(serials(log.subarray(0, cut), offset).length).toBe(Math.floor(cut / pieces[0]!.length))
    }
  })

  it('do not suffer from damage to one of them', () => {
    for (let at = 0; at < log.length; at++) {
      const damaged = log.slice()
      damaged[at]! ^= 1 << (at % 8)
      const hit = Math.floor(at / pieces[0]!.length) + 1
      expect(serials(damaged, offset)).toEqual([1, 2, 3, 4, 5].filter(serial => serial !== hit))
    }
  })
})

it('an outbox with a record of a newer version is refused, and keeps its length', async () => {
  const directory = createMemoryDirectory()
  await (await open(directory)).close()
  const log = logOf(directory)
  const record = Buffer.from(encodeRecord({ type: 'removal', serial: 1 }, log.end))
  const typeAt = 16
  record[typeAt] = 200
  record.writeUInt32LE(crc32c(Buffer.concat([record.subarray(0, 4), record.subarray(8)])), 4)
  log.append(record)
  const { end } = log
  await new Promise(resolve => log.close(resolve))
  await expect(open(directory)).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
  expect(logOf(directory).end).toBe(end)
})
