/** Records the lookups of one run of a rule or a call, and shows each to its guard (U17). */
import type { Lookup } from '../../../../kv/database/transaction/defaults.ts'
import { callSite } from './call-site.ts'
import type { GuardDeps } from './claim-guard.ts'
import { lookupsInScopes, type Operand, operandsOf } from './operands.ts'
import { Places } from './places.ts'

export interface SeenLookup {
  readonly lookup: Lookup
  /** Names what is looked up, and has the call site in further lines. */
  readonly source: string
  readonly operands: readonly Operand[]
}

interface Guard {
  /** Whether the operands go into `places`. Default: always. */
  readonly collects?: () => boolean
  /** A call site is slow to find, so most lookups go without. Default: always. */
  readonly needsSite?: (operands: readonly Operand[]) => boolean
  /** Returns the lookup to make, or undefined if it must find nothing. May throw. */
  readonly judge: (seen: SeenLookup) => Lookup | undefined
}

/** All runs use this one class, because its frames are a part of each call site. */
export class Lookups {
  readonly places = new Places()
  private readonly deps: GuardDeps
  private readonly userId: string
  private readonly guard: Required<Guard>

  constructor(deps: GuardDeps, userId: string, guard: Guard) {
    this.deps = deps
    this.userId = userId
    this.guard = { collects: () => true, needsSite: () => true, ...guard }
  }

  /** Call it before each lookup. Returns and throws as `Guard.judge`. */
  check<L extends Lookup>(lookup: L, collection?: string): L | undefined {
    const { collects, needsSite, judge } = this.guard
    const operands = [...operandsOf(lookup, this.definitionOf(collection), this.userId)]
    const source = sourceOf(lookup, collection, collects() || needsSite(operands) ? callSite() : '')
    if (collects()) this.places.add(source, operands)
    return judge({ lookup, source, operands }) as L | undefined
  }

  /** Call it with the result of `read`. `ReadRights` refuses an `undefined` in it. */
  checkScopes(given: unknown): void {
    if (!this.guard.collects()) return
    // A guest may read what any of its scopes opens, so they are alternatives.
    const list = { path: [] }
    for (const [lookup, collection, value] of lookupsInScopes(given)) {
      const operands = operandsOf(lookup, this.definitionOf(collection), this.userId, { list, position: 0, value })
      this.places.add(sourceOf(lookup, collection, ''), operands)
    }
  }

  private definitionOf(collection: string | undefined) {
    return this.deps.documents?.definitions.find(({ name }) => name === collection)
  }
}

function sourceOf(lookup: Lookup, collection: string | undefined, site: string): string {
  const part = 'total' in lookup ? lookup.total : Object(lookup.query).index
  return `${collection ?? 'a scan'}${typeof part === 'string' ? `.${part}` : ''}\n${site}`
}
