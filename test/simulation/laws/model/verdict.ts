/** The causes for which the model refuses a call, or lets the database refuse it. */

/** The model throws this where the database must refuse. */
export class Refusal {
  readonly cause: string
  readonly codes: readonly string[]

  constructor(cause: string, codes: readonly string[] = ['VALIDATION']) {
    this.cause = cause
    this.codes = codes
  }
}

export function refuse(cause: string, codes?: string[]): never {
  throw new Refusal(cause, codes)
}

export function attempt<T>(run: () => T): T | Refusal {
  try {
    return run()
  } catch (error) {
    if (error instanceof Refusal) return error
    throw error
  }
}

/**
 * Here the manual allows both the effect and a refusal. The laws Same and Released limit that
 * freedom: other paths must decide alike, and a call that worked must go on working.
 */
export type Doubt =
  | 'an operator meets a custom transform'
  | 'a field belongs to another variant'
  | 'an element to remove is invalid'
  | 'no document is selected for a change'
  | 'after lacks a field that may be null'
  | 'a query passes a document that cannot be migrated'
  | 'a mutator names a field that the release changes'
  | 'a mutator passes a field under its former name'
  | 'a draft builds on one that has ended otherwise than shown'
  | 'the mutator has created another id'
  | 'another user has taken the id of a refused insert'
  | 'a pending arrayRemove finds nothing'

/** A default takes the place of a stripped value, and may collide before the loss is noticed. */
export const codesOf = (doubts: readonly Doubt[]): readonly string[] => [
  'VALIDATION',
  'ABSENT',
  ...(doubts.includes('a mutator passes a field under its former name') ? ['UNIQUE'] : []),
]
