/** How commands decode the files and pipes that they read (`tools/cli/text-input.ts`). */
import { writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { generateSecret } from '../../../platform/node/entry.ts'
import { hostKeysIn } from '../../../tools/cli/host-keys.ts'
import { secretOf } from '../../../tools/cli/option-values.ts'
import { asUtf8 } from '../../../tools/cli/text-input.ts'
import { bundle, run, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1')

function fileWith(name: string, content: string | Uint8Array): string {
  writeFileSync(folder.in(name), content)
  return folder.in(name)
}

const inDb = (...args: string[]) => runHere([...args, '--dir', folder.in('db')])

describe('a stream', () => {
  // U+0A0A has the byte of a line end twice in UTF-16.
  const text = 'a,€\r\n\u0a0a,💩\n\ufeffü'

  test.each([
    ['UTF-8', Buffer.from(text), undefined, text],
    ['UTF-8 with a mark', Buffer.from(`\ufeff${text}`), 'windows-1252', text],
    ['UTF-16LE with a mark', utf16(`\ufeff${text}`), undefined, text],
    ['UTF-16BE with a mark', utf16(`\ufeff${text}`).swap16(), 'utf-16le', text],
    ['UTF-16LE by name', utf16(text), 'utf-16le', text],
    ['windows-1252 by name', latin1('\x80\n\xfc'), 'windows-1252', '€\nü'],
    ['one byte of windows-1252', latin1('\x80'), 'windows-1252', '€'],
    ['nothing', Buffer.alloc(0), undefined, ''],
  ])('of %s gives the same text in chunks of any size', async (_, bytes, encoding, expected) => {
    for (const size of [1, 2, 3, 5, 100]) {
      const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
        bytes.subarray(i * size, (i + 1) * size),
      )
      expect((await buffer(asUtf8(Readable.from(chunks), { file: 'a', encoding }))).toString()).toBe(expected)
    }
  })
})

describe('import', () => {
  const table = 'id,name\n1,Bern\n2,Zürich\n'

  test.each([
    ['a code page', 'a.csv', latin1(table), ' is not valid UTF-8 in line 3'],
    ['a code page in JSON', 'a.jsonl', latin1('{"id":1}\n{"id":"ü"}\n'), ' is not valid UTF-8 in line 2'],
    [
      'a code page with CR for line ends',
      'a.csv',
      latin1(table.replaceAll('\n', '\r')),
      ' is not valid UTF-8 in line 3',
    ],
    ['a character that is cut off', 'a.csv', Buffer.from('id\n€').subarray(0, -1), ' is not valid UTF-8 in line 2'],
    ['UTF-16 without a mark', 'a.csv', utf16(table), ', read as UTF-8, has a NUL character in line 1'],
    ['a lone surrogate', 'a.csv', utf16('\ufeffid\n\udc00\n'), ' is not valid UTF-16LE in line 2'],
  ])('refuses %s, and names the file, the encoding, the line and the option', async (_, name, content, cause) => {
    const file = fileWith(name, content)
    const { status, err } = await inDb('import', file, '--key', 'id')
    expect(err).toContain(file + cause)
    expect([status, err]).toEqual([2, expect.stringContaining('--encoding')])
    expect((await inDb('scan')).out).toBe('')
  })

  test('reads UTF-16 without a mark if --encoding names it', async () => {
    await inDb('import', fileWith('a.csv', utf16(table)), '--key', 'id', '--encoding', 'utf-16le')
    expect((await inDb('scan')).out).toContain('Zürich')
  })
})

describe('a secret file', () => {
  test.each([
    ['UTF-8 with a mark', '\ufeffsecret', 'begins with the byte-order mark of UTF-8'],
    ['UTF-16 with a mark', utf16('\ufeffsecret'), 'begins with the byte-order mark of UTF-16LE'],
    ['UTF-16 without one', utf16('secret'), 'has a NUL'],
    ['a code page', latin1('s\xe9cret'), 'is not valid UTF-8'],
    ['the form that cmd.exe echoes', 'secret \r\n', 'ends in a space'],
    ['UTF-8 with a no-break space', 'secret\u00a0', 'U.00A0'],
    ['lines that end in a carriage return', 'secret\r', 'U.000D'],
  ])('in %s is refused', async (_, content, cause) => {
    const file = fileWith('file', content)
    const { status, err } = await runHere(['invite', '--sub', 'ada', '--room', 'a', '--secret-file', file])
    expect([status, err]).toEqual([2, expect.stringContaining(file)])
    expect(err).toMatch(new RegExp(`${cause}.*restart all its peers together`))
  })

  test('gives its first line, whatever follows', () => {
    const secretFile = fileWith('file', Buffer.concat([Buffer.from(' sécret\r\n'), latin1('\xff')]))
    expect(secretOf({ secretFile })).toBe(' sécret')
  })
})

test('a file of host keys may have a mark, which is no part of a key', () => {
  const key = generateSecret()
  for (const content of [`\ufeff${key}\r\n`, utf16(`\ufeff${key}\r\n`)])
    expect(hostKeysIn(fileWith('host.key', content))).toEqual([key])
})

test.each([
  ['a code page', latin1],
  ['UTF-16', (text: string) => utf16(`\ufeff${text}`)],
])('rules in %s are refused', async (_, encoded) => {
  const rules = fileWith('rules.mjs', encoded("export default { version: 1, strict: true, access: () => 'gäst' }"))
  await inDb('put', 'a', '1')
  const { status, err } = await inDb('shell', '--rules', rules)
  expect([status, err]).toEqual([
    2,
    expect.stringContaining('rules.mjs is not valid UTF-8 in line 1; save it as UTF-8'),
  ])
})

test('a script of the shell may be UTF-16, and no statement runs with a replaced character', async () => {
  const { cli } = await bundle()
  await inDb('put', 'a', '1')
  const shell = (stdin: Uint8Array) => run(cli, ['shell', '--dir', folder.in('db')], { stdin })
  expect((await shell(utf16("\ufeffawait db.put('a', 'ü')\r\n"))).status).toBe(0)
  const { status, err } = await shell(latin1("await db.put('a', 'ö')\n"))
  expect([status, err]).toEqual([2, expect.stringContaining('standard input is not valid UTF-8 in line 1')])
  expect((await inDb('get', 'a')).out).toBe('"ü"\n')
})
