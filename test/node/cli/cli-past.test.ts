/** Past versions on the command line, read from a directory. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { runHere as harmonydb, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder

beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

test('past versions of a program that keeps them, and what a command has changed meanwhile', async () => {
  const dir = folder.in('past')
  const options = { name: 'db', storage: { dir }, history: {} }
  const db = await openDatabase(options)
  const { version } = await db.put('lamp', 3)
  await db.put('lamp', { left: 2 })
  const room = db.space('room')
  const first = await room.put('lamp', 'on')
  await room.put('lamp', 'off')
  await db.close()
  const inRoom = ['--space', 'room', '--dir', dir]
  expect((await harmonydb(['get', 'lamp', '--at', first.version, ...inRoom])).out).toBe('"on"\n')
  expect((await harmonydb(['history', 'lamp', ...inRoom])).out).toMatch(/^[0-9a-f]{14}\t"off"\n[0-9a-f]{14}\t"on"\n$/)
  expect((await harmonydb(['status', '--dir', dir])).out).toMatch(/^space {6}\["room"\], 1 keys, /m)
  expect((await harmonydb(['delete', 'lamp', '--dir', dir])).status).toBe(0)
  expect(await harmonydb(['get', 'lamp', '--at', version, '--dir', dir])).toEqual({ status: 0, out: '3\n', err: '' })
  const { out } = await harmonydb(['history', 'lamp', '--dir', dir])
  expect(out).toMatch(/^[0-9a-f]{14}\n[0-9a-f]{14}\t{"left":2}\n[0-9a-f]{14}\t3\n$/)
  const newest = await harmonydb(['history', 'lamp', '--limit', '2', '--json', '--dir', dir])
  const lines = newest.out
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  expect(lines.map(({ value }) => value)).toEqual([undefined, { left: 2 }])
  expect((await harmonydb(['history', 'desk', '--dir', dir])).status).toBe(3)
  expect((await harmonydb(['get', 'lamp', '--at', 'then', '--dir', dir])).status).toBe(2)
  await using again = await openDatabase(options)
  expect(await (await again.at(version)).get('lamp')).toBe(3)
  expect(await (await again.space('room').at(first.version)).get('lamp')).toBe('on')
})
