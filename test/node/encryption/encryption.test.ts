/**
 * Encrypted databases in Node: nothing readable in their files, and only one key that opens them.
 */

import { spawn } from 'node:child_process'
import { webcrypto } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase, openRoom } from '../../../platform/node/entry.ts'
import { bundle, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const keyFrom = (fill: number): Promise<webcrypto.CryptoKey> =>
  webcrypto.subtle.importKey('raw', new Uint8Array(32).fill(fill), 'HKDF', false, ['deriveBits'])

/** Long enough not to occur by chance, and in every place where an application has text. */
const word = 'Zwetschgenkuchen'

let folder: TemporaryFolder
let dir: string

beforeEach(() => {
  folder = temporaryFolder()
  dir = join(folder.path, 'data')
})

afterEach(() => folder.remove())

const filesOf = (path: string): Map<string, Buffer> =>
  new Map(
    readdirSync(path)
      .filter(name => name !== 'lock')
      .map(name => [name, readFileSync(join(path, name))]),
  )

const namesWith = (text: string): string[] =>
  [...filesOf(dir)].flatMap(([name, bytes]) => (bytes.includes(text) ? [name] : []))

async function fill(encryptionKey?: webcrypto.CryptoKey): Promise<void> {
  const schema = z.object({ id: z.string(), name: z.string() })
  const cakes = collection({ schema, key: 'id', indexes: { byName: ['name'] } })
  const db = await openDatabase({
    name: 'shop',
    storage: { dir },
    collections: { [`${word}s`]: cakes },
    mutators: {
      async bake(tx, name: string) {
        if (name === 'none') throw new Error(`no ${word} today`)
        tx.put(['baked', name], name)
      },
    },
    ...(encryptionKey && { encryptionKey }),
  })
  await db.put(`key ${word}`, `value ${word}`)
  await db.put('long', `${word} `.repeat(10_000))
  await db.space(`space ${word}`).put('a', word)
  await db.collections[`${word}s`]!.insert({ id: word, name: word })
  await db.mutate.bake(word).committed
  await expect(db.mutate.bake('none').committed).rejects.toMatchObject({ code: 'REFUSED' })
  // Of a database that is killed now, this is what remains.
  expect(namesWith(word).length > 0).toBe(encryptionKey === undefined)
  await db.close()
}

it('a key that is undefined is refused by every way to open, which stores nothing', async () => {
  const options = { storage: { dir }, encryptionKey: undefined as never }
  const refused = { code: 'VALIDATION', message: expect.stringContaining('encryptionKey is undefined') }
  const host = { host: 'http://127.0.0.1:1/db', room: 'shop' }
  await expect(openDatabase({ ...options, name: 'shop' })).rejects.toMatchObject(refused)
  await expect(openDatabase({ ...options, name: 'shop', cluster: host })).rejects.toMatchObject(refused)
  await expect(openRoom({ ...options, via: 'ws://127.0.0.1:1', witness: false })).rejects.toMatchObject(refused)
  expect(existsSync(dir)).toBe(false)
})

describe('a database with an encryptionKey', () => {
  it('has nothing readable in any of its files, and everything after it is opened again', async () => {
    const encryptionKey = await keyFrom(1)
    await fill(encryptionKey)
    expect(namesWith(word)).toEqual([])
    const db = await openDatabase({ name: 'shop', storage: { dir }, encryptionKey, mutators: {} })
    expect(db.drafts.current).toMatchObject([{ mutator: 'bake', args: 'none', reason: `no ${word} today` }])
    expect(await db.get(`key ${word}`)).toBe(`value ${word}`)
    expect(await db.get('long')).toBe(`${word} `.repeat(10_000))
    expect(await db.space(`space ${word}`).get('a')).toBe(word)
    expect(await db.get(['baked', word])).toBe(word)
    await db.close()
  })

  it('does not open without a key or with another one, and stays as it is', async () => {
    await fill(await keyFrom(1))
    const before = filesOf(dir)
    await expect(openDatabase({ name: 'shop', storage: { dir } })).rejects.toMatchObject({
      code: 'UNAUTHORIZED',
      message: expect.stringContaining('encryptionKey'),
    })
    await expect(
      openDatabase({ name: 'shop', storage: { dir }, encryptionKey: await keyFrom(2) }),
    ).rejects.toMatchObject({
      code: 'UNAUTHORIZED',
      message: expect.stringContaining('another key'),
    })
    expect(filesOf(dir)).toEqual(before)
  })

  it('is not made from one without: that stays as it is', async () => {
    await fill()
    expect(namesWith(word)).not.toEqual([])
    const before = filesOf(dir)
    await expect(
      openDatabase({ name: 'shop', storage: { dir }, encryptionKey: await keyFrom(1) }),
    ).rejects.toMatchObject({
      code: 'VALIDATION',
      message: expect.stringContaining('without encryption'),
    })
    expect(filesOf(dir)).toEqual(before)
  })
})

it('refuses keys of another kind, and shows how to make a right one', async () => {
  const { subtle } = webcrypto
  const wrong: unknown[] = [
    'a pass phrase',
    new Uint8Array(32),
    null,
    await subtle.generateKey({ name: 'AES-GCM', length: 256 }, false, ['encrypt', 'decrypt']),
    await subtle.importKey('raw', new Uint8Array(32), 'HKDF', false, ['deriveKey']),
  ]
  for (const encryptionKey of wrong) {
    await expect(
      openDatabase({ name: 'shop', storage: { dir }, encryptionKey: encryptionKey as never }),
    ).rejects.toMatchObject({
      code: 'VALIDATION',
      message: expect.stringContaining(`crypto.subtle.importKey('raw', bytes, 'HKDF', false, ['deriveBits'])`),
    })
  }
})

const needsFlag = { status: 2, err: expect.stringContaining('--unencrypted') }

it('a backup through a running server goes into a pipe, and into a file only with --unencrypted', async () => {
  writeFileSync(folder.in('key'), new Uint8Array(32).fill(1))
  await fill(await keyFrom(1))
  let stop = (): void => {}
  const stopped = new Promise<string>(resolve => (stop = () => resolve('SIGTERM')))
  const serving = runHere(['serve', '--port', '0', '--dir', dir, '--key-file', folder.in('key')], () => stopped)
  try {
    await expect.poll(() => existsSync(join(dir, '.serve.json')), { timeout: 10_000 }).toBe(true)
    const file = folder.in('shop.jsonl')
    expect(await runHere(['backup', file, '--dir', dir])).toMatchObject(needsFlag)
    expect(existsSync(file)).toBe(false)
    expect(await runHere(['backup', file, '--unencrypted', '--dir', dir])).toMatchObject({ status: 0 })
    const toOutput = [(await bundle()).cli, 'backup', '--dir', dir]
    const redirected = openSync(file, 'w')
    const statusWith = async (output: number | 'pipe') => {
      const child = spawn(process.execPath, toOutput, { stdio: ['ignore', output, 'ignore'] })
      child.stdout?.resume()
      return (await once(child, 'close'))[0]
    }
    expect(await Promise.all([statusWith('pipe'), statusWith(redirected)])).toEqual([0, 2])
    closeSync(redirected)
  } finally {
    stop()
    await serving
  }
})

describe('a key file with fewer than 32 bytes', () => {
  const withKey = (content: string): string[] => {
    writeFileSync(folder.in('key'), content)
    return ['--dir', dir, '--key-file', folder.in('key')]
  }

  it.each([
    ['put', 'a', 'b'],
    ['serve', '--port', '0'],
  ])('creates no database if it is blank: %s', async (...args) => {
    const ended = await runHere([...args, ...withKey('\r\n')], async () => 'SIGTERM')
    expect(ended).toMatchObject({ status: 2, err: expect.stringMatching(/blank.*32 random bytes/) })
    expect(existsSync(dir)).toBe(false)
  })

  it('gets a warning', async () => {
    const ended = await runHere(['put', 'a', 'b', ...withKey('hunter2\n')])
    expect(ended).toMatchObject({ status: 0, err: expect.stringMatching(/only 8 bytes.*32 random bytes/) })
  })

  it('still opens the database that was created with it', async () => {
    const encryptionKey = await webcrypto.subtle.importKey('raw', Buffer.from('\n'), 'HKDF', false, ['deriveBits'])
    const db = await openDatabase({ name: 'data', storage: { dir }, encryptionKey })
    await db.put('a', 1)
    await db.close()
    const ended = await runHere(['get', 'a', ...withKey('\n')])
    expect(ended).toMatchObject({ status: 0, out: '1\n', err: expect.stringContaining('only 1 byte') })
  })
})

it('the command line reads, checks and backs up an encrypted database with the file of its key', async () => {
  const keyFile = join(folder.path, 'key')
  writeFileSync(keyFile, new Uint8Array(32).fill(1))
  await fill(await keyFrom(1))
  const withKey = ['--key-file', keyFile]
  const got = await runHere(['get', `key ${word}`, '--dir', dir, ...withKey])
  expect(got).toMatchObject({ status: 0, out: expect.stringContaining(`value ${word}`) })
  expect(await runHere(['verify', dir, ...withKey])).toMatchObject({ status: 0, out: expect.stringContaining('whole') })
  for (const args of [
    ['get', 'a', '--dir', dir],
    ['verify', dir],
    ['recover', dir],
  ])
    expect(await runHere(args)).toMatchObject({ status: 8, err: expect.stringContaining('--key-file') })
  const backup = join(folder.path, 'shop.backup')
  expect(await runHere(['backup', backup, '--dir', dir, ...withKey])).toMatchObject(needsFlag)
  expect(await runHere(['backup', backup, '--unencrypted', '--dir', dir, ...withKey])).toMatchObject({ status: 0 })
  // A new database with another key.
  writeFileSync(keyFile, new Uint8Array(32).fill(2))
  const copy = join(folder.path, 'copy')
  expect(await runHere(['restore', backup, '--dir', copy, ...withKey])).toMatchObject({ status: 0 })
  const db = await openDatabase({ name: 'copy', storage: { dir: copy }, encryptionKey: await keyFrom(2) })
  expect(await db.get(`key ${word}`)).toBe(`value ${word}`)
  await db.close()
})

it('a stream that replaces the data is imported', async () => {
  const db = await openDatabase({ name: 'shop', storage: { dir }, encryptionKey: await keyFrom(1) })
  for (let i = 0; i < 50; i++) await db.put(['n', i], word.repeat(2000))
  const chunks: Uint8Array[] = []
  for await (const chunk of db.export()) chunks.push(chunk)
  await db.put('other', 1)
  await db.import(Readable.from(chunks), { replace: true })
  expect(await db.get('other')).toBeUndefined()
  expect(await db.get(['n', 49])).toBe(word.repeat(2000))
  await db.close()
})

it('an import into memory leaves nothing readable on the disk meanwhile', async () => {
  const encryptionKey = await keyFrom(1)
  const db = await openDatabase({ name: 'shop', storage: 'memory', encryptionKey })
  await db.put('cake', word)
  const chunks: Uint8Array[] = []
  for await (const chunk of db.export({ format: 'jsonl' })) chunks.push(chunk)
  const before = process.env.TMPDIR
  process.env.TMPDIR = folder.path
  const readable: string[] = []
  const onProgress = () => {
    for (const name of readdirSync(folder.path))
      if (readFileSync(join(folder.path, name)).includes(word)) readable.push(name)
  }
  try {
    await db.import(Readable.from(chunks), { replace: true, onProgress })
  } finally {
    if (before === undefined) delete process.env.TMPDIR
    else process.env.TMPDIR = before
  }
  expect(readable).toEqual([])
  expect(await db.get('cake')).toBe(word)
  await db.close()
})
