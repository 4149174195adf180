/**
 * The steps of a release. All refusals come before the slow recording, and the checkout changes
 * only after it.
 */
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { entriesWithoutStep } from './breaks.ts'
import { datedChangelog, withPatchSection } from './changelog.ts'
import { askGit, git } from './git.ts'
import type { Recording } from './record.ts'
import { isAbove, nextVersion, patchedRelease, releaseOf, versionEdits } from './versions.ts'
import { folderOf, levelPathOf, pathsOutOfWindow, risenLevel } from './window.ts'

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
  assertUpgradeSteps(root, hash)
  if (patched === undefined) texts.set(levelPathOf(name), `${risenLevel(root, hash)}\n`)
  const removals = pathsOutOfWindow(root, name)

  report(`releasing ${released.heading}`)
  const scratch = mkdtempSync(join(tmpdir(), 'harmonydb-release-'))
  try {
    const target = join(scratch, name)
    await record({ root, hash, scratch, target, report })
    if (cleanHead(root) !== head) throw new Error('HEAD has moved during the recording; run the command again')
    writeAllOrNothing(root, texts, removals, target, folder)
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

const versionAt = (root: string, at: string): string => JSON.parse(git(root, 'show', `${at}:package.json`)).version
const changelogAt = (root: string, at: string): string => git(root, 'show', `${at}:CHANGELOG.md`)

function assertUpgradeSteps(root: string, hash: string): void {
  const problems = entriesWithoutStep(changelogAt(root, hash)).map(one => `${one.path}:${one.line}  ${one.message}`)
  if (problems.length > 0) throw new Error(problems.join('\n'))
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
function writeAllOrNothing(
  root: string,
  texts: ReadonlyMap<string, string>,
  removals: readonly string[],
  recorded: string,
  folder: string,
): void {
  const undo = [() => rmSync(join(root, folder), { recursive: true, force: true })]
  try {
    cpSync(recorded, join(root, folder), { recursive: true })
    for (const [name, text] of [...removals.map(name => [name, undefined] as const), ...texts]) {
      const path = join(root, name)
      const before = existsSync(path) ? readFileSync(path) : undefined
      if (!name.startsWith(`${folder}/`))
        undo.push(() => (before === undefined ? rmSync(path, { force: true }) : writeFileSync(path, before)))
      if (text === undefined) rmSync(path, { force: true })
      else writeFileSync(path, text)
    }
  } catch (error) {
    // The folder goes first, which frees space on a full disk. The file that has failed comes last.
    for (const step of undo) step()
    throw error
  }
}
