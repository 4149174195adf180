/** Checks the option `migrations`. */
import { invalid, isArray, record, shown } from '../../core-ports/options.ts'
import type { GivenStep } from './define.ts'
import type { Convert, Derive, FieldStep, Migration } from './steps.ts'

/** @throws VALIDATION, naming the wrong part. */
export function migrationsOf(given: unknown, at: string): readonly Migration[] {
  return Object.entries(record(given as object | undefined, at)).map(([name, steps]) => {
    if (!isArray(steps)) throw invalid(`${at}.${name} must be a list of steps, not ${shown(steps)}`)
    const kept = (steps as GivenStep[]).filter(one => one.kind === 'keepMutators')
    return {
      version: Number(name),
      steps: (steps as GivenStep[]).filter(one => one.kind !== 'keepMutators').map(stepOf),
      keptMutators: kept.length === 0 ? undefined : new Set(kept.flatMap(({ names }) => names)),
    }
  })
}

function stepOf(given: Exclude<GivenStep, { kind: 'keepMutators' }>): FieldStep {
  if (given.kind === 'deriveFields') return given as Derive
  const path = given.path.split('.')
  return given.kind === 'convertField' ? ({ ...given, path } as Convert) : { ...given, path }
}
