/**
 * `--rules FILE` of `serve` and `host`: loads the rules, a module in JavaScript or TypeScript. Node
 * runs JavaScript itself. `jiti` runs TypeScript, in the same way in every version of Node.
 */

import { createHash } from 'node:crypto'
import { readFileSync, realpathSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { createJiti, type Jiti } from 'jiti'
import { rulesOf } from '../../platform/node/guests/server.ts'
import { messageOf } from '../../src/base/errors.ts'
import { HarmonyError, type Rules } from '../../src/index.ts'
import { isTypeScript, ownModules } from './own-modules.ts'
import { decodeModule } from './text-input.ts'

export interface LoadedRules {
  readonly rules: Rules
  /** The hash of the file alone. */
  readonly rulesHash: string
  /**
   * The hash of the imported modules of the app, without their paths: hosts may differ in those.
   */
  readonly importsHash: string
}

/** @throws VALIDATION */
export async function loadRules(file: string): Promise<LoadedRules> {
  const { module, modules } = await load(file, async (path, jiti) => {
    const modules = ownModules(path, jiti)
    const isTyped = [...modules.keys()].some(isTypeScript)
    const module: unknown = await (isTyped ? jiti.import(path) : import(pathToFileURL(path).href))
    return { module, modules }
  })
  const [rulesHash = '', ...imported] = [...modules.values()].map(hashOf)
  return { rules: rulesOf(module, file), rulesHash, importsHash: hashOf(imported.join()) }
}

/**
 * For a host, which compares only versions. Without the hashes, JavaScript needs no compiler, which
 * takes 20 MiB. @throws VALIDATION
 */
export const importRules = async (file: string): Promise<Rules> =>
  rulesOf(await load(file, (path, jiti) => jiti.import(path)), file)

async function load<T>(file: string, run: (path: string, jiti: Jiti) => Promise<T>): Promise<T> {
  const given = resolve(file)
  try {
    const path = realpathSync(given)
    decodeModule(path, readFileSync(path)) // Node would replace malformed bytes
    const options = { fsCache: false, interopDefault: false, tsconfigPaths: isTypeScript(path) }
    return await run(path, createJiti(pathToFileURL(path).href, options))
  } catch (cause) {
    throw new HarmonyError('VALIDATION', `cannot load the rules from ${given}: ${messageOf(cause)}`, { cause })
  }
}

const hashOf = (content: Uint8Array | string): string => createHash('sha256').update(content).digest('hex')
