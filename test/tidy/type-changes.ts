/**
 * Compares the exports of a release with those of this build, type by type.
 *
 * An app may read, pass and implement each type that it can reach, so each must stay the same.
 * Only these may be added: exports, optional members and parameters, members of classes, error
 * codes and events. Assignability would be too weak a test: it accepts a lost option, compares the
 * parameters of methods in either direction, and gives up on most generic types.
 *
 * A declared break excuses the changes of one export, named type or member, but not those of its
 * members: to remove the option `a` of `open`, name `a`. A string names its member of a union, also
 * as the `type` of an event. The comparison goes on behind an excused change, so that hides no
 * other.
 */
import ts from 'typescript'

const { TypeFlags, ObjectFlags, SymbolFlags } = ts

/** A path from an export, and what has changed there. Undefined if nothing has. */
type Change = string | undefined

type IsNamed = (name: string) => boolean

/**
 * @param entries Pairs of paths: the declarations of the release, and the same entry of this build.
 * @param growing The names of the exported unions that may get more members.
 * @param isNamed Whether a break is declared for this name.
 */
export function typeChanges(
  program: ts.Program,
  entries: readonly [string, string][],
  growing: readonly string[],
  isNamed: IsNamed,
) {
  const checker = program.getTypeChecker()
  function exportsOf(path: string): Map<string, ts.Symbol> {
    const all = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path)!)!)
    return new Map(all.map(one => [one.name, one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one]))
  }
  const modules = entries.map(([then, now]) => ({ before: exportsOf(then), now: exportsOf(now) }))
  const unions = modules.flatMap(({ now }) => growing.flatMap(name => now.get(name) ?? []))
  const comparison = new Comparison(checker, unions, isNamed)
  const changes = modules.flatMap(({ before, now }) =>
    [...before].flatMap(
      ([name, symbol]) => at(name, comparison.unexcused(name, comparison.exports(symbol, now.get(name)))) ?? [],
    ),
  )
  return [...new Set(changes)]
}

const at = (place: string, change: Change): Change => change && place + change

function firstOf<T>(items: Iterable<T>, compare: (item: T, index: number) => Change): Change {
  for (const [index, item] of [...items].entries()) {
    const change = compare(item, index)
    if (change !== undefined) return change
  }
  return undefined
}

const membersOf = (type: ts.Type): readonly ts.Type[] => (type.isUnion() ? type.types : [type])
const objectFlagsOf = (type: ts.Type): number =>
  type.flags & TypeFlags.Object ? (type as ts.ObjectType).objectFlags : 0
const isKeyOf = (node: ts.TypeNode | undefined): node is ts.TypeOperatorNode =>
  node !== undefined && ts.isTypeOperatorNode(node) && node.operator === ts.SyntaxKind.KeyOfKeyword
const isOptional = (member: ts.Symbol): boolean => (member.flags & SymbolFlags.Optional) !== 0
const has = ({ valueDeclaration }: ts.Symbol, modifier: ts.ModifierFlags): boolean =>
  valueDeclaration !== undefined && (ts.getCombinedModifierFlags(valueDeclaration) & modifier) !== 0

/** The bundler of declarations numbers equal names, and the compiler numbers symbols. */
const nameOf = (symbol: ts.Symbol): string => `${symbol.escapedName}`.replace(/(\$\d+)?(@\d+)?$/, '')

class Comparison {
  private readonly checker: ts.TypeChecker
  private readonly growing: (readonly ts.Type[])[]
  private readonly results = new Map<ts.Type, Map<ts.Type, Change>>()
  private readonly isNamed: IsNamed

  constructor(checker: ts.TypeChecker, growing: readonly ts.Symbol[], isNamed: IsNamed) {
    this.checker = checker
    this.isNamed = isNamed
    const unions = growing.map(symbol => checker.getDeclaredTypeOfSymbol(symbol))
    const tags = unions.flatMap(union => union.getProperty('type') ?? []).map(tag => checker.getTypeOfSymbol(tag))
    this.growing = [...unions, ...tags].map(membersOf)
  }

  /** A change whose path has a dot lies in a member, which needs a name of its own. */
  unexcused(name: string, change: Change): Change {
    return change !== undefined && this.isNamed(name) && !/^\S*\./.test(change) ? undefined : change
  }

  exports(then: ts.Symbol, now: ts.Symbol | undefined): Change {
    const [isType, isValue] = [then.flags & SymbolFlags.Type, then.flags & SymbolFlags.Value]
    if (now === undefined || (isValue && !(now.flags & SymbolFlags.Value))) return ' is no longer exported'
    return (isType ? this.declarations(then, now) : undefined) ?? (isValue ? this.values(then, now) : undefined)
  }

  private values(then: ts.Symbol, now: ts.Symbol): Change {
    return this.types(this.checker.getTypeOfSymbol(then), this.checker.getTypeOfSymbol(now))
  }

  private declarations(then: ts.Symbol, now: ts.Symbol): Change {
    const declared = (symbol: ts.Symbol) => this.checker.getDeclaredTypeOfSymbol(symbol)
    return (
      this.typeParameters(then.declarations?.[0], now.declarations?.[0]) ?? this.types(declared(then), declared(now))
    )
  }

  private typeParameters(...declarations: [then: ts.Node | undefined, now: ts.Node | undefined]): Change {
    const [then = [], now = []] = declarations.map(one => (one as ts.SignatureDeclaration | undefined)?.typeParameters)
    const headOf = (one?: ts.TypeParameterDeclaration) => one && `${ts.getCombinedModifierFlags(one)} ${one.name.text}`
    if (
      then.some((one, index) => headOf(one) !== headOf(now[index])) ||
      now.slice(then.length).some(added => added.default === undefined)
    )
      return ' takes other type arguments'
    return firstOf(then, (one, index) =>
      at(
        `<${one.name.text}>`,
        this.nodes(one.constraint, now[index]!.constraint) ??
          (one.default && this.nodes(one.default, now[index]!.default)),
      ),
    )
  }

  private nodes(then: ts.TypeNode | undefined, now: ts.TypeNode | undefined): Change {
    // A type parameter that ranges over the keys of a type follows its new optional members.
    if (isKeyOf(then) && isKeyOf(now)) return this.nodes(then.type, now.type)
    const typeOf = (node?: ts.TypeNode) =>
      node ? this.checker.getTypeFromTypeNode(node) : this.checker.getUnknownType()
    return this.types(typeOf(then), typeOf(now))
  }

  private lists(then: readonly ts.Type[], now: readonly ts.Type[]): Change {
    return firstOf(then, (one, index) => this.types(one, now[index] ?? this.checker.getNeverType()))
  }

  private types(then: ts.Type, now: ts.Type): Change {
    if (then === now) return undefined
    const results = this.results.get(then) ?? new Map<ts.Type, Change>()
    if (!results.has(now)) {
      // A type that refers to itself is the same, unless another of its parts differs.
      this.results.set(then, results.set(now, undefined))
      const symbol: ts.Symbol | undefined = then.aliasSymbol ?? then.symbol
      results.set(now, this.unexcused(symbol ? nameOf(symbol) : '', this.instances(then, now)))
    }
    return results.get(now)
  }

  /** Instances of a generic type can nest without end, so its declaration stands for them all. */
  private instances(then: ts.Type, now: ts.Type): Change {
    const { checker } = this
    const [alias, other] = [then.aliasSymbol, now.aliasSymbol]
    const isInstance =
      alias && other && nameOf(alias) === nameOf(other) && then !== checker.getDeclaredTypeOfSymbol(alias)
    if (isInstance && then.aliasTypeArguments && now.aliasTypeArguments)
      return this.declarations(alias, other) ?? this.lists(then.aliasTypeArguments, now.aliasTypeArguments)
    if (objectFlagsOf(then) & objectFlagsOf(now) & ObjectFlags.Reference) {
      const [a, b] = [then as ts.TypeReference, now as ts.TypeReference]
      if (checker.isTupleType(a) && !isSameTuple(a.target, b.target)) return this.replaced(then, now)
      const targets = checker.isTupleType(a) || a === a.target ? undefined : this.types(a.target, b.target)
      if (a !== a.target) return targets ?? this.lists(checker.getTypeArguments(a), checker.getTypeArguments(b))
    }
    return this.structures(then, now)
  }

  private structures(then: ts.Type, now: ts.Type): Change {
    const both = (flags: ts.TypeFlags): boolean => (then.flags & now.flags & flags) !== 0
    const parts = <T>(of: (type: T) => readonly ts.Type[]): Change => this.lists(of(then as T), of(now as T))
    const written = (node?: ts.TypeNode) => (node ? [this.checker.getTypeFromTypeNode(node)] : [])
    if (then.isUnion() || now.isUnion()) return this.sets(membersOf(then), membersOf(now))
    if (this.isResolved(then) && this.isResolved(now)) return this.objects(then, now)
    if (then.isIntersection() && now.isIntersection()) return this.sets(then.types, now.types)
    if (both(TypeFlags.TypeParameter | TypeFlags.UniqueESSymbol) && nameOf(then.symbol) === nameOf(now.symbol))
      return undefined
    if (both(TypeFlags.Literal) && this.checker.typeToString(then) === this.checker.typeToString(now)) return undefined
    if (both(TypeFlags.Index)) return parts<ts.IndexType>(({ type }) => [type])
    if (both(TypeFlags.IndexedAccess)) return parts<ts.IndexedAccessType>(one => [one.objectType, one.indexType])
    if (both(TypeFlags.Substitution)) return parts<ts.SubstitutionType>(({ baseType }) => [baseType])
    if (both(TypeFlags.TemplateLiteral))
      return parts<ts.TemplateLiteralType>(one => [this.checker.getStringLiteralType(`${one.texts}`), ...one.types])
    if (both(TypeFlags.Conditional))
      return parts<ts.ConditionalType>(({ checkType, extendsType, root: { node } }) => [
        ...[checkType, extendsType],
        ...[node.trueType, node.falseType].flatMap(written),
      ])
    if (objectFlagsOf(then) & objectFlagsOf(now) & ObjectFlags.Mapped)
      return (
        this.objects(then, now) ??
        parts<ts.Type>(({ symbol }) => {
          const { questionToken, readonlyToken, typeParameter, nameType, type } =
            symbol.declarations![0] as ts.MappedTypeNode
          const modifiers = this.checker.getStringLiteralType(`${questionToken?.kind} ${readonlyToken?.kind}`)
          return [modifiers, ...[typeParameter.constraint, nameType, type].flatMap(written)]
        })
      )
    return this.replaced(then, now)
  }

  private replaced(then: ts.Type, now: ts.Type): Change {
    const shown = (type: ts.Type) => this.checker.typeToString(type, undefined, ts.TypeFormatFlags.InTypeAlias)
    return ` was ${shown(then)}, and is ${shown(now)}`
  }

  /** Whether all its members are known. Those of a mapped type can depend on a type parameter. */
  private isResolved(type: ts.Type): boolean {
    if (type.isIntersection()) return type.types.every(part => this.isResolved(part))
    if (!(objectFlagsOf(type) & ObjectFlags.Mapped)) return (type.flags & TypeFlags.Object) !== 0
    return type.getProperties().length > 0
  }

  private sets(then: readonly ts.Type[], now: readonly ts.Type[]): Change {
    const isSame = (a: ts.Type, b: ts.Type): boolean => this.types(a, b) === undefined
    const lost = then.filter(one => !now.some(other => isSame(one, other)) && !this.hasNamedTag(one))
    const added = now.filter(other => !then.some(one => isSame(one, other)) && !this.hasNamedTag(other))
    if (lost.length === 1 && added.length === 1) return this.types(lost[0]!, added[0]!)
    if (lost.length > 0) return ` has lost or changed ${this.checker.typeToString(lost[0]!)}`
    const allowed = this.growing.filter(union => union.every(member => now.includes(member))).flat()
    return firstOf(added, one => (allowed.includes(one) ? undefined : ` has gained ${this.checker.typeToString(one)}`))
  }

  private hasNamedTag(member: ts.Type): boolean {
    const property = member.getProperty('type')
    const tag = property === undefined ? member : this.checker.getTypeOfSymbol(property)
    return tag.isStringLiteral() && this.isNamed(tag.value)
  }

  private objects(then: ts.Type, now: ts.Type): Change {
    const isPublic = (member: ts.Symbol) =>
      !has(member, ts.ModifierFlags.NonPublicAccessibilityModifier) && !member.name.startsWith('#')
    const named = (type: ts.Type) =>
      new Map(
        type
          .getProperties()
          .filter(isPublic)
          .map(one => [nameOf(one), one]),
      )
    const [before, after] = [named(then), named(now)]
    // Only the package can make an instance of a class with private members.
    const isSealed = !then.getProperties().every(isPublic) || before.has('prototype')
    const indexes = (type: ts.Type) => this.checker.getIndexInfosOfType(type).flatMap(one => [one.keyType, one.type])
    const signatures = (type: ts.Type) => [...type.getCallSignatures(), ...type.getConstructSignatures()]
    if (indexes(then).length !== indexes(now).length) return this.replaced(then, now)
    if (signatures(then).length !== signatures(now).length) return ' has another number of overloads'
    return (
      firstOf(before, ([name, member]) =>
        at(`.${name}`, this.unexcused(name, this.members(member, after.get(name)))),
      ) ??
      firstOf(after, ([name, member]) =>
        before.has(name) || isOptional(member) || isSealed || this.isNamed(name)
          ? undefined
          : `.${name} is new, and not optional`,
      ) ??
      at('[]', this.lists(indexes(then), indexes(now))) ??
      firstOf(signatures(then), (one, index) => this.signatures(one, signatures(now)[index]!))
    )
  }

  private members(then: ts.Symbol, now: ts.Symbol | undefined): Change {
    if (now === undefined) return ' is gone'
    if (isOptional(then) !== isOptional(now)) return ` has become ${isOptional(now) ? 'optional' : 'required'}`
    if (has(now, ts.ModifierFlags.Readonly) && !has(then, ts.ModifierFlags.Readonly)) return ' has become readonly'
    return this.values(then, now)
  }

  private signatures(then: ts.Signature, now: ts.Signature): Change {
    const { checker } = this
    const declared = ({ valueDeclaration }: ts.Symbol) => valueDeclaration as ts.ParameterDeclaration
    const required = ({ parameters }: ts.Signature): number =>
      parameters.map(declared).filter(one => !checker.isOptionalParameter(one) && !one.dotDotDotToken).length
    if (required(then) !== required(now) || now.parameters.length < then.parameters.length)
      return ' takes another number of arguments'
    // The parameters of a method fit in either direction, so more implementations compile.
    const formOf = ({ declaration, thisParameter }: ts.Signature) =>
      declaration &&
      `${ts.isMethodSignature(declaration)} ${ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private} ${!thisParameter}`
    if (formOf(then) !== formOf(now)) return ' is declared in another form'
    const resultOf = (one: ts.Signature) => checker.getTypePredicateOfSignature(one)?.type ?? one.getReturnType()
    return (
      this.typeParameters(then.declaration, now.declaration) ??
      firstOf(then.parameters, (one, index) =>
        at(`(${one.name})`, this.types(then.getTypeParameterAtPosition(index), now.getTypeParameterAtPosition(index))),
      ) ??
      at('()', this.types(resultOf(then), resultOf(now)))
    )
  }
}

/** The compiler keeps tuples with labels apart. */
function isSameTuple(then: ts.Type, now: ts.Type): boolean {
  const formOf = (type: ts.Type) => `${(type as ts.TupleType).readonly} ${(type as ts.TupleType).elementFlags}`
  return formOf(then) === formOf(now)
}
