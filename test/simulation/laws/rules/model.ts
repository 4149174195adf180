/** What drawn rules mean, on plain lists: for a single write, and for a write of several. */

export type Name = 'teams' | 'seats'

export interface Row {
  readonly id: number
  readonly user: 'me' | 'other'
  readonly isLead: boolean
  readonly slot: number
  /** Unique, if the case says so. */
  readonly code?: string
  /** In `seats`: a reference to `teams`, if the case says so. */
  readonly team?: number
}

export type State = Readonly<Record<Name, readonly Row[]>>

export interface Op {
  readonly name: Name
  readonly id: number
  /** Undefined for a deletion. */
  readonly value: Row | undefined
}

export type Clause = 'owner' | 'role' | 'team' | 'quota' | 'total' | 'minimum' | 'overlap' | 'newest' | ByKey
/** These read by `get`, `getMany` and `include`. */
type ByKey = 'lead' | 'neighbours' | 'included'
/** A write needs all clauses of its collection. */
export type Policy = Readonly<Record<Name, readonly Clause[]>>

export const quota = 3
export const slotsMax = 8
export const leadId = 0

export const applied = (state: State, { name, id, value }: Op): State => ({
  ...state,
  [name]: [...state[name].filter(row => row.id !== id), ...(value ? [value] : [])].sort((a, b) => a.id - b.id),
})

function holds(clause: Clause, state: State, { name, id, value }: Op): boolean {
  const rows = state[name]
  const before = rows.find(row => row.id === id)
  const others = rows.filter(row => row !== before)
  const ofUser = others.filter(({ user }) => user === value?.user)
  switch (clause) {
    case 'owner':
      return (before ?? value)?.user === 'me'
    case 'role':
      return state.seats.some(({ user, isLead }) => user === 'me' && isLead)
    case 'team':
      return state.teams.length > 0
    case 'quota':
      return ofUser.length < quota
    case 'total':
      return !value || ofUser.reduce((sum, { slot }) => sum + slot, value.slot) <= slotsMax
    case 'minimum':
      return !before?.isLead || value?.isLead === true || others.some(({ isLead }) => isLead)
    case 'overlap':
      return !ofUser.some(({ slot }) => slot === value?.slot)
    case 'newest':
      return !value || before !== undefined || rows.every(({ slot }) => slot < value.slot)
    case 'lead':
      return state.seats.some(seat => seat.id === leadId && seat.user === 'me')
    case 'neighbours':
      return !rows.some(row => Math.abs(row.id - id) === 1 && row.isLead === value?.isLead && row.user === value.user)
    case 'included':
      return state.seats.every(
        seat => seat.team === id || !state.teams.some(team => team.id === seat.team && team.isLead === value?.isLead),
      )
  }
}

export const allows = (policy: Policy, state: State, op: Op): boolean =>
  policy[op.name].every(clause => holds(clause, state, op))

export type Verdict = 'allowed' | 'refused alone' | 'refused in its turn'

/** Each operation must pass before the write, and after the earlier ones (U20). */
export function verdictOf(policy: Policy, state: State, ops: readonly Op[]): Verdict {
  if (!ops.every(op => allows(policy, state, op))) return 'refused alone'
  const passes = ops.every((op, at) => allows(policy, ops.slice(0, at).reduce(applied, state), op))
  return passes ? 'allowed' : 'refused in its turn'
}

/** Whether codes are unique, and references have their targets. */
export const isConsistent = ({ teams, seats }: State): boolean =>
  seats.every(({ team }) => team === undefined || teams.some(({ id }) => id === team)) &&
  [teams, seats].every(rows => rows.every(a => !rows.some(b => a !== b && a.code !== undefined && a.code === b.code)))
