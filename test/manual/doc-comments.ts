/** Reads the doc comments of the public API from declaration files, as an editor does. */
import ts from 'typescript'
import { type Example, examplesIn } from './markdown.ts'

export interface Commented {
  readonly name: string
  readonly isCall: boolean
  readonly comment: string
}

/** The exports of these files and their members. Each overload counts by itself. */
export function publicComments(program: ts.Program, files: readonly string[]): Commented[] {
  const checker = program.getTypeChecker()
  const found = new Map<ts.Node, Commented>()
  const add = (name: string, node: ts.Declaration): void => {
    const isForeign = node.getSourceFile().fileName.includes('/node_modules/')
    if (isForeign || ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier) return
    const isCall =
      ts.isConstructorDeclaration(node) ||
      (!ts.isTypeAliasDeclaration(node) &&
        checker.getTypeAtLocation(node).getNonNullableType().getCallSignatures().length > 0)
    const comment = ts.getTextOfJSDocComment(ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc)?.comment) ?? ''
    found.set(node, { name, isCall, comment })
  }
  for (const file of files) {
    for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)!)!)) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
      for (const node of symbol.declarations ?? []) add(exported.name, node)
      for (const node of symbol.members?.get(ts.InternalSymbolName.Constructor)?.declarations ?? [])
        add(`new ${exported.name}`, node)
      // Names with an underscore are well-known symbols, and the hooks that abstract-level calls.
      const members = checker.getDeclaredTypeOfSymbol(symbol).getProperties()
      for (const { name, declarations = [] } of members.filter(member => !member.name.startsWith('_')))
        for (const node of declarations) add(`${exported.name}.${name}`, node)
    }
  }
  return [...found.values()]
}

const sentence = /^[A-Z][^.]* [\s\S]*\./
/** A source file, or the label of a rule such as those of the ports. */
const internalName = /[\w/-]+\.(?:ts|mjs)\b|\b(?!BASE64)[A-Z]{3,}\d{1,2}\b/

export function problemsOf({ name, isCall, comment }: Commented): string[] {
  if (isCall && !sentence.test(comment)) return [`${name}: begin its comment with a sentence that says what it does`]
  const internal = internalName.exec(comment)?.[0]
  return internal === undefined ? [] : [`${name}: users do not know ${internal}`]
}

/**
 * The blocks after `@example`. As in the manual, `ts` runs in Node, and `tsx` is only compiled.
 * @throws For any other example, which no test would see.
 */
export function commentExamples(declarations: string): Example[] {
  return [...declarations.matchAll(/@example([\s\S]*?)\*\/\s*(.{0,40})/g)].flatMap(([, body = '', place = '']) => {
    const examples = examplesIn(place, body.replace(/^ *\* ?/gm, ''))
    if (examples.length > 0 && examples.every(({ kind }) => /^tsx?$/.test(kind))) return examples
    throw new Error(`${place}: put its example into a block of ts or tsx`)
  })
}
