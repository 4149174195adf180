/**
 * A build works beside the last release only. So each release needs a level of its own, and the
 * tests need nothing from earlier releases but their stores, and enough code to be refused.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { git } from './git.ts'
import { isAbove } from './versions.ts'

const levelsPath = 'src/base/levels.ts'

/** `package` and `browser` stay, because the tests of a refusal run them. */
const ofLastRelease = ['types', 'manual', 'simulation', 'locks', 'cloudflare']

export const folderOf = (name: string): string => `test/released/${name}`

/** A patch has no such file, because it keeps the level of the release that it follows. */
export const levelPathOf = (name: string): string => `${folderOf(name)}/level.json`

const recorded = (root: string): string[] => readdirSync(join(root, 'test/released')).filter(name => /^\d/.test(name))

const newestOf = (names: readonly string[]): string => names.reduce((a, b) => (isAbove(a, b) ? a : b))

/**
 * Returns the commit's `buildLevel`. Peers could not tell it from the last release by an equal one.
 */
export function risenLevel(root: string, hash: string): number {
  const last = newestOf(recorded(root).filter(name => existsSync(join(root, levelPathOf(name)))))
  const lastLevel = Number(readFileSync(join(root, levelPathOf(last)), 'utf8'))
  const source = git(root, 'show', `${hash}:${levelsPath}`)
  const constant = (name: string) => new RegExp(`^export const ${name}(?:: \\w+)? = '?([\\d.]+)`, 'm').exec(source)?.[1]
  const level = Number(constant('buildLevel'))
  if (level > lastLevel && Number(constant('oldestLevel')) === lastLevel && constant('oldestRelease') === last)
    return level
  throw new Error(
    `release ${last} has level ${lastLevel}; in ${levelsPath}, set buildLevel to ${lastLevel + 1}, oldestLevel to ${lastLevel}, and oldestRelease to '${last}'`,
  )
}

/**
 * The files that no test needs once `name` is recorded. They may include its own, for a late patch.
 */
export function pathsOutOfWindow(root: string, name: string): string[] {
  const names = [...recorded(root), name]
  const last = newestOf(names)
  return names.filter(one => one !== last).flatMap(one => ofLastRelease.map(file => `${folderOf(one)}/${file}.br`))
}
