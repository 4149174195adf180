/**
 * The steps of a release. All refusals come before the slow recording, and the checkout changes
 * only after it.
 */
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { needsPrograms, programsFolder, recordOf, recordPathOf, unprovenChanges } from './breaks.ts'
import { datedChangelog, withPatchSection } from './changelog.ts'
import { askGit, git } from './git.ts'
import type { Recording } from './record.ts'
import { typeChecksOf } from './type-checks.ts'
import { isAbove, nextVersion, patchedRelease, releaseOf, versionEdits } from './versions.ts'

export interface ReleaseOptions {
  readonly root: string
  readonly commit: string
  readonly next?: string | undefined
  readonly date: string
  record(recording: Recording): Promise<void>
  report(line: string): void
}

export async function release(options: ReleaseOptions): Promise<void> {
  const { root, commit, date, record, report } = options
  const head = cleanHead(root)
  const hash = askGit(root, 'rev-parse', '--quiet', '--verify', '--end-of-options', `${commit}^{commit}`)?.trim()
  if (hash === undefined) throw new Error(`"${commit}" names no commit; find one with git log`)

  const version = versionAt(root, hash)
  const name = releaseOf(version)
  const folder = folderOf(name)
  if (existsSync(join(root, folder)))
    throw new Error(`release ${name} is already recorded in ${folder}; name a commit with a later version`)
  const patched = patchedRelease(version)
  if (patched !== undefined && !existsSync(join(root, folderOf(patched))))
    throw new Error(`${version} would follow ${patched}, which is not recorded in ${folderOf(patched)}`)

  const released = { hash, version, heading: `${name} (${date}, ${hash.slice(0, 8)})` }
  const isBackport = patched !== undefined && isAbove(versionAt(root, head), version)
  const texts = isBackport ? backportEdits(options, released, patched) : mainLineEdits(options, released)
  texts.set(`test/released/types-${name}.ts`, typeChecksOf(name))
  texts.set(recordPathOf(name), provenPrograms(root, hash))

  report(`releasing ${released.heading}`)
  const scratch = mkdtempSync(join(tmpdir(), 'harmonydb-release-'))
  try {
    const target = join(scratch, name)
    await record({ root, hash, scratch, target, runsPrograms: needsPrograms(version), report })
    if (cleanHead(root) !== head) throw new Error('HEAD has moved during the recording; run the command again')
    writeAllOrNothing(root, texts, target, folder)
  } finally {
    rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })
  }
  for (const path of [folder, ...texts.keys()]) report(`wrote ${path}`)
  const present = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).version
  report(`Release ${name} is recorded, and the package is ${present}. Review the changes, and commit them.`)
}

interface Released {
  readonly hash: string
  readonly version: string
  readonly heading: string
}

const folderOf = (name: string): string => `test/released/${name}`
const versionAt = (root: string, at: string): string => JSON.parse(git(root, 'show', `${at}:package.json`)).version
const changelogAt = (root: string, at: string): string => git(root, 'show', `${at}:CHANGELOG.md`)

/** Returns the record of the commit's programs. */
function provenPrograms(root: string, hash: string): string {
  const paths = git(root, 'ls-tree', '-rz', '--name-only', hash, 'CHANGELOG.md', 'test/released').split('\0')
  const read = (path: string) => (paths.includes(path) ? git(root, 'show', `${hash}:${path}`) : undefined)
  const problems = unprovenChanges(read).map(({ path, line, message }) => `${path}:${line}  ${message}`)
  if (problems.length > 0) throw new Error(`this commit may break programs of a release:\n${problems.join('\n')}`)
  return recordOf(
    paths.filter(path => path.startsWith(`${programsFolder}/`)),
    read,
  )
}

/** HEAD has the released version, and goes on to the next one. */
function mainLineEdits({ root, commit, next: given }: ReleaseOptions, released: Released): Map<string, string> {
  const { hash, version } = released
  if (askGit(root, 'merge-base', '--is-ancestor', hash, 'HEAD') === undefined)
    throw new Error(`${commit} is not an ancestor of HEAD; check out a branch that has it`)
  const present = versionAt(root, 'HEAD')
  if (present !== version)
    throw new Error(`${commit} has version ${version}, but HEAD has ${present}; name a commit of that version`)
  const next = nextVersion(version, given)
  const changelog = datedChangelog(changelogAt(root, 'HEAD'), changelogAt(root, hash), { ...released, next })
  return versionEdits(root, version, next).set('CHANGELOG.md', changelog)
}

/** A patch of an earlier release comes from its own branch, so HEAD keeps its version. */
function backportEdits({ root, next }: ReleaseOptions, released: Released, patched: string): Map<string, string> {
  if (next !== undefined)
    throw new Error(`HEAD keeps its version after the patch ${released.version}; leave --next out`)
  const changelog = withPatchSection(changelogAt(root, 'HEAD'), changelogAt(root, released.hash), released, patched)
  return new Map([['CHANGELOG.md', changelog]])
}

function cleanHead(root: string): string {
  const changes = git(root, 'status', '--porcelain', '--untracked-files=normal').trimEnd()
  if (changes !== '') throw new Error(`the work tree has changes; commit or stash them first:\n${changes}`)
  return git(root, 'rev-parse', 'HEAD').trim()
}

/** Synchronous, so that no signal handler runs between two files. */
function writeAllOrNothing(root: string, texts: ReadonlyMap<string, string>, recorded: string, folder: string): void {
  const undo = [() => rmSync(join(root, folder), { recursive: true, force: true })]
  try {
    cpSync(recorded, join(root, folder), { recursive: true })
    for (const [name, text] of texts) {
      const path = join(root, name)
      const before = existsSync(path) ? readFileSync(path) : undefined
      undo.push(() => (before === undefined ? rmSync(path, { force: true }) : writeFileSync(path, before)))
      writeFileSync(path, text)
    }
  } catch (error) {
    // The folder goes first, which frees space on a full disk. The file that has failed comes last.
    for (const step of undo) step()
    throw error
  }
}
