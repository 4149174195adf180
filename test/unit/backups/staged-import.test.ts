/** An import without `replace` stores all of its file or nothing, and only in an empty database. */
import { describe, expect, onTestFinished, test } from 'vitest'
import type { KeySpace } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { firstLine, lastLine } from '../../../src/app/backup/text-frame.ts'
import { batchOpsMax } from '../../../src/kv/options/limits.ts'
import type { CoreOp } from '../../../src/kv/ports/ports.ts'
import { decodeHead, isCommitted, isHead } from '../../../src/kv/replacement/rows.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { codeOf } from '../../support/outcomes.ts'

async function open() {
  const core = await openLoneCore()
  const db = createDatabase(core)
  onTestFinished(() => db.close())
  return { core, db }
}

const sizes = { small: 10, staged: batchOpsMax + 1500 }
const seat = (n: number): string => `{"key":["seat",${n}],"value":1}\n`
const seats = (count: number): string => Array.from({ length: count }, (_, n) => seat(n)).join('')
const fileOf = (count: number): Blob => new Blob([`${firstLine}\n`, seats(count), `${lastLine}\n`])
const countIn = async (space: KeySpace): Promise<number> => (await space.scan({}, { keysOnly: true }).toArray()).length
const commits = (ops: readonly CoreOp[]): boolean =>
  ops.every(op => !isHead(op) || (op.type === 'put' && isCommitted(decodeHead(op.value))))

describe.each(Object.entries(sizes))('a %s file', (_, count) => {
  test('leaves nothing if it is cut off', async () => {
    const { db } = await open()
    expect(await codeOf(db.import(new Blob([`${firstLine}\n`, seats(count)]).stream()))).toBe('CORRUPT')
    expect(db.status().storage.keys).toBe(0)
    await db.import(fileOf(count).stream())
    expect(await countIn(db)).toBe(count)
  })

  test.each(['a key', 'a space'])('IMPORT4 gives way to %s that comes just before its commit', async what => {
    const { db, core } = await open()
    const other = what === 'a key' ? db : db.space('other')
    const write = core.write.bind(core)
    core.write = async request => {
      if (commits(request.ops)) {
        core.write = write
        await other.put('mine', 1)
      }
      return write(request)
    }
    expect(await codeOf(db.import(fileOf(count)))).toBe('EXISTS')
    expect([await other.get('mine'), db.status().storage.keys]).toEqual([1, 1])
  })

  test('IMPORT4 gives way to a key in the space that it is for', async () => {
    const { db } = await open()
    const hall = db.space('hall')
    async function* file() {
      yield new TextEncoder().encode(seats(count))
      await hall.put('mine', 1)
    }
    expect(await codeOf(hall.import(file()))).toBe('EXISTS')
    expect(await countIn(hall)).toBe(1)
  })

  test('IMPORT4 keeps the timers that are there', async () => {
    const { db } = await open()
    await db.transaction(tx => tx.schedule('later', 1, { afterMs: 3_600_000 }))
    await db.import(fileOf(count))
    expect(await db.timers.list()).toHaveLength(1)
  })
})

test('imports into different spaces take turns', async () => {
  const { db } = await open()
  const spaces = [db.space('a'), db.space('b')]
  await Promise.all(spaces.map(space => space.import(fileOf(sizes.staged))))
  expect(await Promise.all(spaces.map(countIn))).toEqual([sizes.staged, sizes.staged])
})

test('the empty database is not exported while its file is being staged', async () => {
  const { db } = await open()
  let exported: string | undefined
  async function* file() {
    yield new TextEncoder().encode(seats(sizes.staged + 3000))
    exported = await codeOf(new Response(db.export()).blob())
  }
  await db.import(file())
  expect(exported).toBe('CONFLICT')
})

test.each([
  ['has neither line', [seat(1)], 'ok'],
  ['lacks its beginning', [seat(1), lastLine], 'CORRUPT'],
  ['is nothing but the last line', [lastLine], 'CORRUPT'],
  ['is an empty backup', [firstLine, lastLine], 'ok'],
  ['joins a whole file and a tail', [firstLine, seat(1), lastLine, seat(2), lastLine], 'CORRUPT'],
  ['joins a last line and a whole file', [lastLine, firstLine, seat(1), lastLine], 'CORRUPT'],
  ['joins a file without a frame and a whole one', [seat(1), firstLine, seat(2), lastLine], 'ok'],
  ['joins two files', [firstLine, seat(1), lastLine, firstLine, seat(2), lastLine, seat(3)], 'ok'],
  ['joins a cut file and a whole one', [firstLine, seat(1), firstLine, seat(2), lastLine], 'CORRUPT'],
  ['was rewritten by a tool, and cut', ['\ufeff{"harmonydb": "begin"}\r', seat(1)], 'CORRUPT'],
])('a text that %s', async (_, lines, expected) => {
  for (const replace of [false, true]) {
    const { db } = await open()
    if (replace) await db.put('old', 1)
    const outcome = db.import(new Blob([lines.join('\n')]), { replace }).then(
      () => 'ok',
      error => error.code,
    )
    expect(await outcome).toBe(expected)
    if (expected !== 'ok') expect(await countIn(db)).toBe(replace ? 1 : 0)
  }
})
