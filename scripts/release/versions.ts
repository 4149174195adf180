/** The number of a release, the version after it, and the files in which the version stands. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { askGit } from './git.ts'

function partsOf(version: string): [major: number, minor: number] {
  const match = /^(0|[1-9]\d*)\.(0|[1-9]\d*)\.0$/.exec(version)
  if (match === null) throw new Error(`the version of a release must have the form 1.2.0, not "${version}"`)
  return [Number(match[1]), Number(match[2])]
}

export const releaseOf = (version: string): string => partsOf(version).join('.')

export function nextVersion(version: string, given: string | undefined): string {
  const [major, minor] = partsOf(version)
  if (given === undefined) return `${major}.${minor + 1}.0`
  const [nextMajor, nextMinor] = partsOf(given)
  if ((nextMajor - major || nextMinor - minor) <= 0) throw new Error(`--next must be above ${version}, not ${given}`)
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
