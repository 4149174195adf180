/** `harmonydb/level` passes the test suite of abstract-level, in memory and on a directory. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { HarmonyLevel } from '../../../integrations/level/entry.ts'
import { type Database, openDatabase } from '../../../platform/node/entry.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { runLevelSuite } from './level-suite.ts'

/** Assertions when this was written. Fewer mean that tests were skipped. */
const assertionsMin = 4_664

let folder: TemporaryFolder
let db: Database

beforeEach(async () => {
  folder = temporaryFolder()
})
afterEach(async () => {
  await db.close()
  folder.remove()
})

/**
 * Each database of the suite has keys of its own in `db`, which is much faster than opening one.
 */
function assertions(): ReturnType<typeof runLevelSuite> {
  let made = 0
  return runLevelSuite(options => new HarmonyLevel(db, { ...options, prefix: ['level', made++] }))
}

test('the suite of abstract-level passes in memory', async () => {
  db = await openDatabase({ name: 'level', storage: 'memory' })
  const { passed, failed } = await assertions()
  expect(failed).toEqual([])
  expect(passed).toBeGreaterThanOrEqual(assertionsMin)
}, 600_000)

test('the suite of abstract-level passes on a directory', async () => {
  db = await openDatabase({ name: 'level', storage: { dir: folder.in('db') } })
  const { passed, failed } = await assertions()
  expect(failed).toEqual([])
  expect(passed).toBeGreaterThanOrEqual(assertionsMin)
}, 600_000)

describe('databases', () => {
  test('with the consistency "session", each read is told to use "local"', async () => {
    db = await openDatabase({ name: 'level', storage: 'memory' })
    const level = new HarmonyLevel(db, { consistency: 'session' as never })
    await level.open()
    for (const read of [() => level.get('a'), () => level.has('a'), () => level.keys().all()])
      await expect(read()).rejects.toMatchObject({
        code: 'VALIDATION',
        message: expect.stringContaining('use "local"'),
      })
    await level.close()
  })

  test('what a function opens is closed and opened again, and keeps its data', async () => {
    const level = new HarmonyLevel<string, object>(
      async () => {
        db = await openDatabase({ name: 'level', storage: { dir: folder.in('db') } })
        return db
      },
      { valueEncoding: 'json' },
    )
    await level.put('lamp', { price: 20 })
    await level.close()
    await expect(db.get('x')).rejects.toMatchObject({ code: 'CLOSED' })
    await level.open()
    expect(await level.get('lamp')).toEqual({ price: 20 })
  })

  test('a state that cannot be read gives its error once, and does not keep the Level open', async () => {
    db = await openDatabase({ name: 'level', storage: 'memory' })
    const level = new HarmonyLevel(db)
    await level.open()
    await db.close()
    await expect(level.keys().all()).rejects.toMatchObject({ code: 'CLOSED' })
    const each = async (): Promise<void> => {
      for await (const key of level.keys()) expect(key).toBe(undefined)
    }
    await expect(each()).rejects.toMatchObject({ code: 'CLOSED' })
    level.snapshot()
    level.iterator()
    await level.close()
    expect(level.status).toBe('closed')
  })

  test('other keys of the database are invisible and stay, and long ranges are cleared', async () => {
    db = await openDatabase({ name: 'level', storage: 'memory' })
    await db.put('own', 1)
    await db.put(['other', new Uint8Array(1)], 1)
    await db.put([new Uint8Array(1), 'other'], 1)
    const level = new HarmonyLevel(db)
    const keys = Array.from({ length: 12_000 }, (_, i) => String(i).padStart(5, '0'))
    for (let i = 0; i < keys.length; i += 6_000)
      await level.batch(keys.slice(i, i + 6_000).map(key => ({ type: 'put', key, value: '' })))
    expect(await level.keys({ reverse: true, limit: 2 }).all()).toEqual(['11999', '11998'])
    await level.clear({ gt: '00000', limit: 11_500 })
    expect(await level.keys().all()).toEqual(['00000', ...keys.slice(11_501)])
    await level.clear()
    await level.close()
    expect(await db.scan().toArray()).toHaveLength(3)
  })
})
