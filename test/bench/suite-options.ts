/** The command line's options, as passed to a suite. */
import type { Line } from './lines.ts'

export interface SuiteOptions {
  readonly root: string
  /** The bundle that child processes run. */
  readonly childScript: string
  readonly modulePath: string
  /** From `--other`: the build that the engine `harmonydb-other` is. */
  readonly otherModulePath?: string | undefined
  /** From `--browser`. Undefined: all that are installed. */
  readonly browsers?: readonly string[] | undefined
  /** Holds the data, and is deleted afterwards. */
  readonly dir: string
  readonly engines: readonly string[]
  /** Whether engines were selected by name, which makes a missing one an error. */
  readonly isChosen: boolean
  readonly cases: readonly string[]
  readonly records: number
  readonly rounds: number
  readonly seconds: number
  progress(text: string): void
}

export const otherEngine = 'harmonydb-other'

export const moduleOf = ({ modulePath, otherModulePath }: SuiteOptions, engine: string): string =>
  engine === otherEngine ? otherModulePath! : modulePath

export interface Outcome {
  readonly lines: readonly Line[]
  /** Each was already printed to stderr. */
  readonly failures: number
}

/** Of a suite whose figures are not rates. */
export interface Report {
  /** For `--json`. */
  readonly lines: readonly object[]
  readonly text: string
  readonly failures: number
}

/** Rotates the order, so that each round starts with another engine. */
export const rotated = <T>(engines: readonly T[], round: number): T[] =>
  engines.map((_, i) => engines[(i + round - 1) % engines.length]!)
