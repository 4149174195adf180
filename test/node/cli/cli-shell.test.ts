import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Bundle, bundle, run, runHere, temporaryFolder } from '../cli-kit.ts'

let built: Bundle
const folder = temporaryFolder()

beforeAll(async () => {
  built = await bundle()
})
afterAll(() => folder.remove())

test('runs piped statements in order, each after the one before it', async () => {
  await runHere(['put', 'a', '1', '--dir', folder.in('db')])
  const stdin = [
    "const a = await db.get('a')",
    '',
    'for (const b of ["b", "c"]) {',
    '  await db.put(b, a + 1)',
    '}',
    "(await db.getMany(['b', 'c'])",
    '  .then(values => values.join()))',
    'db',
    "await db.put('', { f() {} }).catch(error => isHarmonyError(error, 'INVALID_VALUE'))",
  ].join('\n')
  expect(await run(built.cli, ['shell', '--dir', 'db'], { stdin, cwd: folder.path })).toMatchObject({
    status: 0,
    out: expect.stringMatching(/^'2,2'\nDatabase: .*\ntrue\n$/),
  })
  const failed = await run(built.cli, ['shell', '--dir', 'db'], { stdin: 'nothing\n1 + 1', cwd: folder.path })
  expect(failed).toMatchObject({ status: 1, out: expect.stringMatching(/nothing is not defined\n2\n$/) })
})

test('takes timeoutMs: Infinity as a program does', async () => {
  await runHere(['put', 'pot', '100', '--dir', folder.in('db')])
  const stdin = [
    'const forever = { timeoutMs: Infinity }',
    "(await db.add('pot', -7, forever)).value",
    "await db.transaction(async tx => { tx.add('pot', -7); return tx.get('pot') }, forever)",
    "await db.get('pot', forever).catch(({ code, message }) => [code, /use a transaction/.test(message)].join())",
  ].join('\n')
  const { status, out } = await run(built.cli, ['shell', '--dir', 'db'], { stdin, cwd: folder.path })
  expect([status, out]).toEqual([0, "93\n86\n'VALIDATION,true'\n"])
})

test.each([
  [
    'a line that continues a finished statement',
    "let keys = ['a']\n  .filter(() => false)\nawait db.delete(keys[0])",
    /line 2 begins with a dot/,
  ],
  ['a statement that is not finished', "await db.transaction(tx => {\n  tx.delete('a')", /ends within a statement/],
])('a script stops and fails at %s', async (_, stdin, message) => {
  await runHere(['put', 'a', '1', '--dir', folder.in('db')])
  const { status, err } = await run(built.cli, ['shell', '--dir', 'db'], { stdin, cwd: folder.path })
  expect([status, err]).toEqual([1, expect.stringMatching(message)])
  expect(await runHere(['get', 'a', '--dir', folder.in('db')])).toMatchObject({ out: '1\n' })
})
