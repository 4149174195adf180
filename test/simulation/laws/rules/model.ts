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
/** These read by `get`, `getMany` and `include`, which count only under `strict`. */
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

/** Those that fail as single writes. Deletions in another collection do not stop a deletion. */
function refusedIn(policy: Policy, state: State, order: readonly Op[]): Op[] {
  return order.filter((op, at) => {
    const earlier = order.slice(0, at)
    const spared = earlier.filter(({ name, value }) => op.value || value || name === op.name)
    return ![earlier, spared].some(ops => allows(policy, ops.reduce(applied, state), op))
  })
}

const ordersOf = (ops: readonly Op[]): Op[][] =>
  ops.length === 0 ? [[]] : ops.flatMap(op => ordersOf(ops.filter(one => one !== op)).map(rest => [op, ...rest]))

export type Verdict =
  | 'allowed'
  | 'allowed in another order'
  | 'refused alone'
  | 'refused in every order'
  | 'refused in its turn'
  | 'either'

/** Strict rules have one order, and no exemption. */
export function strictVerdictOf(policy: Policy, state: State, ops: readonly Op[]): Verdict {
  if (!ops.every(op => allows(policy, state, op))) return 'refused alone'
  const passes = ops.every((op, at) => allows(policy, ops.slice(0, at).reduce(applied, state), op))
  return passes ? 'allowed' : 'refused in its turn'
}

/** @param isOrdered The caller has chosen the order. A write by query may take any. */
export function verdictOf(policy: Policy, state: State, ops: readonly Op[], isOrdered: boolean): Verdict {
  if (!ops.every(op => allows(policy, state, op))) return 'refused alone'
  const orders = ordersOf(ops)
  if (orders.every(order => refusedIn(policy, state, order).length > 0)) return 'refused in every order'
  const passes = (order: readonly Op[]): boolean => {
    const refused = refusedIn(policy, state, order)
    return refusedIn(policy, state, [...refused, ...order.filter(op => !refused.includes(op))]).length === 0
  }
  if (!(isOrdered ? [ops] : orders).every(passes)) return 'either'
  return refusedIn(policy, state, ops).length === 0 ? 'allowed' : 'allowed in another order'
}

/** Whether codes are unique, and references have their targets. */
export const isConsistent = ({ teams, seats }: State): boolean =>
  seats.every(({ team }) => team === undefined || teams.some(({ id }) => id === team)) &&
  [teams, seats].every(rows => rows.every(a => !rows.some(b => a !== b && a.code !== undefined && a.code === b.code)))
