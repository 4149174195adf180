/** Takes a bundled module apart, so that its code can run in a function. */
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

/** A statement of a module's top level, with the names that it declares and that it uses. */
export interface Statement {
  readonly text: string
  readonly declares: readonly string[]
  /** It may also have those of inner variables. */
  readonly uses: ReadonlySet<string>
}

/**
 * A bundler splits by module, so a module's code also has the functions that only its importers
 * call. This sets them apart as `spare`, unless they touch a variable that is assigned later.
 */
export function partedByUse(body: string): Readonly<Record<'own' | 'spare', readonly Statement[]>> {
  const { program } = parseSync('chunk.js', body)
  const assigned = assignedIn(program)
  const all = program.body.map((node, at) => ({
    // With the comments before it.
    text: body.slice(program.body[at - 1]?.end ?? 0, node.end),
    declares: declaredBy(node),
    uses: usedBy(node),
    isInert: isInert(node),
  }))
  const byName = new Map(all.flatMap(one => one.declares.map(name => [name, one])))
  const own = new Set(all.filter(({ isInert, uses }) => !isInert || !uses.isDisjointFrom(assigned)))
  for (const { uses } of own) for (const name of uses) if (byName.has(name)) own.add(byName.get(name)!)
  return { own: all.filter(one => own.has(one)), spare: all.filter(one => !own.has(one)) }
}

/** Whether it only declares functions or literals, so that it does not matter when it runs. */
const isInert = (node: ESTree.Node): boolean =>
  node.type === 'FunctionDeclaration' ||
  (node.type === 'VariableDeclaration' &&
    node.declarations.every(({ init }) => /Function|^Literal/.test(`${init?.type}`)))

function declaredBy(node: ESTree.Node): string[] {
  if (node.type === 'VariableDeclaration') return node.declarations.flatMap(({ id }) => namesIn(id))
  return node.type === 'FunctionDeclaration' || node.type === 'ClassDeclaration' ? namesIn(node.id) : []
}

function usedBy(node: ESTree.Program['body'][number]): ReadonlySet<string> {
  const [names, members] = [new Set<string>(), new Set<object>()]
  new Visitor({
    MemberExpression: ({ computed, property }) => void (computed || members.add(property)),
    Identifier: identifier => void (members.has(identifier) || names.add(identifier.name)),
  }).visit({ type: 'Program', body: [node], sourceType: 'module', hashbang: null, start: node.start, end: node.end })
  return names.difference(new Set(node.type === 'FunctionDeclaration' ? node.params.flatMap(namesIn) : []))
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
