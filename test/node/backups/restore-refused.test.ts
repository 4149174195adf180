/** `harmonydb restore --replace` deletes nothing for a wrong file, also through a running peer. */
import { existsSync, writeFileSync } from 'node:fs'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { generateSecret } from '../../../platform/node/entry.ts'
import { runHere as harmonydb, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
const place = () => ['--dir', folder.in('db')]

beforeEach(async () => {
  folder = temporaryFolder()
  expect((await harmonydb(['put', 'title', '"mine"', ...place()])).status).toBe(0)
})
afterEach(() => folder.remove())

async function expectRefused(text: string, error: RegExp): Promise<void> {
  writeFileSync(folder.in('file.jsonl'), text)
  const { status, err } = await harmonydb(['restore', folder.in('file.jsonl'), '--replace', ...place()])
  expect([status !== 0, err]).toEqual([true, expect.stringMatching(error)])
  expect((await harmonydb(['get', 'title', ...place()])).out).toContain('mine')
}

test.each(['', '\n', ' \r\n', '<!doctype html>', '{"key":["a"],"value":1}\n{"key":["b"],"va'])('%j', text =>
  expectRefused(text, /CORRUPT/),
)

test('documents that are newer than the rules of serve', async () => {
  const schema = "{ '~standard': { version: 1, vendor: 'test', validate: value => ({ value }) } }"
  const rules = `export default { version: 1, strict: true, access: 'guest', collections: { notes: { schema: ${schema}, key: 'id' } } }`
  writeFileSync(folder.in('rules.mjs'), rules)
  writeFileSync(folder.in('secret'), generateSecret())
  let stop = (): void => {}
  const stopped = new Promise<string>(resolve => (stop = () => resolve('SIGTERM')))
  const room = ['--room', 'shop', '--secret-file', folder.in('secret'), '--rules', folder.in('rules.mjs')]
  await harmonydb(['init', '--room', 'shop', ...place()])
  const serving = harmonydb(['serve', '--port', '0', ...room, ...place()], () => stopped)
  try {
    await expect.poll(() => existsSync(folder.in('db/.serve.json'))).toBe(true)
    const definition = { key: 'id', version: 2, isMigrating: false, indexes: [] }
    const line = JSON.stringify({ collection: 'notes', document: { id: 1 }, version: 2, definition })
    await expectRefused(line, /VERSION_MISMATCH.*"notes"/)
  } finally {
    stop()
    await serving
  }
})
