/**
 * The source tree as the tidy rules see it: the text of each file by path, parsed once. Rules take
 * a `Tree`, so that tests can also give them samples.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { extname, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

export const root = fileURLToPath(new URL('../..', import.meta.url))

export interface Import {
  /** As written in the source. */
  readonly specifier: string
  /** The path of the imported file. Undefined for packages and missing files. */
  readonly target: string | undefined
  /** Whether the import is erased at run time. */
  readonly typeOnly: boolean
  readonly line: number
}

export interface SourceFile {
  readonly path: string
  readonly text: string
  readonly lines: number
  /** The syntax tree of TypeScript and JavaScript files. */
  readonly code: ts.SourceFile | undefined
  readonly imports: readonly Import[]
}

export type Tree = ReadonlyMap<string, SourceFile>

/** The place where a rule is broken, and the reason. */
export interface Violation {
  readonly path: string
  readonly line: number
  readonly message: string
}

const unread = new Set([
  'node_modules',
  'dist',
  '.git',
  '.tsbuild',
  'coverage',
  'test-results',
  '.demo',
  '.harmonydb',
  '.pages',
])
const deployed = ['.conf', '.service', '.yaml']
const textExtensions = new Set([
  '.ts',
  '.tsx',
  '.mjs',
  '.js',
  '.css',
  '.html',
  '.svg',
  '.md',
  '.json',
  '.txt',
  '',
  ...deployed,
])
/** Copies of earlier releases: files that can be imported, but whose text follows no rule. */
const released = /^test\/released\/\d[^/]*\/.*\.d\.ts$/
const releasedText = '/** The declarations of an earlier release. */'
const codeExtensions = new Set(['.ts', '.tsx', '.mjs', '.js'])

/** Reads every text file of the checkout that is not generated. */
export function readTree(): Tree {
  const texts: Record<string, string> = {}
  const walk = (folder: string): void => {
    for (const entry of readdirSync(`${root}${folder}`, { withFileTypes: true })) {
      // In a linked worktree `.git` is a file, so the name is checked before the type.
      if (unread.has(entry.name)) continue
      const path = `${folder}${entry.name}`
      if (entry.isDirectory()) {
        if (!entry.name.endsWith('.harmony')) walk(`${path}/`)
      } else if (entry.name.endsWith('.png')) {
        // Pages may link to it.
        texts[path] = ''
      } else if (entry.isFile() && textExtensions.has(extname(entry.name)) && entry.name !== 'package-lock.json') {
        texts[path] = released.test(path) ? releasedText : readFileSync(`${root}${path}`, 'utf8')
      }
    }
  }
  walk('')
  return treeOf(texts)
}

export function treeOf(texts: Readonly<Record<string, string>>): Tree {
  const paths = new Set(Object.keys(texts))
  return new Map(Object.entries(texts).map(([path, text]) => [path, parse(path, text, paths)]))
}

function parse(path: string, text: string, paths: ReadonlySet<string>): SourceFile {
  const lines = text === '' ? 0 : text.split('\n').length - (text.endsWith('\n') ? 1 : 0)
  if (!codeExtensions.has(extname(path))) return { path, text, lines, code: undefined, imports: [] }
  const code = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true)
  const imports: Import[] = []
  visit(code, node => {
    const found = importOf(node)
    if (found !== undefined) {
      const target = resolve(path, found.specifier, paths)
      imports.push({ ...found, target, line: lineOf(code, node) })
    }
  })
  return { path, text, lines, code, imports }
}

function importOf(node: ts.Node): { specifier: string; typeOnly: boolean } | undefined {
  if (ts.isImportDeclaration(node) && ts.isStringLiteral(node.moduleSpecifier)) {
    const { importClause: clause } = node
    const named = clause?.namedBindings
    const onlyTypes =
      clause?.name === undefined &&
      named !== undefined &&
      ts.isNamedImports(named) &&
      named.elements.length > 0 &&
      named.elements.every(element => element.isTypeOnly)
    return { specifier: node.moduleSpecifier.text, typeOnly: clause?.isTypeOnly === true || onlyTypes }
  }
  if (ts.isExportDeclaration(node) && node.moduleSpecifier !== undefined && ts.isStringLiteral(node.moduleSpecifier)) {
    const named = node.exportClause
    const onlyTypes =
      named !== undefined && ts.isNamedExports(named) && named.elements.every(element => element.isTypeOnly)
    return { specifier: node.moduleSpecifier.text, typeOnly: node.isTypeOnly || onlyTypes }
  }
  if (ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword) {
    const [first] = node.arguments
    if (first !== undefined && ts.isStringLiteralLike(first)) return { specifier: first.text, typeOnly: false }
  }
  if (ts.isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument) && ts.isStringLiteral(node.argument.literal)) {
    return { specifier: node.argument.literal.text, typeOnly: true }
  }
  return undefined
}

export const isRelative = (specifier: string): boolean => specifier.startsWith('./') || specifier.startsWith('../')

function resolve(from: string, specifier: string, paths: ReadonlySet<string>): string | undefined {
  if (!isRelative(specifier)) return undefined
  const path = posix.join(posix.dirname(from), specifier.split('?', 1)[0] ?? '')
  return paths.has(path) ? path : undefined
}

export function visit(node: ts.Node, see: (node: ts.Node) => void): void {
  see(node)
  node.forEachChild(child => visit(child, see))
}

export const lineOf = (code: ts.SourceFile, node: ts.Node): number =>
  code.getLineAndCharacterOfPosition(node.getStart(code)).line + 1

/** One violation a line, in the form that editors turn into links. */
export const shown = (violations: readonly Violation[]): string =>
  violations.map(({ path, line, message }) => `${path}:${line}  ${message}`).join('\n')
