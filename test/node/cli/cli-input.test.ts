/**
 * Untrusted input of the command line: keys, values, lines of an import,
 * `.serve.json`, addresses of web files. Decoders never throw: any input gives a value or a typed
 * error.
 */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { decodeServeFile } from '../../../platform/node/control/address-file.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { keyToText, parseKey, parseValue, valueToText } from '../../../src/kv/database/text/tagged-json.ts'
import { parseRecord } from '../../../tools/cli/import-records.ts'
import { type Line, linesOf } from '../../../tools/cli/lines.ts'
import { webFiles } from '../../../tools/cli/web-files.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const bytes = fc.uint8Array({ maxLength: 40 })
const keyPart = fc.oneof(bytes, fc.string({ unit: 'binary' }), fc.double({ noNaN: true }), fc.bigInt(), fc.boolean())

/** Every type of value that the database stores. */
const { value } = fc.letrec<{ value: unknown }>(tie => ({
  value: fc.oneof(
    { depthSize: 'small', withCrossShrink: true },
    fc.constantFrom(null, undefined, Number.NaN, -0, Infinity, -Infinity),
    fc.boolean(),
    fc.string({ unit: 'binary' }),
    fc.double(),
    fc.bigInt(),
    fc.date({ noInvalidDate: true }),
    bytes,
    fc.float32Array({ maxLength: 5 }),
    fc.bigInt64Array({ maxLength: 5 }),
    bytes.map(content => content.slice().buffer),
    fc.array(tie('value'), { maxLength: 4 }),
    fc.uniqueArray(tie('value'), { maxLength: 4 }).map(items => new Set(items)),
    fc.array(fc.tuple(tie('value'), tie('value')), { maxLength: 4 }).map(pairs => new Map(pairs)),
    fc
      .array(
        fc.tuple(fc.oneof(fc.string(), fc.constantFrom('__proto__', '$date', '$object', 'constructor')), tie('value')),
        { maxLength: 4 },
      )
      .map(entries => Object.fromEntries(entries)),
  ),
}))

describe('keys and values as text', () => {
  test('every key survives a round trip through text', async () => {
    await fc.assert(
      fc.property(fc.array(keyPart, { minLength: 1, maxLength: 5 }), key => {
        expect(parseKey(keyToText(key))).toEqual({ ok: true, value: key })
      }),
    )
  })

  test('every value survives a round trip through text', async () => {
    await fc.assert(
      fc.property(value, original => {
        // vitest's equality reads the property `constructor`, which may be anything here.
        expect(isDeepStrictEqual(parseValue(valueToText(original)), { ok: true, value: original })).toBe(true)
      }),
    )
  })

  test('holes in arrays and invalid dates survive, too', () => {
    const holes: unknown[] = [1]
    holes.length = 3
    const parsed = parseValue(valueToText({ holes, date: new Date(Number.NaN) }))
    const read = (parsed as { value: { holes: unknown[]; date: Date } }).value
    expect([0 in read.holes, 1 in read.holes, read.holes.length]).toEqual([true, false, 3])
    expect(read.date.getTime()).toBeNaN()
  })

  test('a date is an ISO day, an ISO time with an offset, or milliseconds, in any zone of the machine', () => {
    vi.stubEnv('TZ', 'America/Los_Angeles')
    onTestFinished(() => void vi.unstubAllEnvs())
    const read = ($date: unknown) => parseValue(JSON.stringify({ $date }))
    const sameTimes = ['2028-02-29', '2028-02-28T19:00-05:00', '2028-02-29 01:00:00+01', '2028-02-29T05:30:00,0+0530']
    for (const given of [...sameTimes, '2028-02-29t00:00:00.000001z', Date.UTC(2028, 1, 29)])
      expect(read(given), `${given}`).toEqual({ ok: true, value: new Date(Date.UTC(2028, 1, 29)) })
    for (const value of [-8.64e15, -6e13, 8.64e15].map(time => new Date(time)))
      expect(parseValue(valueToText(value))).toEqual({ ok: true, value })
    const impossible = ['2026-02-29', '2026-04-31T10:00Z', '2026-02-30Z', '2026-02-01T25:00Z', '2026-13-01']
    const others = ['01/02/2026', '02/13/2026', '1.2.2026', 'Feb 1, 2026', 'Apr 30 2026 GMT', 'room 5', '2026', '']
    for (const text of [...impossible, ...others])
      expect(read(text), text).toMatchObject({ error: { message: expect.stringContaining('YYYY-MM-DD') } })
    expect(read('2026-02-01T10:00')).toMatchObject({ error: { message: expect.stringContaining('no time zone') } })
  })

  test('arrays keep their named properties, and objects that look like that stay objects', () => {
    const match = Object.assign(['a', undefined, { $array: [[1], [['x', 2]]] }], { index: 3 })
    for (const original of [match, { match }, { $array: [[], [['x', 1]]] }, { $array: [[1], []] }, { $array: 1 }])
      expect(isDeepStrictEqual(parseValue(valueToText(original)), { ok: true, value: original })).toBe(true)
  })

  test('`__proto__` is an ordinary name and changes no prototype', () => {
    const parsed = parseValue('{"__proto__":{"polluted":true},"a":{"$object":[["__proto__",1]]}}')
    const read = (parsed as { value: Record<string, unknown> }).value
    expect(Object.getPrototypeOf(read)).toBe(Object.prototype)
    expect(Object.keys(read)).toEqual(['__proto__', 'a'])
    expect(({} as Record<string, unknown>).polluted).toBeUndefined()
  })

  test.each([
    ['bare', ['bare']],
    ['', ['']],
    ['42', ['42']],
    ['{"a":1}', ['{"a":1}']],
    ['["user",1]', ['user', 1]],
    ['[{"$bigint":"-12"},{"$bytes":""},false,-0]', [-12n, new Uint8Array(), false, -0]],
  ])('key %j', (text, key) => {
    expect(parseKey(text)).toEqual({ ok: true, value: key })
  })

  test('refuses invalid keys', () => {
    const texts = [
      '[',
      '[]',
      '[null]',
      '[[1]]',
      '[{}]',
      '[{"$number":"NaN"}]',
      '[{"$bigint":"1.5"}]',
      '[{"$bigint":12}]',
      '[{"$bytes":"a"}]',
      '[{"$bytes":"_-=="}]',
      '[{"$date":1}]',
      '[{"$bigint":"1","x":2}]',
      `[{"$bigint":"${'9'.repeat(5_001)}"}]`,
    ]
    for (const text of texts) {
      expect(parseKey(text), text.slice(0, 60)).toMatchObject({ ok: false, error: { code: 'INVALID_KEY' } })
    }
  })

  test('refuses invalid values', () => {
    const texts = [
      '{"a":',
      '[1,',
      '"open',
      '{"$hole":true}',
      '{"$typed":["Function","AA=="]}',
      '{"$typed":["constructor","AA=="]}',
      '{"$typed":["Float64Array","AA=="]}',
      '{"$object":[[1,2]]}',
      '{"$date":"never"}',
      '{"$undefined":1}',
      `${'['.repeat(501)}${']'.repeat(501)}`,
    ]
    for (const text of texts) {
      expect(parseValue(text), text.slice(0, 60)).toMatchObject({ ok: false, error: { code: 'INVALID_VALUE' } })
    }
  })

  test('pitfall 42: any text is a key or INVALID_KEY, a value or INVALID_VALUE, a record or an error', async () => {
    const tags = fc.constantFrom('$bigint', '$bytes', '$date', '$map', '$set', '$typed', '$object', '$hole', '$number')
    const json = fc.letrec(tie => ({
      node: fc.oneof(
        { depthSize: 'small' },
        fc.constantFrom(null, true, 1, 'AA==', '12', 'NaN', 'Int8Array'),
        fc.array(tie('node'), { maxLength: 3 }),
        fc.dictionary(fc.oneof(tags, fc.string()), tie('node'), { maxKeys: 2 }),
      ),
    })).node
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.string(),
          json.map(one => JSON.stringify(one)),
        ),
        text => {
          for (const { ok, error, code } of [
            { ...parseKey(text), code: 'INVALID_KEY' },
            { ...parseValue(text), code: 'INVALID_VALUE' },
          ] as { ok: boolean; error?: HarmonyError; code: string }[]) {
            if (!ok) expect(error?.code).toBe(code)
          }
          const record = parseRecord(text)
          if (!record.ok) expect(record.error).toBeInstanceOf(HarmonyError)
          expect(decodeServeFile(text)).toBeUndefined()
        },
      ),
      { numRuns: 1_000 },
    )
  })
})

describe('lines', () => {
  async function linesIn(chunks: readonly Uint8Array[], lineBytesMax = 1_000): Promise<Line[]> {
    async function* given(): AsyncGenerator<Uint8Array> {
      yield* chunks
    }
    const lines: Line[] = []
    for await (const line of linesOf(given(), lineBytesMax)) lines.push(line)
    return lines
  }

  test('lines do not depend on the boundaries of chunks', async () => {
    const line = fc.string({ unit: 'binary' }).map(text => text.replace(/[\r\n]/g, '').toWellFormed())
    await fc.assert(
      fc.property(fc.array(line), fc.array(fc.nat(8)), fc.constantFrom('\n', '\r\n'), async (texts, cuts, end) => {
        let rest: Uint8Array = Buffer.from(texts.map(text => text + end).join(''))
        const chunks: Uint8Array[] = []
        for (const cut of cuts) {
          chunks.push(rest.subarray(0, cut))
          rest = rest.subarray(cut)
        }
        expect(await linesIn([...chunks, rest])).toEqual(texts.map((text, i) => ({ number: i + 1, text })))
      }),
    )
  })

  test('a line that is too long is reported by number, and the next one is read', async () => {
    const chunks = ['a\n', 'x'.repeat(700), 'x'.repeat(700), '\nb\n'].map(text => Buffer.from(text))
    const lines = await linesIn([...chunks, Buffer.from('c')])
    expect(lines).toEqual([
      { number: 1, text: 'a' },
      { number: 2, problem: 'longer than 1000 bytes' },
      { number: 3, text: 'b' },
      { number: 4, text: 'c' },
    ])
  })
})

describe('.serve.json', () => {
  const token = 'ab'.repeat(32)

  test('survives a round trip', () => {
    const content = { pid: 7, url: 'ws://127.0.0.1:80/control', token }
    expect(decodeServeFile(JSON.stringify(content))).toEqual(content)
  })

  test('refuses anything else', () => {
    const texts = [
      '',
      'null',
      '[]',
      '{}',
      `{"pid":"7","url":"ws://127.0.0.1:80/control","token":"${token}"}`,
      `{"pid":7,"url":"ws://127.0.0.1:80/elsewhere","token":"${token}"}`,
      `{"pid":7,"url":"https://127.0.0.1/control","token":"${token}"}`,
      `{"pid":7,"url":"ws://127.0.0.1:80/control","token":"${token}\\r\\nx: y"}`,
      `{"pid":7,"url":"ws://127.0.0.1:80/control","token":"${token}","more":"${'x'.repeat(5_000)}"}`,
    ]
    for (const text of texts) {
      expect(decodeServeFile(text), text.slice(0, 60)).toBeUndefined()
    }
  })
})

describe('web files', () => {
  const ofDatabase = ['harmonydb', 'lock', 'log.00000001.log', 'pages.pages', 'pages-2.pages.new', '.serve.json'].map(
    name => `db/${name}`,
  )
  let folder: TemporaryFolder
  let server: http.Server

  beforeAll(async () => {
    folder = temporaryFolder()
    mkdirSync(folder.in('web/sub'), { recursive: true })
    writeFileSync(folder.in('secret.txt'), 'secret')
    writeFileSync(folder.in('web/index.html'), '<p>hello')
    writeFileSync(folder.in('web/sub/a b.js'), '1')
    symlinkSync(folder.in('secret.txt'), folder.in('web/link.txt'))
    mkdirSync(folder.in('web/db'))
    mkdirSync(folder.in('web/db/pages'))
    for (const name of [
      ...ofDatabase,
      'db/page.html',
      'db/pages/index.html',
      'secret',
      'a.env',
      'b.env',
      'secrets.html',
    ])
      writeFileSync(folder.in(`web/${name}`), name)
    symlinkSync(folder.in('web/db'), folder.in('web/sub/data'))
    for (const name of ['.git', '.well-known', 'app', 'node_modules/.pnpm/lib'])
      mkdirSync(folder.in(`web/${name}`), { recursive: true })
    for (const name of [
      '.env',
      '.git/config',
      'sub/.npmrc',
      '.well-known/a',
      '.well-known/.b',
      'app/index.html',
      'a%20.wasm',
      'node_modules/.pnpm/lib/a.js',
    ])
      writeFileSync(folder.in(`web/${name}`), name)
    symlinkSync(folder.in('web/.git'), folder.in('web/git'))
    symlinkSync(folder.in('web/node_modules/.pnpm/lib'), folder.in('web/node_modules/lib'))
    const execArgv = [`--env-file=${folder.in('web/a.env')}`, '--env-file-if-exists', folder.in('web/b.env')]
    const closed = { execArgv, dir: folder.in('web/db'), secrets: [folder.in('web/secret')] }
    server = http.createServer(webFiles(folder.in('web'), closed))
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  })

  afterAll(() => {
    server.close()
    folder.remove()
  })

  /** Sends the path unchanged; `fetch` would normalise it. */
  function asked(path: string, method = 'GET'): Promise<{ status: number | undefined; type: string; body: string }> {
    const { port } = server.address() as AddressInfo
    return new Promise((resolve, reject) => {
      const request = http.request({ host: '127.0.0.1', port, path, method }, response => {
        let body = ''
        response.setEncoding('utf8').on('data', chunk => {
          body += chunk
        })
        const type = String(response.headers['content-type'])
        response.on('end', () => resolve({ status: response.statusCode, type, body }))
      })
      request.on('error', reject)
      request.end()
    })
  }

  test('are served with their type; a folder is its index.html', async () => {
    expect(await asked('/')).toEqual({ status: 200, type: 'text/html; charset=utf-8', body: '<p>hello' })
    expect(await asked('/sub/a%20b.js?v=1')).toMatchObject({ status: 200, type: 'text/javascript; charset=utf-8' })
    expect(await asked('/', 'HEAD')).toMatchObject({ status: 200, body: '' })
    expect(await asked('/', 'POST')).toMatchObject({ status: 405 })
  })

  test('are served in ranges, and not again while they are unchanged', async () => {
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/a%2520.wasm`
    const part = await fetch(url, { headers: { range: 'bytes=1-3' } })
    expect([part.status, await part.text()]).toEqual([206, '%20'])
    expect(Object.fromEntries(part.headers)).toMatchObject({
      'content-type': 'application/wasm',
      'cache-control': 'no-cache',
    })
    const headers = { 'if-none-match': String(part.headers.get('etag')), 'cache-control': 'max-age=0' }
    expect((await fetch(url, { headers })).status).toBe(304)
  })

  test('of a folder get a slash, on the same site', async () => {
    const { port } = server.address() as AddressInfo
    const { status, headers } = await fetch(`http://127.0.0.1:${port}//app?a=1`, { redirect: 'manual' })
    expect([status, headers.get('location')]).toEqual([301, '/app/?a=1'])
  })

  test('are not served if a name in their path begins with a dot', async () => {
    for (const path of [
      '/.env',
      '/%2eenv',
      '/.git/config',
      '/git/config',
      '/sub/.npmrc',
      '/sub%2f.npmrc',
      '/.well-known/.b',
    ])
      expect(await asked(path), path).toMatchObject({ status: 404 })
    for (const path of ['/.well-known/a', '/node_modules/lib/a.js'])
      expect(await asked(path), path).toMatchObject({ status: 200 })
  })

  test('are not served if they belong to the peer', async () => {
    for (const path of [...ofDatabase.map(name => `/${name}`), '/sub/data/.serve.json', '/secret', '/a.env', '/b.env'])
      expect(await asked(path), path).toMatchObject({ status: 404 })
    expect(await asked('/secrets.html')).toMatchObject({ status: 200 })
  })

  test('are served beside a database, and from a folder in its directory', async () => {
    for (const path of ['/db/page.html', '/db/pages/']) expect(await asked(path), path).toMatchObject({ status: 200 })
  })

  test.each([
    '/../secret.txt',
    '/%2e%2e/secret.txt',
    '/..%2fsecret.txt',
    '/sub/../../secret.txt',
    '/link.txt',
    '/%00',
    '/%',
    '/..\\secret.txt',
    '/sub/',
    '/nothing',
    '//etc/passwd',
  ])('nothing outside the folder: %s', async path => {
    expect((await asked(path)).status).toBe(404)
  })
})
