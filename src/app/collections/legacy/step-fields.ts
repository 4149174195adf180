/**
 * The top-level fields that the steps after `migrate` name. Probes run `migrate` alone, so that no
 * step gets a made-up value. So they say nothing about the stored values of these fields.
 */
import type { Fields } from '../format/layout.ts'
import { copyOf, isRecord, isSame } from '../format/values.ts'
import { fateOf } from '../migrations/former-writes.ts'
import { migrated } from '../migrations/migrated-document.ts'
import { picked } from '../migrations/run-steps.ts'
import { type FieldStep, stepsAfter } from '../migrations/steps.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'

const namedBy = (step: FieldStep): readonly string[] =>
  step.kind === 'deriveFields'
    ? [...step.inputs, ...step.outputs]
    : [step.path[0]!, ...(step.kind === 'renameField' && step.path.length === 1 ? [step.to] : [])]

export class StepFields {
  /** With the leftovers. */
  readonly names: ReadonlySet<string>
  /**
   * Stored fields that the schema strips, and that no step names. Steps keep them, also those that
   * a spread in `migrate` has only passed on.
   */
  readonly leftovers: ReadonlySet<string>
  private readonly definition: Definition
  private readonly from: number
  private readonly steps: readonly FieldStep[]

  constructor(definition: Definition, from: number, current: Fields = {}) {
    this.definition = definition
    this.from = from
    this.steps = stepsAfter(definition, from)
    const named = this.steps.flatMap(namedBy).filter(name => name !== definition.key)
    const isLeftover = (name: string) =>
      !named.includes(name) && fieldsOf(definition).strips([], name, current, 'every')
    this.leftovers = new Set(definition.migrations.length === 0 ? [] : Object.keys(current).filter(isLeftover))
    this.names = new Set([...named, ...this.leftovers])
  }

  /** Whether the present version has no use for this one of `names`. */
  isUnused(name: string): boolean {
    return this.leftovers.has(name) || fateOf(this.steps, [name]) === 'dropped'
  }

  /** The fields that steps connect with these, and whether such a step has a function. */
  reachOf(fields: readonly string[]): { readonly names: readonly string[]; readonly hasFunction: boolean } {
    const names = new Set(fields)
    let hasFunction = false
    for (const step of this.steps) {
      if (!namedBy(step).some(name => names.has(name))) continue
      for (const name of namedBy(step)) if (this.names.has(name)) names.add(name)
      hasFunction ||= step.kind === 'convertField' || step.kind === 'deriveFields'
    }
    return { names: [...names], hasFunction }
  }

  /** Whether these fields are stored as the migration of a real document gives them. */
  async follow(names: readonly string[], former: Fields, current: Fields): Promise<boolean> {
    if (names.length === 0) return true
    const expected = await migrated(former, this.from, this.definition).catch(() => undefined)
    return expected !== undefined && isSame(picked(expected, names), picked(current, names))
  }

  /** A definition whose `migrate` gives these fields as they are stored, so none is written. */
  hiddenIn(current: Fields): Definition {
    const { definition, names } = this
    if (names.size === 0) return definition
    const { migrate = (same: Fields) => same } = definition
    const stored = Object.entries(current).filter(([name]) => names.has(name))
    const hiding = async (fields: Fields, from: number): Promise<unknown> => {
      const result = await migrate(fields, from)
      if (!isRecord(result)) return result
      return Object.fromEntries([...Object.entries(result).filter(([name]) => !names.has(name)), ...copyOf(stored)])
    }
    // Probes read the source of the app's function.
    return { ...definition, migrate: Object.assign(hiding, { toString: () => String(definition.migrate) }) }
  }
}
