/** What `npm run release` does to a small repository. A function stands for the slow recording. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { git } from '../../../scripts/release/git.ts'
import type { Recording } from '../../../scripts/release/record.ts'
import { type ReleaseOptions, release } from '../../../scripts/release/release.ts'
import { temporaryFolder } from '../cli-kit.ts'

const older = '## 7.8 (2030-01-01, 01234567)\n\nThe first release.\n'
const entries = '### New\n\n- A feature with\n  two lines.\n\n### Fixed\n\n- A fault.\n'
const changelog = (body: string) => `# Changelog\n\n## 7.9.0 (unreleased)\n\n${body}\n${older}`
const lock = (version: string) => ({ version, packages: { '': { version }, 'node_modules/a': { version: '7.9.0' } } })
const guide = (version: string) => `Since 7.9.0: copy harmonydb-${version}.tgz, and install harmonydb-${version}.tgz`
const levels = (build: number, oldest: number, release: string) =>
  `export const buildLevel: number = ${build}\nexport const oldestLevel = ${oldest}\nexport const oldestRelease = '${release}'`
const fixtures = ['browser.br', 'manual.br', 'node.br', 'package.br', 'simulation.br', 'types.br']

let root: string
let first: string
let recordings: Recording[]

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const fixturesOf = (name: string) => fixtures.filter(one => existsSync(join(root, 'test/released', name, one)))
const changes = (): string => git(root, 'status', '--porcelain')

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

function commit(files: Record<string, string>): string {
  for (const [path, text] of Object.entries(files)) write(join(root, path), text)
  git(root, 'add', '.')
  const author = ['-c', 'user.name=Ada', '-c', 'user.email=ada@example.com']
  git(root, ...author, 'commit', '--no-gpg-sign', '--message', 'Change')
  return git(root, 'rev-parse', 'HEAD').trim()
}

function run(options: Partial<ReleaseOptions> = {}, meanwhile?: () => unknown): Promise<void> {
  async function record(recording: Recording): Promise<void> {
    recordings.push(recording)
    for (const name of fixtures) write(join(recording.target, name), recording.hash)
    await meanwhile?.()
  }
  return release({ root, commit: 'HEAD', date: '2031-02-03', record, report() {}, ...options })
}

beforeEach(() => {
  const folder = temporaryFolder()
  root = folder.path
  recordings = []
  git(root, 'init')
  first = commit({
    'package.json': '{ "version": "7.9.0" }',
    'package-lock.json': JSON.stringify(lock('7.9.0')),
    'CHANGELOG.md': changelog(entries),
    'docs/a guide.txt': guide('7.9.0'),
    'src/base/levels.ts': levels(4, 3, '7.8'),
    'test/released/7.8/level.json': '3',
    ...Object.fromEntries(fixtures.map(name => [`test/released/7.8/${name}`, guide('7.9.0')])),
  })
  return () => folder.remove()
})

const dated = (): string => `## 7.9 (2031-02-03, ${first.slice(0, 8)})\n\n${entries}\n${older}`

test('it records the commit, dates the changelog, and sets the next version', async () => {
  await run()
  expect(read('test/released/7.9/node.br')).toBe(first)
  expect(read('test/released/7.9/level.json')).toBe('4\n')
  expect(read('CHANGELOG.md')).toBe(`# Changelog\n\n## 7.10.0 (unreleased)\n\n${dated()}`)
  expect(JSON.parse(read('package.json'))).toEqual({ version: '7.10.0' })
  expect(JSON.parse(read('package-lock.json'))).toEqual(lock('7.10.0'))
  expect(read('docs/a guide.txt')).toBe(guide('7.10.0'))
  expect(read('test/released/7.8/node.br')).toBe(guide('7.9.0'))
  expect(existsSync(recordings[0]!.scratch)).toBe(false)
})

test('entries from after the released commit go to the next section', async () => {
  const advice = '### Security\n\n- Advice with\n  two lines.\n\n'
  commit({ 'CHANGELOG.md': changelog(`${advice}${entries.replace('with\n ', 'with')}- A later fault.\n`) })
  await run({ commit: first, next: '8.0.0' })
  expect(read('test/released/7.9/node.br')).toBe(first)
  expect(read('CHANGELOG.md')).toBe(
    `# Changelog\n\n## 8.0.0 (unreleased)\n\n${advice}### Fixed\n\n- A later fault.\n\n${dated()}`,
  )
})

const outOfWindow = ['browser.br', 'node.br', 'package.br']

test('the release before keeps only its stores, and the code for the tests of its refusal', async () => {
  await run()
  expect([fixturesOf('7.8'), fixturesOf('7.9')]).toEqual([outOfWindow, fixtures])
})

test('the next release needs a higher level again', async () => {
  await run()
  commit({ 'CHANGELOG.md': read('CHANGELOG.md').replace('(unreleased)\n', `$&\n${entries}`) })
  await expect(run()).rejects.toThrow('release 7.9 has level 4')
  commit({ 'src/base/levels.ts': levels(5, 4, '7.9') })
  await run()
  expect([fixturesOf('7.9'), fixturesOf('7.10')]).toEqual([outOfWindow, fixtures])
})

const hole = '### Security\n\n- A hole is closed.\n'

/** Commits a fix for 7.8 on the branch `fix`, and returns to the main line. */
function patchOf78(version = '7.8.1'): string {
  git(root, 'checkout', '--quiet', '-B', 'fix')
  const hash = commit({
    'package.json': JSON.stringify({ version }),
    'CHANGELOG.md': `# Changelog\n\n## ${version} (unreleased)\n\n${hole}\n${older}`,
  })
  git(root, 'checkout', '--quiet', '-')
  return hash
}

test('a patch of an earlier release comes from its branch, and HEAD keeps its version', async () => {
  const sections = []
  for (const version of ['7.8.1', '7.8.2']) {
    const hash = patchOf78(version)
    await run({ commit: 'fix' })
    expect(read(`test/released/${version}/node.br`)).toBe(hash)
    expect(fixturesOf(version)).toEqual(fixtures)
    sections.unshift(`## ${version} (2031-02-03, ${hash.slice(0, 8)})\n\n${hole}`)
    commit({})
  }
  expect(read('CHANGELOG.md')).toBe(changelog([entries, ...sections].join('\n')))
  expect(JSON.parse(read('package.json'))).toEqual({ version: '7.9.0' })
  expect(read('docs/a guide.txt')).toBe(guide('7.9.0'))
})

test('a patch of a release before the last one leaves the last one whole', async () => {
  patchOf78()
  await run()
  commit({})
  await run({ commit: 'fix' })
  expect([fixturesOf('7.8.1'), fixturesOf('7.9')]).toEqual([outOfWindow, fixtures])
})

test('the next version may be a patch, and the next minor version follows that', async () => {
  await run({ next: '7.9.1' })
  expect(read('docs/a guide.txt')).toBe(guide('7.9.1'))
  const hash = commit({ 'CHANGELOG.md': read('CHANGELOG.md').replace('(unreleased)\n', `$&\n${hole}`) })
  await run()
  expect(read('test/released/7.9.1/node.br')).toBe(hash)
  expect(read('CHANGELOG.md')).toBe(
    `# Changelog\n\n## 7.10.0 (unreleased)\n\n## 7.9.1 (2031-02-03, ${hash.slice(0, 8)})\n\n${hole}\n${dated()}`,
  )
  expect(JSON.parse(read('package-lock.json'))).toEqual(lock('7.10.0'))
})

test.each<[string, Partial<ReleaseOptions>, (() => unknown)?]>([
  ['the work tree has changes', {}, () => write(join(root, 'new.txt'), '')],
  ['"typo" names no commit', { commit: 'typo' }],
  ['not an ancestor', { commit: 'ORIG_HEAD' }, () => [commit({ a: '' }), git(root, 'reset', '--hard', first)]],
  ['7.9 is already recorded', {}, () => commit({ 'test/released/7.9/node.br': '' })],
  ['but HEAD has 8.0.0', { commit: 'HEAD~' }, () => commit({ 'package.json': '{ "version": "8.0.0" }' })],
  ['would follow 7.8.1, which is not recorded', { commit: 'fix' }, () => patchOf78('7.8.2')],
  ['leave --next out', { commit: 'fix', next: '8.0.0' }, patchOf78],
  ['must be above 7.9.0', { next: '7.9.0' }],
  ['must have the form 1.2.0', { next: '8' }],
  ['must be "## 7.9.0 (unreleased)"', {}, () => commit({ 'CHANGELOG.md': `# Changelog\n\n${older}` })],
  ['has nothing under', {}, () => commit({ 'CHANGELOG.md': changelog('') })],
  ['has no upgrade step', {}, () => commit({ 'CHANGELOG.md': changelog('### Before you upgrade\n\n- A wait.\n') })],
  ['set buildLevel to 4', {}, () => commit({ 'src/base/levels.ts': levels(3, 3, '7.8') })],
  ['oldestLevel to 3', {}, () => commit({ 'src/base/levels.ts': levels(4, 2, '7.8') })],
  ["oldestRelease to '7.8'", {}, () => commit({ 'src/base/levels.ts': levels(4, 3, '7.7') })],
])('it refuses before it records: %s', async (message, options, prepare) => {
  prepare?.()
  const before = changes()
  await expect(run(options)).rejects.toThrow(message)
  expect([recordings, changes()]).toEqual([[], before])
})

test.each<[string, string, () => unknown]>([
  ['the recording fails', 'no Chromium', () => Promise.reject(new Error('no Chromium'))],
  ['a commit comes in between', 'HEAD has moved', () => commit({ a: '' })],
  ['the last file cannot be written', 'EISDIR', () => mkdirSync(join(recordings[0]!.target, 'level.json'))],
])('nothing is left if %s', async (_, message, meanwhile) => {
  await expect(run({}, meanwhile)).rejects.toThrow(message)
  expect(changes()).toBe('')
  expect([join(root, 'test/released/7.9'), recordings[0]!.scratch].filter(existsSync)).toEqual([])
})
