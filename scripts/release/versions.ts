/** The number of a release, the version after it, and the files in which the version stands. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { askGit } from './git.ts'

type Parts = [major: number, minor: number, patch: number]

function partsOf(version: string): Parts {
  const match = /^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)$/.exec(version)
  if (match === null) throw new Error(`the version of a release must have the form 1.2.0, not "${version}"`)
  return match.slice(1).map(Number) as Parts
}

/** 1.2 for the version 1.2.0, and 1.2.1 for its first patch. */
export const releaseOf = (version: string): string => partsOf(version).join('.').replace(/\.0$/, '')

/** The release that a patch version follows. Undefined for another version. */
export function patchedRelease(version: string): string | undefined {
  const [major, minor, patch] = partsOf(version)
  return patch === 0 ? undefined : releaseOf(`${major}.${minor}.${patch - 1}`)
}

export const isAbove = (version: string, other: string): boolean =>
  version.localeCompare(other, 'en', { numeric: true }) > 0

export function nextVersion(version: string, given: string | undefined): string {
  const [major, minor] = partsOf(version)
  if (given === undefined) return `${major}.${minor + 1}.0`
  if (!isAbove(partsOf(given).join('.'), version)) throw new Error(`--next must be above ${version}, not ${given}`)
  return given
}

/** The new texts by their paths. A bare number elsewhere may be history, or another package's. */
export function versionEdits(root: string, version: string, next: string): Map<string, string> {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8')
  const tarball = (of: string): string => `harmonydb-${of}.tgz`
  const history = [':!CHANGELOG.md', ':!test/released']
  const paths = askGit(root, 'grep', '-lzIF', tarball(version), '--', ...history)?.split('\0') ?? []
  const texts = new Map(paths.slice(0, -1).map(path => [path, read(path).replaceAll(tarball(version), tarball(next))]))
  for (const path of ['package.json', 'package-lock.json']) {
    const manifest: { version: string; packages?: { '': { version: string } } } = JSON.parse(
      texts.get(path) ?? read(path),
    )
    manifest.version = next
    if (manifest.packages !== undefined) manifest.packages[''].version = next
    texts.set(path, `${JSON.stringify(manifest, undefined, 2)}\n`)
  }
  return texts
}
