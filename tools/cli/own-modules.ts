/**
 * Finds the modules of an app that a module imports, directly or not, without running any of them.
 * Installed packages, imports of types, and names that are computed at run time are left out.
 */
import { readFileSync, realpathSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Jiti } from 'jiti'
import { decodeModule } from './text-input.ts'

export const isTypeScript = (path: string): boolean => /\.[cm]?ts$/.test(path)
const isCode = (path: string): boolean => /\.[cm]?[jt]s$/.test(path)

/** HarmonyDB itself is no part of the rules, also where it is linked from a clone. */
const ownFolder = dirname(fileURLToPath(import.meta.url)) + sep
const ownName = /^harmonydb(\/|$)/

/** Returns the contents by path, in the order of the imports. The first is that of `entry`. */
export function ownModules(entry: string, jiti: Jiti): ReadonlyMap<string, Uint8Array> {
  const modules = new Map<string, Uint8Array>()
  const isInPackage = (path: string): boolean => path.split(sep).includes('node_modules')
  const visit = (path: string): void => {
    const content = readFileSync(path)
    modules.set(path, content)
    for (const name of isCode(path) ? importsOf(path, decodeModule(path, content), jiti) : []) {
      const found = fileOf(name, path, jiti)
      if (found === undefined || modules.has(found) || found.startsWith(ownFolder)) continue
      // The app itself may be deployed as a package.
      if (!isInPackage(found) || (isInPackage(path) && name.startsWith('.'))) visit(found)
    }
  }
  visit(entry)
  return modules
}

/** Undefined if there is none. Loading the module reports that, unless the import is optional. */
function fileOf(name: string, importer: string, jiti: Jiti): string | undefined {
  if (isBuiltin(name) || ownName.test(name)) return undefined
  try {
    return realpathSync(fileURLToPath(jiti.esmResolve(name, { parentURL: pathToFileURL(importer).href })))
  } catch {
    return undefined
  }
}

/** The part of Babel's syntax tree that is used here. */
interface Syntax {
  readonly type: string
  readonly name?: string
  readonly value?: unknown
  readonly callee?: Syntax
  readonly arguments?: readonly Syntax[]
}

/**
 * `jiti` compiles the module to CommonJS, and takes the imports of types out. What remains of each
 * import is a call of `require`, or of `jitiImport` for `import()`.
 */
function importsOf(filename: string, source: string, jiti: Jiti): ReadonlySet<string> {
  const names = new Set<string>()
  const CallExpression = ({ node }: { readonly node: Syntax }): void => {
    const [first] = node.arguments ?? []
    const isImport = node.callee?.name === 'require' || node.callee?.name === 'jitiImport'
    if (isImport && first?.type === 'StringLiteral') names.add(first.value as string)
  }
  const plugin = {
    post: (file: { path: { traverse(visitor: object): void } }) => file.path.traverse({ CallExpression }),
  }
  jiti.transform({ source, filename, ts: isTypeScript(filename), babel: { plugins: [plugin] } })
  return names
}
