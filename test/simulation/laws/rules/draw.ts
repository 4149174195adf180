/** Draws rules, indexes, documents, and writes of several documents. */
import * as fc from 'fast-check'
import type { Clause, Name, Policy, Row } from './model.ts'

export type Where = Partial<Pick<Row, 'user' | 'isLead'>>

export type Write =
  /** An edit changes the document with its id, or creates it. Without fields, it deletes it. */
  | { readonly kind: 'transaction'; readonly edits: readonly Edit[] }
  | { readonly kind: 'putMany'; readonly name: Name; readonly rows: readonly Row[] }
  | { readonly kind: 'updateMany'; readonly name: Name; readonly where: Where; readonly change: Partial<Row> }
  | { readonly kind: 'deleteMany'; readonly name: Name; readonly where: Where }

interface Edit {
  readonly name: Name
  readonly id: number
  readonly fields: Omit<Row, 'id'> | undefined
}

export interface Query {
  readonly where: Partial<Row>
  readonly orderBy: 'slot' | 'code' | 'id'
}

export interface RuleCase {
  /** A reader is a guest that may read only its own documents, and writes none. */
  readonly role: 'guest' | 'member' | 'reader'
  readonly policy: Policy
  /** `code` is unique, and `team` is a reference. */
  readonly hasConstraints: boolean
  /** The columns of the one more index. */
  readonly index: readonly string[]
  readonly stored: Readonly<Record<Name, readonly Row[]>>
  readonly writes: readonly Write[]
  readonly queries: readonly Query[]
}

const name = fc.constantFrom<Name>('seats', 'seats', 'teams')
const id = fc.nat(5)
const user = fc.constantFrom('me', 'me', 'other')
const slot = fc.nat(4)
const code = fc.constantFrom('a', 'b', 'c')
const some = <T extends object>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }, requiredKeys: (keyof T)[] = []) =>
  fc.record(model, { requiredKeys, noNullPrototype: true }) as fc.Arbitrary<never>
const columns = { user, isLead: fc.boolean(), slot, code, team: fc.nat(1) }
const fields: fc.Arbitrary<Omit<Row, 'id'>> = some(columns, ['user', 'isLead', 'slot'])
const row = fc.tuple(id, fields).map(([id, rest]): Row => ({ id, ...rest }))
const rows = (minLength: number, maxLength: number) =>
  fc.uniqueArray(row, { minLength, maxLength, selector: one => one.id })
const where: fc.Arbitrary<Where> = some({ user, isLead: fc.boolean() })
const edit = fc.record({ name, id, fields: fc.option(fields, { nil: undefined, freq: 2 }) })

const transaction: fc.Arbitrary<Write> = fc.record({
  kind: fc.constant('transaction'),
  edits: fc.uniqueArray(edit, { minLength: 3, maxLength: 5, selector: one => `${one.name} ${one.id}` }),
})

const write = fc.oneof<fc.Arbitrary<Write>[]>(
  transaction,
  transaction,
  fc.record({ kind: fc.constant('putMany'), name, rows: rows(2, 4) }),
  fc.record({
    kind: fc.constant('updateMany'),
    name,
    where,
    change: fc.oneof(some({ slot }, ['slot']), some({ isLead: fc.boolean() }, ['isLead']), some({ user }, ['user'])),
  }),
  fc.record({ kind: fc.constant('deleteMany'), name, where }),
)

const byQuery = fc
  .tuple(
    fc.subarray<Clause>(['owner', 'role', 'team']),
    fc.constantFrom<Clause>('role', 'quota', 'total', 'minimum', 'overlap', 'newest'),
  )
  .map(([who, what]) => [...new Set([...who, what])])
/** The first seat gives the user its role. */
const seats = rows(2, 4).map(([first, ...others]): Row[] => [{ ...first!, user: 'me', isLead: true }, ...others])
const query = fc.record({
  where: some({ isLead: fc.boolean(), slot, code }),
  orderBy: fc.constantFrom('id', 'slot', 'code'),
})

const byKey = fc.subarray<Clause>(['lead', 'neighbours', 'included'], { minLength: 1, maxLength: 2 })
/** A query would have the rule run again anyway, so half of the rules read only by key. */
const rule = fc.oneof(
  byKey,
  byKey,
  byQuery,
  fc.tuple(byKey, byQuery).map(both => both.flat()),
)

export const ruleCases: fc.Arbitrary<RuleCase> = fc
  .record({
    role: fc.constantFrom('guest', 'guest', 'guest', 'member', 'reader'),
    policy: fc.record({ teams: rule, seats: rule }),
    hasConstraints: fc.boolean(),
    index: fc.uniqueArray(fc.constantFrom('user', 'isLead', 'slot', 'code'), { minLength: 1, maxLength: 3 }),
    stored: fc.record({ teams: rows(1, 3), seats }),
    writes: fc.array(write, { minLength: 1, maxLength: 40, size: 'max' }),
    queries: fc.array(query, { minLength: 1, maxLength: 5 }),
  })
  .map(drawn => ({
    ...drawn,
    // `include` needs the reference.
    hasConstraints: drawn.hasConstraints || Object.values(drawn.policy).flat().includes('included'),
  }))
