/**
 * Rules for the Markdown pages: the files, headings and source files that they refer to must exist.
 * No other check would notice that a renamed file breaks a link. Their samples teach only the
 * options of today.
 */
import { posix } from 'node:path'
import ts from 'typescript'
import type { Tree, Violation } from './tree.ts'

/** Pages whose code spans name source files, by the end of their paths. */
const namesSources = /^(docs\/internals\/|src\/(\w+\/)?README\.md$|CONTRIBUTING\.md$)/

const columnsMax = 100

const linkTarget = /\]\(([^)\s]+)\)/g
const sourceName = /`([\w./-]+\.(?:ts|mjs))`/g
const isExternal = /^[a-z]+:/

/** Links must lead to an existing file or folder, and to an existing heading. */
export function brokenLinks(tree: Tree): Violation[] {
  const folders = new Set([...tree.keys()].flatMap(foldersOf))
  return inPages(tree, linkTarget, (path, link) => {
    if (isExternal.test(link)) return undefined
    const [file = '', heading] = link.split('#')
    const target = file === '' ? path : posix.normalize(posix.join(posix.dirname(path), file)).replace(/\/$/, '')
    const page = tree.get(target)
    if (page === undefined) return folders.has(target) ? undefined : `the link ${link} leads nowhere`
    if (heading === undefined || headingsOf(page.text).has(heading)) return undefined
    return `${target} has no heading #${heading}`
  })
}

/** A page, with or without a heading. It may be the end of a longer path or of a web address. */
const pageName = /(?<![\w-])(docs\/[\w./-]+\.md|(?<!\/)(?:README|CHANGELOG|CONTRIBUTING|SECURITY)\.md)(?:#([\w-]+))?/g

/** Comments, error messages and help texts name pages by their paths from the root. */
export function missingPages(tree: Tree): Violation[] {
  const found: Violation[] = []
  for (const { path, text } of tree.values()) {
    // The samples of these rules name pages that do not exist.
    if (path.endsWith('.md') || path.startsWith('test/tidy/')) continue
    for (const { index, 1: target = '', 2: heading } of text.matchAll(pageName)) {
      const page = tree.get(target)
      if (page !== undefined && (heading === undefined || headingsOf(page.text).has(heading))) continue
      const message = page === undefined ? `there is no page ${target}` : `${target} has no heading #${heading}`
      found.push({ path, line: text.slice(0, index).split('\n').length, message })
    }
  }
  return found
}

/** Source files named in the manual must exist. */
export function missingSources(tree: Tree): Violation[] {
  const paths = [...tree.keys()].map(path => `/${path}`)
  return inPages(tree, sourceName, (path, name) => {
    if (!namesSources.test(path) || paths.some(one => one.endsWith(`/${name}`))) return undefined
    return `there is no file ${name}: was it renamed?`
  })
}

/** Pages for readers, as opposed to Markdown that is data. */
const isPage = (path: string): boolean => /^[A-Z]+\.md$|^(docs|examples)\/.*\.md$/.test(path)

/** Tables and code cannot be wrapped. */
export function wideLines(tree: Tree): Violation[] {
  return inPages(tree, /^(?!\s*\|)(.+)$/g, (path, line) =>
    isPage(path) && [...line].length > columnsMax ? `wrap it at ${columnsMax} columns` : undefined,
  )
}

/** Every page can be reached from the README. */
export function lostPages(tree: Tree): Violation[] {
  const found = new Set(['README.md'])
  for (const path of found) {
    for (const [, link = ''] of (tree.get(path)?.text ?? '').matchAll(linkTarget)) {
      const target = posix.join(posix.dirname(path), link.split('#', 1)[0] ?? '')
      if (isPage(target)) found.add(target)
    }
  }
  return [...tree.keys()]
    .filter(path => isPage(path) && !found.has(path))
    .map(path => ({ path, line: 1, message: 'no links lead here from README.md' }))
}

/** What teaches: the manual, the demo, the examples, and the samples in doc comments. */
const isLesson = /^(README\.md$|(docs|demo|examples|deploy)\/)/
const isAboutOlderApps = /^docs\/(internals\/|operate\/upgrading\.md$)/
const hasDocComments = /^(src|platform|integrations)\//

/** Samples are copied, so none has an option that only older apps need, or that has no effect. */
export function legacySamples(tree: Tree): Violation[] {
  const found: Violation[] = []
  for (const { path, text, code } of tree.values()) {
    if (isAboutOlderApps.test(path) || !(isLesson.test(path) || hasDocComments.test(path))) continue
    const samples = [...text.matchAll(/```[jt]sx?\b.*\n([\s\S]*?)```/dg)].map(match => ({
      sample: match[1]!.replace(/^ *\* ?/gm, ''),
      before: text.slice(0, match.indices![1]![0]).split('\n').length - 1,
    }))
    if (code !== undefined && isLesson.test(path)) samples.push({ sample: text, before: 0 })
    for (const { sample, before } of samples) {
      if (!/defineRules|collection\b|createHost|rules:/.test(sample)) continue
      const file = ts.createSourceFile('sample.tsx', sample, ts.ScriptTarget.Latest, true)
      const visit = (node: ts.Node): void => {
        const message = ts.isObjectLiteralExpression(node) ? legacyIn(node) : undefined
        const line = before + file.getLineAndCharacterOfPosition(node.getStart()).line + 1
        if (message !== undefined) found.push({ path, line, message })
        node.forEachChild(visit)
      }
      visit(file)
    }
  }
  return found
}

function legacyIn({ parent, properties }: ts.ObjectLiteralExpression): string | undefined {
  const has = (...names: string[]): boolean => properties.some(({ name }) => names.includes(name?.getText() ?? ''))
  const says = (text: string): boolean => properties.some(property => property.getText() === text)
  const user = ts.isCallExpression(parent)
    ? parent.expression
    : ts.isPropertyAssignment(parent)
      ? parent.name
      : undefined
  switch (user?.getText()) {
    case 'defineRules':
    case 'rules':
      if (has('strictActions') || says("outdatedCalls: 'refuse'")) return 'remove the option that has no effect'
      return says('strict: true') ? undefined : 'these rules need strict: true'
    case 'createHost':
      return has('rules') ? undefined : 'this host needs rules'
    case 'collection':
      return has('version', 'migrate') ? 'declare migrations in place of version and migrate' : undefined
    default:
      return undefined
  }
}

/** Calls `problemOf` for each match of `pattern` outside code blocks. */
function inPages(
  tree: Tree,
  pattern: RegExp,
  problemOf: (path: string, match: string) => string | undefined,
): Violation[] {
  const found: Violation[] = []
  for (const { path, text } of tree.values()) {
    if (!path.endsWith('.md')) continue
    let isCode = false
    for (const [at, line] of text.split('\n').entries()) {
      if (line.trimStart().startsWith('```')) isCode = !isCode
      if (isCode) continue
      for (const [, match = ''] of line.matchAll(pattern)) {
        const message = problemOf(path, match)
        if (message !== undefined) found.push({ path, line: at + 1, message })
      }
    }
  }
  return found
}

function foldersOf(path: string): string[] {
  const parts = path.split('/')
  return parts.slice(1).map((_, at) => parts.slice(0, at + 1).join('/'))
}

/** The anchors that GitHub makes from headings. */
function headingsOf(text: string): Set<string> {
  const headings = [...text.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) => heading)
  return new Set(
    headings.map(heading =>
      heading
        .trim()
        .toLowerCase()
        .replace(/[^\p{L}\p{N}_\- ]/gu, '')
        .replaceAll(' ', '-'),
    ),
  )
}
