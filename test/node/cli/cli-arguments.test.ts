/** A command does its work or fails, also if its data look like options. */
import { existsSync } from 'node:fs'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

/** `DIR` stands for the directory of the database. */
const harmonydb = (line: string) => runHere(line.split(' ').map(arg => (arg === 'DIR' ? folder.in('db') : arg)))

test.each([
  ['delete -Vx3 --dir DIR', 'after --'],
  ['put a -V --dir DIR', 'after --'],
  ['put a 1 --version 1 --dir DIR', '--version'],
  ['rooms get -Vx3 --dir DIR', 'after --'],
  ['--dir DIR delete -Vx3', '--dir'],
  ['erase -Vx3', 'erase'],
  ['-Vx3', 'alone'],
  ['--version put a 1 --dir DIR', 'alone'],
  ['put a -h --dir DIR', '--help'],
  ['-h put a 1 --dir DIR', '--help'],
  ['witness delete -h --dir DIR', '--help'],
  ['put a 1 --dir DIR --space --if-absent', '--space=--if-absent'],
])('"%s" is refused', async (line, advice) => {
  expect(await harmonydb(line)).toMatchObject({ status: 2, out: '', err: expect.stringContaining(advice) })
  expect(existsSync(folder.in('db'))).toBe(false)
})

test('such data are taken after --, and as the value of an option', async () => {
  for (const line of ['put --dir DIR --space -Vx3 -- -V -h', 'put --dir DIR --space=--json -- --version --help'])
    expect(await harmonydb(line)).toMatchObject({ status: 0, err: '' })
  expect((await harmonydb('scan --space -Vx3 --prefix -V --dir DIR')).out).toBe('["-V"]\t"-h"\n')
  expect((await harmonydb('scan --space=--json --start -h --reverse --dir DIR')).status).toBe(0)
  expect((await harmonydb('add n -1 --min -5 --dir DIR')).out).toBe('-1\n')
})

test.each(['-V', '--version', '-h', 'put -h', 'rooms get -h', 'put a --help', 'help put', 'rooms help get'])(
  '"%s" still answers',
  async line => {
    expect(await harmonydb(line)).toMatchObject({ status: 0, out: expect.stringMatching(/^(1\.2\.3|Usage)/), err: '' })
  },
)
