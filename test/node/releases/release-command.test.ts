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

let root: string
let first: string
let recordings: Recording[]

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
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
    write(join(recording.target, 'node.br'), recording.hash)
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
    'test/released/7.8/node.d.ts': guide('7.9.0'),
  })
  return () => folder.remove()
})

const dated = (): string => `## 7.9 (2031-02-03, ${first.slice(0, 8)})\n\n${entries}\n${older}`

test('it records the commit, dates the changelog, and sets the next version', async () => {
  await run()
  expect(read('test/released/7.9/node.br')).toBe(first)
  expect(read('test/released/types-7.9.ts')).toContain("from './7.9/node.d.ts'")
  expect(read('CHANGELOG.md')).toBe(`# Changelog\n\n## 7.10.0 (unreleased)\n\n${dated()}`)
  expect(JSON.parse(read('package.json'))).toEqual({ version: '7.10.0' })
  expect(JSON.parse(read('package-lock.json'))).toEqual(lock('7.10.0'))
  expect(read('docs/a guide.txt')).toBe(guide('7.10.0'))
  expect(read('test/released/7.8/node.d.ts')).toBe(guide('7.9.0'))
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

test('it records the programs, and the next release refuses a changed one', async () => {
  const path = 'test/released/programs/wait.test.ts'
  commit({
    'CHANGELOG.md': changelog(`### Before you upgrade\n\n- A wait: ${path}\n`),
    [path]: `testProgram('7.8', 'waits', run)`,
  })
  await run()
  expect(recordings).toMatchObject([{ runsPrograms: true }])
  commit({ 'CHANGELOG.md': read('CHANGELOG.md').replace('(unreleased)\n', `$&\n${entries}`), [path]: '' })
  await expect(run()).rejects.toThrow(`${path}:1  release 7.9 has recorded this program`)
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
    expect(read(`test/released/types-${version}.ts`)).toContain(`from './${version}/node.d.ts'`)
    sections.unshift(`## ${version} (2031-02-03, ${hash.slice(0, 8)})\n\n${hole}`)
    commit({})
  }
  expect(read('CHANGELOG.md')).toBe(changelog([entries, ...sections].join('\n')))
  expect(JSON.parse(read('package.json'))).toEqual({ version: '7.9.0' })
  expect(read('docs/a guide.txt')).toBe(guide('7.9.0'))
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
  ['names no program', {}, () => commit({ 'CHANGELOG.md': changelog('### Before you upgrade\n\n- A wait.\n') })],
])('it refuses before it records: %s', async (message, options, prepare) => {
  prepare?.()
  const before = changes()
  await expect(run(options)).rejects.toThrow(message)
  expect([recordings, changes()]).toEqual([[], before])
})

test.each<[string, string, () => unknown]>([
  ['the recording fails', 'no Chromium', () => Promise.reject(new Error('no Chromium'))],
  ['a commit comes in between', 'HEAD has moved', () => commit({ a: '' })],
  ['the last file cannot be written', 'EISDIR', () => mkdirSync(join(root, 'test/released/types-7.9.ts'))],
])('nothing is left if %s', async (_, message, meanwhile) => {
  await expect(run({}, meanwhile)).rejects.toThrow(message)
  expect(changes()).toBe('')
  expect([join(root, 'test/released/7.9'), recordings[0]!.scratch].filter(existsSync)).toEqual([])
})
