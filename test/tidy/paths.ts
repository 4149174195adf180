/**
 * Paths that checks, tests and scripts name in their code. After a file has moved, a check that
 * still names the old path matches nothing, and so passes without checking anything.
 */
import ts from 'typescript'
import { lineOf, type Tree, type Violation, visit } from './tree.ts'

const roots = '(?:src|platform|tools|integrations)'
const literalPath = new RegExp(`^(?:\\.{1,2}/)*(${roots}/[\\w./-]*)$`)
const pathPattern = new RegExp(`^(?:\\^|\\\\/)?(${roots}\\\\/.*)$`)

/** These files write the sources of an app, or samples for the rules, and so invent their paths. */
const inventsPaths = [
  'test/apps/recipes.spec.ts',
  'test/node/rules/rules-file.test.ts',
  'test/package/apps.ts',
  'test/tidy/tidy.test.ts',
]

/**
 * A string that looks like a path of this repository must name a file or a folder. A regular
 * expression must match a file with each of its alternatives.
 */
export function missingPaths(tree: Tree): Violation[] {
  const paths = [...tree.keys()]
  const found: Violation[] = []
  for (const { path, code } of tree.values()) {
    if (code === undefined || !/^(test|scripts|site|demo)\/|^[^/]+$/.test(path) || inventsPaths.includes(path)) continue
    visit(code, node => {
      for (const name of missingIn(node, paths))
        found.push({ path, line: lineOf(code, node), message: `no file matches ${name}: has it moved?` })
    })
  }
  return found
}

function missingIn(node: ts.Node, paths: readonly string[]): string[] {
  if (ts.isRegularExpressionLiteral(node)) {
    return alternativesOf(node.text.slice(1, node.text.lastIndexOf('/'))).filter(alternative => {
      const source = pathPattern.exec(alternative)?.[1]
      const pattern = source === undefined ? undefined : new RegExp(`^${source}`)
      return pattern !== undefined && !paths.some(path => pattern.test(path))
    })
  }
  // `brokenImports` checks the paths of imports.
  if (!(ts.isStringLiteralLike(node) || ts.isTemplateHead(node)) || ts.isImportDeclaration(node.parent)) return []
  const name = literalPath.exec(node.text)?.[1]
  if (name === undefined) return []
  const start = ts.isTemplateHead(node) || name.endsWith('/') ? name : `${name}/`
  // A file may also be named from another folder, such as `src/schema.ts` of an example.
  return paths.some(path => `/${path}`.endsWith(`/${name}`) || path.startsWith(start)) ? [] : [name]
}

/** Multiplies out the plain groups of a pattern: `a(b|c)|d` has `ab`, `ac` and `d`. */
function alternativesOf(source: string): string[] {
  const all: string[] = []
  let starts = ['']
  for (let at = 0; at < source.length;) {
    const end = endOfTerm(source, at)
    const term = source.slice(at, end)
    at = end
    if (term === '|') {
      all.push(...starts)
      starts = ['']
      continue
    }
    const isPlainGroup = /^\((?!\?)/.test(term) && !/[?*+{]/.test(source[end] ?? '')
    const choices = isPlainGroup ? alternativesOf(term.slice(1, -1)) : [term]
    starts = starts.flatMap(start => choices.map(choice => start + choice))
  }
  return [...all, ...starts]
}

/** The end of the character, escape, class or group that begins at `start`. */
function endOfTerm(source: string, start: number): number {
  const first = source[start]
  if (first === '\\') return start + 2
  if (first !== '(' && first !== '[') return start + 1
  let at = start + 1
  if (first === '[') while (source[at] !== ']') at += source[at] === '\\' ? 2 : 1
  else while (source[at] !== ')') at = endOfTerm(source, at)
  return at + 1
}
