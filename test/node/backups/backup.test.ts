/** `harmonydb backup`, `restore` and `verify` on files and directories. */
import { existsSync, readFileSync, statSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { writeFile } from '../../../tools/cli/backup-command.ts'
import { runHere as harmonydb, linesOf, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder

beforeEach(async () => {
  folder = temporaryFolder()
  await using db = await openDatabase({ name: 'db', storage: { dir: folder.in('db') } })
  await db.batch([
    { type: 'put', key: ['user', 1], value: { name: 'Ada', at: new Date(0) } },
    { type: 'put', key: ['user', 2], value: new Uint8Array(long) },
  ])
  await db.space(['room', 42]).put('title', 'Standup')
})
afterEach(() => folder.remove())

const long = Buffer.alloc(300_000, 7)
const from = () => ['--dir', folder.in('db')]
const copy = () => ['--dir', folder.in('copy')]
const isWhole = async () => {
  await using db = await openDatabase({ name: 'copy', storage: { dir: folder.in('copy') } })
  expect(await db.get(['user', 1])).toEqual({ name: 'Ada', at: new Date(0) })
  // `toEqual` would look at each byte by itself, for seconds.
  expect(long.equals((await db.get<Uint8Array>(['user', 2]))!)).toBe(true)
  expect(await db.space(['room', 42]).get('title')).toBe('Standup')
  expect(db.status().storage.keys).toBe(3)
}

test('a backup is restored whole, and each refusal has its exit status', async () => {
  const file = folder.in('monday.backup')
  const saved = await harmonydb(['backup', file, '--json', ...from()])
  expect(saved).toMatchObject({ status: 0, err: '' })
  expect(JSON.parse(saved.out)).toMatchObject({ file, bytes: readFileSync(file).length })
  expect(existsSync(`${file}.part`)).toBe(false)
  if (process.platform !== 'win32') expect(statSync(file).mode & 0o777).toBe(0o600)
  const verified = JSON.parse((await harmonydb(['verify', file, '--json'])).out)
  expect(verified).toMatchObject({ entries: 3, savedAt: expect.stringMatching(/^\d{4}-/) })
  expect(linesOf((await harmonydb(['verify', file])).out).at(-1)).toBe('whole')

  const restored = await harmonydb(['restore', file, '--json', ...copy()])
  expect(restored).toMatchObject({ status: 0, err: expect.stringMatching(/^[^\n]*harmonydb init [^\n]*\n$/) })
  expect(JSON.parse(restored.out)).toMatchObject({ entries: 3 })
  await isWhole()

  expect((await harmonydb(['put', 'more', '1', ...copy()])).status).toBe(0)
  expect(await harmonydb(['restore', file, ...copy()])).toMatchObject({
    status: 7,
    err: expect.stringMatching(/EXISTS.*add --replace/),
  })
  const cut = folder.in('cut.backup')
  writeFileSync(cut, readFileSync(file))
  truncateSync(cut, 100_000)
  for (const command of [
    ['restore', cut, '--replace', ...copy()],
    ['verify', cut],
  ])
    expect(await harmonydb(command)).toMatchObject({ status: 6, err: expect.stringMatching(/CORRUPT/) })
  expect((await harmonydb(['get', 'more', ...copy()])).out).toBe('1\n')
  expect((await harmonydb(['restore', folder.in('none'), ...copy()])).status).toBe(2)
  expect((await harmonydb(['restore', file, '--replace', ...copy()])).status).toBe(0)
  await isWhole()
})

test('a backup as text is read by import, and its name decides about the form', async () => {
  const file = folder.in('all.jsonl.gz')
  expect((await harmonydb(['backup', file, ...from()])).status).toBe(0)
  const text = folder.in('all.jsonl')
  writeFileSync(text, gunzipSync(readFileSync(file)))
  expect(linesOf(readFileSync(text, 'utf8')).at(-2)).toBe('{"space":["room",42],"key":["title"],"value":"Standup"}')
  expect((await harmonydb(['import', text, ...copy()])).status).toBe(0)
  await isWhole()
  expect((await harmonydb(['restore', file, '--replace', ...copy()])).status).toBe(0)
  await isWhole()
  writeFileSync(text, `${linesOf(readFileSync(text, 'utf8')).slice(0, -1).join('\n')}\n`)
  for (const command of [
    ['verify', text],
    ['restore', text, '--replace', ...copy()],
    ['import', text, ...copy()],
  ])
    expect(await harmonydb(command)).toMatchObject({ status: 6, err: expect.stringContaining('cut off') })
  writeFileSync(text, '{"collection":"todos","document":{"id":1}}\n')
  expect(await harmonydb(['import', text, ...copy()])).toMatchObject({
    status: 1,
    err: expect.stringMatching(/harmonydb restore/),
  })
})

test('a backup that fails keeps the old file, and a link stays a link', async () => {
  const file = folder.in('old')
  writeFileSync(file, 'old')
  expect((await harmonydb(['backup', file, '--dir', folder.in('none')])).status).toBe(2)
  expect(readFileSync(file, 'utf8')).toBe('old')
  expect((await harmonydb(['backup', folder.in('none/file'), ...from()])).status).toBe(2)
  const link = folder.in('link')
  symlinkSync(file, link)
  expect((await harmonydb(['backup', link, '--space', '["room",42]', ...from()])).status).toBe(0)
  expect(readFileSync(file, 'latin1')).toMatch(/^HarmoBak/)
  expect((await harmonydb(['restore', file, '--space', 'other', ...copy()])).status).toBe(0)
  expect((await harmonydb(['get', 'title', '--space', 'other', ...copy()])).out).toBe('"Standup"\n')
})

test('of two backups to one file, the later one is kept, and whole', async () => {
  const file = folder.in('twice')
  const later = (): Promise<void> => writeFile(file, async to => void (await to(Buffer.from('later'))))
  const earlier = writeFile(file, async to => {
    await to(Buffer.from('earlier, '))
    await later()
    await to(Buffer.from('and longer'))
  })
  await expect(earlier).rejects.toMatchObject({ code: 'LOCKED' })
  expect(readFileSync(file, 'utf8')).toBe('later')
  expect(existsSync(`${file}.part`)).toBe(false)
})

test('what is prepared in a space keeps its data from being replaced until it is decided', async () => {
  const file = folder.in('monday.backup')
  await harmonydb(['backup', file, ...from()])
  {
    await using db = await openDatabase({ name: 'db', storage: { dir: folder.in('db') } })
    const tx = await db.space(['room', 42]).begin()
    tx.put('title', 'Retrospective')
    await tx.prepare({ id: 'order-17' })
  }
  const refused = await harmonydb(['restore', file, '--replace', ...from()])
  expect(refused).toMatchObject({ status: 7, err: expect.stringMatching(/"order-17".*42.*\(harmonydb prepared\)/) })
  const inRoom = ['--space', '["room",42]', ...from()]
  expect((await harmonydb(['get', 'title', ...inRoom])).out).toBe('"Standup"\n')
  expect((await harmonydb(['prepared', 'rollback', 'order-17', ...inRoom])).status).toBe(0)
  expect((await harmonydb(['restore', file, '--replace', ...from()])).status).toBe(0)
})
