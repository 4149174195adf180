/** What commands print, and their exit status when nobody can read it. */

import { spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { secret } from '../../support/room-secret.ts'
import { type Bundle, bundle, initRoom, runHere, type TemporaryFolder, temporaryFolder, Watched } from '../cli-kit.ts'

let built: Bundle
let folder: TemporaryFolder

beforeAll(async () => {
  built = await bundle()
  folder = temporaryFolder()
  await using db = await openDatabase({ name: 'db', storage: { dir: folder.in('db') } })
  await db.put('k', 'x'.repeat(3_000))
})
afterAll(() => folder.remove())

/** Runs one command in a line of bash, where it is `"$@"`. */
function inBash(line: string, ...args: readonly string[]) {
  const all = ['-c', line, 'bash', process.execPath, built.cli, ...args]
  return spawnSync('bash', all, { cwd: folder.path, encoding: 'utf8' })
}

test.runIf(existsSync('/dev/full'))('a command fails if its output does not fit on the disk', () => {
  for (const args of [['scan'], ['get', 'k', '--raw'], ['backup']]) {
    const { status, stderr } = inBash('"$@" > /dev/full', ...args, '--dir', 'db')
    expect([status, stderr]).toEqual([1, expect.stringContaining('standard output cannot be written: ENOSPC')])
  }
})

test('a command fails if only the beginning of its output fits', () => {
  const seeds = ['simulate', '--seeds', '3', '--jobs', '1', '--duration', '1', '--json']
  const { status, stderr } = inBash('ulimit -f 1; "$@" > seeds.jsonl', ...seeds)
  expect([status, stderr]).toEqual([1, expect.stringContaining('standard output cannot be written: EFBIG')])
})

test('a reader that ends early stops a command in order, but changes no verdict', () => {
  const unread = 'set -o pipefail; "$@" | true'
  expect(inBash(unread, 'scan', '--dir', 'db').status).toBe(0)
  expect(inBash(unread, 'backup', '--dir', 'db')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('the backup is not complete'),
  })
  const lines = [
    { client: 0, type: 'invoke', op: 'get', key: 'x' },
    { client: 0, type: 'ok', value: 1 },
  ]
  writeFileSync(folder.in('wrong.jsonl'), lines.map(line => `${JSON.stringify(line)}\n`).join(''))
  expect(inBash(unread, 'check', 'wrong.jsonl').status).toBe(1)
})

test('texts of others do not control the terminal', async () => {
  const value = 'a\u001b[31m\u009b31m\u007f'
  await using db = await openDatabase({ name: 'db', storage: { dir: folder.in('coloured') } })
  await db.put('k', value)
  await db.close()
  for (const args of [
    ['get', 'k'],
    ['scan', '--json'],
    ['get', value],
    ['backup', '--format', 'jsonl'],
  ]) {
    const { stdout, stderr } = inBash('"$@"', ...args, '--dir', 'coloured')
    expect(stdout + stderr).toContain('a\\u001b[31m\\u009b31m\\u007f')
    expect(stdout + stderr).not.toMatch(/[^\P{Cc}\n]/u)
  }
})

test('nor do they in the results and errors of a shell', () => {
  const statements = [
    "const text = 'a\\x1b[31m\\x9b31m'",
    'throw new Error(text)',
    'await Promise.reject({ within: new Error(text) })',
    'Symbol(text)',
  ]
  writeFileSync(folder.in('statements.js'), statements.join('\n'))
  const { stdout, stderr } = inBash('"$@" < statements.js', 'shell', '--dir', 'db')
  expect(stdout.split('a\\u001b[31m\\u009b31m')).toHaveLength(4)
  expect(stdout + stderr).not.toMatch(/[^\P{Cc}\n]/u)
})

const hasScript = spawnSync('script', ['--version'], { encoding: 'utf8' }).stdout?.includes('util-linux') === true

test.runIf(hasScript)('get --raw escapes them on a terminal, and nowhere else', async () => {
  await runHere(['put', 'k', '"a\\u001b[2J"', '--dir', folder.in('raw')])
  expect(inBash('"$@"', 'get', 'k', '--raw', '--dir', 'raw').stdout).toBe('a\u001b[2J')
  const onTerminal = inBash('script -qec "$(printf "%q " "$@")" /dev/null', 'get', 'k', '--raw', '--dir', 'raw')
  expect(onTerminal.stdout).toBe('a\\u001b[2J')
})

test('serve prints what a rule throws, in lines that look like no event', async () => {
  const rule = 'prefix: "a", allow: (who, { value }) => { throw new Error("oops " + value) }'
  writeFileSync(
    folder.in('rules.mjs'),
    `export default { version: 1, strict: true, access: 'guest', visitors: true, write: { one: { ${rule} } } }`,
  )
  const room = ['--room', 'shop', '--secret', secret, '--rules', folder.in('rules.mjs')]
  await initRoom(folder.in('served'), 'shop')
  const host = new Watched(built.cli, ['serve', '--port', '0', '--dir', folder.in('served'), ...room])
  try {
    const guest = await host.line(line => /ws:.*#hg1_.*/.exec(line)?.[0], 'its address')
    await host.line(line => line.startsWith('joined') || undefined, 'joined', 60_000)
    const page = await openDatabase({ name: 'page', cluster: { guest } })
    await expect(page.put('a', 'x\njoined room y')).rejects.toThrow('the rule has failed')
    await page.close()
    await host.line(line => line.includes('the rule "one" has thrown: Error: oops x') || undefined, 'the error')
    await host.line(line => line.includes('rules.mjs') || undefined, 'its place')
    expect(host.lines).toContain('    joined room y')
  } finally {
    await host.stop()
  }
})

test('serve names options that have no effect', async () => {
  const server = http.createServer()
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  const port = `${(server.address() as AddressInfo).port}`
  const args = ['serve', '--dir', folder.in('alone'), '--port', port, '--voters', 'everyone', '--no-tcp']
  const { status, err } = await runHere(args)
  expect(err).toContain('options without effect, because there is no --room: --voters, --no-tcp')
  expect(status).toBe(5)
  server.close()
})

test('rules explain names the option of the rules that keeps a user out', async () => {
  const write = '{ all: { prefix: [], allow: () => true } }'
  writeFileSync(
    folder.in('strict.mjs'),
    `export default { version: 1, strict: true, access: 'guest', write: ${write} }`,
  )
  const at = ['--dir', folder.in('strict')]
  await runHere(['put', 'k', '1', ...at])
  const explain = (user: string) =>
    runHere(['rules', 'explain', folder.in('strict.mjs'), 'delete', 'k', '--as', user, ...at])
  expect((await explain('app:ada')).out).toBe('allowed by the rule "all"\n')
  expect((await explain('visitor:ada')).out).toMatch(/^refused by the rule "visitors": sign in first/)
})

test('rules explain parses the claims that it is given with the schema of the rules', async () => {
  const validate = `given => given.role ? { value: given } : { issues: [{ message: 'is required', path: ['role'] }] }`
  writeFileSync(
    folder.in('claims.mjs'),
    `export default { version: 1, strict: true, access: 'guest', claims: { '~standard': { version: 1, validate: ${validate} } },
      write: { staff: { prefix: [], allow: who => who.claims.role === 'staff' } } }`,
  )
  const at = ['--dir', folder.in('claims')]
  await runHere(['put', 'k', '1', ...at])
  const explain = async (claims: string) =>
    (
      await runHere([
        'rules',
        'explain',
        folder.in('claims.mjs'),
        'delete',
        'k',
        '--as',
        'app:ada',
        '--claims',
        claims,
        ...at,
      ])
    ).out
  expect(await explain('{"role":"staff"}')).toBe('allowed by the rule "staff"\n')
  expect(await explain('{"role":"cook"}')).toMatch(/^refused by the rule "staff"/)
  expect(await explain('{"role":""}')).toMatch(/^refused by the rule "claims": .*role: is required/)
})

test('rules explain takes no value for a deletion', async () => {
  writeFileSync(folder.in('none.mjs'), "export default { version: 1, strict: true, access: 'guest' }")
  const explain = ['rules', 'explain', folder.in('none.mjs'), 'delete', 'k', '1', '--as', 'a', '--dir', folder.in('db')]
  expect(await runHere(explain)).toMatchObject({ status: 2, err: 'harmonydb: delete takes no value\n' })
})
