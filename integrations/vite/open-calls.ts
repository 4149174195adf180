/**
 * Reads from the source of an app which options it gives to `openDatabase`. Only an
 * object literal in the call counts. For any other use the options are unknown, so the build starts
 * nothing early, and leaves nothing out of its service worker.
 */
import type { Rollup } from 'vite'
import { partOf } from './package-files.ts'

/** By the names of their files: `harmonydb`, and `harmonydb/local`. */
const entries = ['index', 'local'] as const
type Entry = (typeof entries)[number]

export interface OpenCall {
  readonly module: string
  readonly entry: Entry
  /** The names of the options, and those inside `cluster` after a dot. Undefined: unknown. */
  readonly options: readonly string[] | undefined
}

/** A node of an ESTree syntax tree. */
interface Node {
  readonly type: string
  readonly name?: string
  readonly value?: unknown
  readonly computed?: boolean
  readonly source?: Node | null
  readonly key?: Node
  readonly local?: Node
  readonly imported?: Node
  readonly callee?: Node
  readonly arguments?: readonly Node[]
  readonly properties?: readonly Node[]
  readonly specifiers?: readonly Node[]
}

/** A cluster that is no literal may have any of these. */
const anyCluster = ['cluster.unknown']

const nameOf = (node: Node | undefined): unknown => node?.name ?? node?.value

function namesIn(object: Node | undefined): string[] | undefined {
  const isPlain = ({ key, computed }: Node): boolean => key !== undefined && !computed
  return object?.type === 'ObjectExpression' && object.properties!.every(isPlain)
    ? object.properties!.map(({ key }) => `${nameOf(key)}`)
    : undefined
}

function optionsOf(argument: Node | undefined): readonly string[] | undefined {
  if (argument?.type === 'Literal' || argument?.type === 'TemplateLiteral') return []
  return namesIn(argument)?.flatMap((name, at) => {
    if (name !== 'cluster') return name
    return namesIn(argument!.properties![at]!.value as Node)?.map(inner => `cluster.${inner}`) ?? anyCluster
  })
}

/** The options at each use of these variables. A use that is not a direct call gives undefined. */
function usesIn(node: Node, names: readonly unknown[]): OpenCall['options'][] {
  if (node.type === 'ImportDeclaration') return []
  if (node.type === 'Identifier') return names.includes(node.name) ? [undefined] : []
  const isCall = node.type === 'CallExpression' && names.includes(node.callee!.name)
  const isVariable = (field: string): boolean =>
    field === 'callee' ? !isCall : node.computed === true || (field !== 'key' && field !== 'property')
  const inner = Object.entries(node).flatMap(([field, value]) => (isVariable(field) ? value : []))
  const uses = inner.flatMap(one => (typeof one?.type === 'string' ? usesIn(one, names) : []))
  return isCall ? [optionsOf(node.arguments![0]), ...uses] : uses
}

async function callsIn(context: Rollup.PluginContext, module: string, entry: Entry): Promise<OpenCall['options'][]> {
  const program = context.parse(context.getModuleInfo(module)!.code!) as unknown as Node & { body: Node[] }
  const names: unknown[] = []
  let isImported = false
  for (const { type, source, specifiers = [] } of program.body) {
    const resolved = source && (await context.resolve(`${source.value}`, module))
    if (!resolved || partOf(resolved.id) !== entry) continue
    if (type !== 'ImportDeclaration' || specifiers.some(one => one.imported === undefined)) return [undefined]
    isImported = true
    names.push(...specifiers.filter(one => nameOf(one.imported) === 'openDatabase').map(one => one.local!.name))
  }
  return isImported ? usesIn(program, names) : [undefined]
}

async function callsOf(context: Rollup.PluginContext, entry: Entry): Promise<OpenCall[]> {
  const id = [...context.getModuleIds()].find(id => partOf(id) === entry)
  if (id === undefined) return []
  const { importers, dynamicImporters, isEntry } = context.getModuleInfo(id)!
  const unknown = [...dynamicImporters, ...(isEntry ? [id] : [])]
  const calls: OpenCall[] = unknown.map(module => ({ module, entry, options: undefined }))
  for (const module of importers)
    for (const options of await callsIn(context, module, entry).catch(() => [undefined]))
      calls.push({ module, entry, options })
  return calls
}

/** Call it when all modules are known. */
export const openCallsOf = async (context: Rollup.PluginContext): Promise<OpenCall[]> =>
  (await Promise.all(entries.map(entry => callsOf(context, entry)))).flat()
