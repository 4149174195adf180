/** An import takes hold of its stream in the call itself, so it misses no chunk and no error. */
import { EventEmitter, once } from 'node:events'
import { createReadStream } from 'node:fs'
import { PassThrough, Readable } from 'node:stream'
import { describe, expect, onTestFinished, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { Database, ImportOptions } from '../../../src/api/types.ts'
import { codeOf } from '../../support/outcomes.ts'
import { temporaryFolder } from '../cli-kit.ts'

async function open(): Promise<Database> {
  const folder = temporaryFolder()
  const db = await openDatabase({ name: 'shop', storage: { dir: folder.in('shop') } })
  onTestFinished(() => db.close().finally(() => folder.remove()))
  return db
}

const line = (n: number): Uint8Array => new TextEncoder().encode(`{"key":["order",${n}],"value":1}\n`)
const missing = () => createReadStream(new URL('none.backup', import.meta.url))

/** Each returns its stream, and a function that sends one chunk and then ends the stream. */
const liveSources = {
  'a Node stream with a listener of its own'() {
    const stream = new PassThrough().on('data', () => {})
    return { stream, send: (chunk: Uint8Array) => stream.end(chunk) }
  },
  'an iterable that subscribes at its first read'() {
    const download = new EventEmitter()
    async function* stream(): AsyncGenerator<Uint8Array> {
      yield* await once(download, 'chunk')
    }
    return { stream: stream(), send: (chunk: Uint8Array) => download.emit('chunk', chunk) }
  },
}

describe.each([false, true])('with replace: %s', replace => {
  test.each(Object.entries(liveSources))('%s loses nothing', async (_, source) => {
    const db = await open()
    for (const target of [db, db.space('archive')]) {
      const { stream, send } = source()
      const importing = target.import(stream, { replace })
      send(line(1))
      await importing
      expect(await target.get(['order', 1])).toBe(1)
    }
  })

  test('a missing file rejects the call', async () => {
    const db = await open()
    for (const file of [missing, () => Readable.toWeb(missing()), () => ({ stream: missing })]) {
      await expect(db.import(file(), { replace })).rejects.toMatchObject({ code: 'ABORTED', cause: { code: 'ENOENT' } })
    }
  })
})

test('a refused call closes its stream, and takes its error', async () => {
  const db = await open()
  const refuse = async (code: string, options?: ImportOptions): Promise<void> => {
    for (const stream of [missing(), Readable.from([line(1), line(2)]), new PassThrough()]) {
      const closed = new Promise(resolve => stream.on('close', resolve))
      expect(await codeOf(db.import(stream, options))).toBe(code)
      await closed
    }
  }
  await refuse('VALIDATION', { replace: 'yes' } as never)
  await refuse('ABORTED', { replace: true, signal: AbortSignal.abort() })
  await db.close()
  await refuse('CLOSED')
})

test('a web stream is locked when the call returns', async () => {
  const db = await open()
  const stream = new Blob([line(1).slice()]).stream()
  const importing = db.import(stream, { replace: true })
  expect(stream.locked).toBe(true)
  await importing
})
