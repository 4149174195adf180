/** Takes the imports and exports off a bundled module, so that its code can run in a function. */
import { type ESTree, parseSync, Visitor } from 'rolldown/utils'

export interface Unlinked {
  readonly body: string
  /** The local names, by the names that are imported and exported. */
  readonly imports: ReadonlyMap<string, string>
  readonly exports: ReadonlyMap<string, string>
}

/** @throws If an export is assigned later. Its users get a copy, so they would miss the change. */
export function unlinked(code: string): Unlinked {
  const { program, module } = parseSync('chunk.js', code)
  const imported = module.staticImports.flatMap(({ entries }) => entries)
  const exported = module.staticExports.flatMap(({ entries }) => entries)
  const imports = new Map(imported.map(({ importName, localName }) => [importName.name!, localName.value]))
  const exports = new Map(exported.map(({ exportName, localName }) => [exportName.name!, localName.name!]))

  const assigned = assignedIn(program)
  const changing = [...exports.values()].filter(name => assigned.has(name))
  if (changing.length > 0) throw new Error(`${changing} must not be assigned after the export: export a function`)

  const statements = program.body.filter(({ type }) => /^(Import|Export)/.test(type))
  const body = statements.reduceRight((text, { start, end }) => text.slice(0, start) + text.slice(end), code)
  return { body, imports, exports }
}

function namesIn(target: ESTree.Node | null): string[] {
  if (target?.type === 'Identifier') return [target.name]
  if (target?.type === 'ArrayPattern') return target.elements.flatMap(namesIn)
  if (target?.type === 'ObjectPattern') return target.properties.flatMap(namesIn)
  if (target?.type === 'Property') return namesIn(target.value)
  if (target?.type === 'RestElement') return namesIn(target.argument)
  return target?.type === 'AssignmentPattern' ? namesIn(target.left) : []
}

/** The module's variables that may be assigned. An inner variable of the same name counts, too. */
function assignedIn(program: ESTree.Program): ReadonlySet<string> {
  const targets: ESTree.Node[] = []
  const noteLeft = ({ left }: { readonly left: ESTree.Node }): void => void targets.push(left)
  new Visitor({
    AssignmentExpression: noteLeft,
    ForInStatement: noteLeft,
    ForOfStatement: noteLeft,
    UpdateExpression: ({ argument }) => void targets.push(argument),
  }).visit(program)
  const variables = program.body.flatMap(statement =>
    statement.type === 'VariableDeclaration' && statement.kind !== 'const' ? statement.declarations : [],
  )
  return new Set(targets.flatMap(namesIn)).intersection(new Set(variables.flatMap(({ id }) => namesIn(id))))
}
