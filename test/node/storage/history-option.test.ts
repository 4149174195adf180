/** A store keeps past versions as it was last told, whichever program opens it. */

import { randomBytes, webcrypto } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { type Database, type OpenOptions, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import { type Files, putFiles, readFixture } from '../../released/fixture.ts'
import { secret } from '../../support/room-secret.ts'
import { bundle, runHere, runText, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

const bytes = 3 * 2 ** 20
const options = (more: Partial<OpenOptions> = {}) => ({ name: 'db', storage: { dir: folder.in('db') }, ...more })

async function changesIn(db: Database): Promise<unknown[]> {
  const values: unknown[] = []
  for await (const { value } of db.history('lamp')) values.push(value)
  return values
}

/** @param isCompacted Whether the versions are in a checkpoint, or still in the log. */
async function write(opening: Promise<Database>, values: readonly number[], isCompacted: boolean): Promise<void> {
  await using db = await opening
  for (const value of values) await db.put('lamp', value)
  if (isCompacted) await db.compact()
}

async function serve(...args: readonly string[]): Promise<string> {
  const { status, out } = await runHere(['serve', '--dir', folder.in('db'), '--port', '0', ...args], async () => 'ends')
  expect(status).toBe(0)
  return out
}

describe.each([
  { isCompacted: false, isEncrypted: false },
  { isCompacted: true, isEncrypted: false },
  { isCompacted: true, isEncrypted: true },
])('%j', ({ isCompacted, isEncrypted }) => {
  const key = webcrypto.subtle.importKey('raw', randomBytes(32), 'HKDF', false, ['deriveBits'])
  const opened = async (more?: Partial<OpenOptions>): Promise<Database> =>
    openDatabase(options({ ...more, ...(isEncrypted && { encryptionKey: await key }) }))

  test('open without the option keeps past versions, and their limit', async () => {
    await write(opened({ history: { bytes } }), [1, 2], isCompacted)
    await write(opened(), [3], true)
    await using db = await opened()
    expect(await changesIn(db)).toEqual([3, 2, 1])
    expect(db.status().history?.bytesMax).toBe(bytes)
  })

  test('history: false deletes them for good', async () => {
    await write(opened({ history: {} }), [1, 2, 3], isCompacted)
    await write(opened({ history: false }), [], false)
    const db = await opened()
    await expect(changesIn(db)).rejects.toMatchObject({ code: 'VALIDATION' })
    await db.close()
    await using again = await opened({ history: {} })
    expect(await changesIn(again)).not.toContain(1)
  })
})

test('the limit is on disk when open resolves', async () => {
  await write(openDatabase(options()), [1], true)
  const script = `
    const { openDatabase } = await import(${JSON.stringify((await bundle()).index)})
    const db = await openDatabase(${JSON.stringify(options({ history: { bytes } }))})
    for (const value of [2, 3]) await db.put('lamp', value)
    process.exit(0)`
  expect(await runText(script)).toMatchObject({ status: 0 })
  await using db = await openDatabase(options())
  expect((await changesIn(db)).slice(0, 2)).toEqual([3, 2])
})

test('commands keep the limit that serve was given', async () => {
  const dir = ['--dir', folder.in('db')]
  await serve('--history', '3')
  const commands = [
    ['put', 'lamp', '1'],
    ['put', 'lamp', '2'],
    ['compact'],
    ['history', 'lamp'],
    ['backup', folder.in('backup')],
    ['put', 'lamp', '3'],
  ]
  for (const command of commands) expect(await runHere([...command, ...dir])).toMatchObject({ status: 0 })
  expect(await serve()).not.toContain('without a limit')
  await using db = await openDatabase(options())
  expect(await changesIn(db)).toEqual([3, 2, 1])
  expect(db.status().history?.bytesMax).toBe(bytes)
})

test('a command that reads past versions does not make a store keep them', async () => {
  // Enough log for a checkpoint when the command closes the store.
  const script = `
    const { openDatabase } = await import(${JSON.stringify((await bundle()).index)})
    const db = await openDatabase(${JSON.stringify(options())})
    for (const letter of 'ab') await db.put('lamp', letter.repeat(50_000))
    process.exit(0)`
  await runText(script)
  expect(await runHere(['history', 'lamp', '--dir', folder.in('db')])).toMatchObject({ status: 0 })
  await using db = await openDatabase(options())
  expect(db.status().history).toBeUndefined()
})

test('a peer that gives up its data for another room keeps the limit', async () => {
  const server = await startSignalingServer({ port: 0 })
  try {
    const roomOf = (room: string) => ({ room, secret, signaling: server.url })
    const founder = (room: string) =>
      openDatabase({ name: room, storage: 'memory', cluster: { ...roomOf(room), bootstrap: true } })
    await using first = await founder('first')
    await using second = await founder('second')
    await Promise.all([first.put('lamp', 1), second.put('lamp', 2)])
    const member = await openDatabase(options({ history: { bytes } }))
    await member.cluster.join(roomOf('first'))
    await member.cluster.leave()
    await member.close()
    await using db = await openDatabase(options())
    const { self } = db.cluster.status()
    await db.cluster.join({ ...roomOf('second'), onConflict: 'discard-local' })
    expect(db.cluster.status().self).not.toBe(self)
    expect(db.status().history?.bytesMax).toBe(bytes)
  } finally {
    await server.close()
  }
})

test('a store of 0.2 keeps all past versions until it gets a limit', async () => {
  // It has the values 1 and 2 of `lamp` in a checkpoint.
  putFiles(folder.path, readFixture<Files>('0.2', 'history'))
  await write(openDatabase(options()), [3], true)
  expect(await serve()).toContain('past versions are kept without a limit')
  expect(await serve('--history', '3')).not.toContain('without a limit')
  await using db = await openDatabase(options())
  expect(await changesIn(db)).toEqual([3, 2, 1])
})
