/**
 * The stop for breaks. Each entry under "Before you upgrade" names a program that runs on the last
 * release and on this build, and the programs that a release has recorded never change.
 * `npm run check` applies this to the work tree, and `npm run release` to the released commit.
 */
import { createHash } from 'node:crypto'
import ts from 'typescript'
import { isAbove, releaseOf } from './versions.ts'

/** Undefined for a missing file. */
export type Read = (path: string) => string | undefined

export interface Problem {
  readonly path: string
  readonly line: number
  readonly message: string
}

export const programsFolder = 'test/released/programs'

export const recordPathOf = (release: string): string => `test/released/${release}/programs.json`

/** The entries of the releases up to 0.7 have no programs. */
export const needsPrograms = (version: string): boolean => isAbove(releaseOf(version), '0.7')

/** The files that a program imports may move, and a checkout may have other line ends. */
const digestOf = (text: string): string =>
  createHash('sha256')
    .update(text.replace(/\r|(?<= from ')\.[^']*/g, ''))
    .digest('hex')

export function recordOf(paths: readonly string[], read: Read): string {
  const digests = paths.filter(path => path.endsWith('.test.ts')).map(path => [path, digestOf(read(path)!)])
  return `${JSON.stringify(Object.fromEntries(digests), undefined, 2)}\n`
}

export function unprovenChanges(read: Read): Problem[] {
  const changelog = read('CHANGELOG.md') ?? ''
  const releases = [...changelog.matchAll(/^## ([\d.]+) \((?!unreleased)/gm)].map(match => match[1]!)
  const unproven = openEntries(changelog).flatMap(({ line, text }) =>
    lacksOf(text, releases[0]!, read).map(message => ({ path: 'CHANGELOG.md', line, message })),
  )
  return [...unproven, ...releases.flatMap(release => changedPrograms(release, read))]
}

/** Each item and each paragraph under that heading of the open section is an entry. */
function openEntries(changelog: string): { line: number; text: string }[] {
  const entries: { line: number; text: string }[] = []
  let [section, heading, previous] = ['', '', '']
  for (const [at, text] of changelog.split(/\r?\n/).entries()) {
    if (/^## /.test(text)) section = text
    if (/^###? /.test(text)) heading = text
    const version = /^## (\S+) \(unreleased\)/.exec(section)?.[1]
    const isProse = /^\s*[^#\s]/.test(text)
    if (isProse && /before you upgrade/i.test(heading) && version !== undefined && needsPrograms(version)) {
      const begins = /^([-*+]|\d+\.) /.test(text) || (previous === '' && /^\S/.test(text))
      if (begins || entries.length === 0) entries.push({ line: at + 1, text })
      else entries.at(-1)!.text += `\n${text}`
    }
    previous = isProse ? text : ''
  }
  return entries
}

function lacksOf(entry: string, last: string, read: Read): string[] {
  const paths = entry.match(new RegExp(String.raw`${programsFolder}/[\w./-]+\.test\.ts`, 'g'))
  if (paths === null)
    return [`this entry names no program in ${programsFolder}/; add one that exercises the change, or take it back`]
  return paths.flatMap(path => {
    const text = read(path)
    if (text === undefined) return [`there is no program ${path}`]
    return runsOn(last, text) ? [] : [`${path} must call testProgram or testCorrection for '${last}', the last release`]
  })
}

function runsOn(release: string, program: string): boolean {
  const hasRun = (node: ts.Node): boolean =>
    (ts.isCallExpression(node) &&
      ['testProgram', 'testCorrection'].includes(node.expression.getText()) &&
      node.arguments[0]?.getText() === `'${release}'`) ||
    node.forEachChild(hasRun) === true
  return hasRun(ts.createSourceFile('program.ts', program, ts.ScriptTarget.Latest, true))
}

function changedPrograms(release: string, read: Read): Problem[] {
  const digests: Record<string, string> = JSON.parse(read(recordPathOf(release)) ?? '{}')
  const message = `release ${release} has recorded this program; restore it, and put new programs into a new file`
  return Object.keys(digests)
    .filter(path => digestOf(read(path) ?? '') !== digests[path])
    .map(path => ({ path, line: 1, message }))
}
