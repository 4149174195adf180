/** The option `witness` of a signalling server, and its validation. */
import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { type WitnessLimits, witnessLimitDefaults, witnessLimitsOf } from '../../../src/hosting/witness/limits.ts'
import { HarmonyError, optionsOf } from '../../../src/index.ts'

/** Node's `IncomingMessage`, as far as a program without Node's types needs it. */
interface UpgradeRequest {
  readonly url?: string | undefined
  readonly headers: Readonly<Record<string, string | string[] | undefined>> & {
    readonly [name in 'origin' | 'cookie' | 'authorization']?: string | undefined
  }
  readonly socket: { readonly remoteAddress?: string | undefined }
}

export interface WitnessOptions {
  /** The directory of its database. It is created if it is missing. */
  readonly dir: string
  /** `Infinity` lifts a limit. */
  readonly limits?: { readonly [Name in keyof WitnessLimits]?: number | undefined } | undefined
  /**
   * Decides by the upgrade request whether a connection may use the witness. It is called
   * when a connection uses the witness, until it admits. Only `true` admits. Default: all are
   * admitted.
   */
  allow?(request: UpgradeRequest): boolean | Promise<boolean>
  /** Hears failures of the storage, and what `allow` throws. Default: `console.error`. */
  readonly onError?: ((error: unknown) => void) | undefined
}

const names: Record<keyof WitnessOptions, 1> = { dir: 1, limits: 1, allow: 1, onError: 1 }

/** @throws HarmonyError VALIDATION */
export function witnessOptionsOf(given: WitnessOptions) {
  if (typeof given !== 'object' || given === null)
    throw invalid('witness', "an object like { dir: './witness' }", given)
  const { dir, limits: asked, allow, onError = logError } = optionsOf(given, names, 'witness')
  if (typeof dir !== 'string' || dir === '') throw invalid('witness.dir', 'the path of a directory', dir)
  for (const [name, value] of Object.entries({ allow, onError }))
    if (value !== undefined && typeof value !== 'function') throw invalid(`witness.${name}`, 'a function', value)
  const limits = witnessLimitsOf(optionsOf(asked, witnessLimitDefaults, 'witness.limits') as Partial<WitnessLimits>)
  return { dir: resolve(dir), limits, allow, onError }
}

const logError = (error: unknown): void => console.error('harmonydb witness:', error)

const invalid = (name: string, form: string, value: unknown): HarmonyError =>
  new HarmonyError('VALIDATION', `${name} must be ${form}, not ${inspect(value, { depth: 0 })}`)
