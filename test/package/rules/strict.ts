import { type DatabaseOf, defineRules, type RuleCall, type Rules, type Transaction, type Who } from 'harmonydb'
import { z } from 'zod'

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
declare function is<Wanted>(): <Given>(given: Given, ...same: Same<Given, Wanted> extends true ? [] : [never]) => true
declare function isStaff(who: Who): boolean
declare function audit(tx: Transaction): void
declare const shared: RuleCall<string>

const claims = z.object({ role: z.string(), email: z.string().optional() })

const closed = defineRules({
  version: 1,
  strict: true,
  access: who => is<string>()(who.claims.role) && isStaff(who) && 'member',
  read: who => [['role', who.claims.role]],
  write: { notes: { prefix: ['note'], allow: who => is<string>()(who.claims.role) } },
  presence: who => is<string | undefined>()(who.claims.email),
  create: who => is<string>()(who.claims.role),
  setUp: (tx, who) => is<string | undefined>()(who.claims.role) && is<string | undefined>()(tx.who.claims.role),
  jobs: { tidy: tx => is<string | undefined>()(tx.who.claims.role) },
  calls: {
    shared,
    declared: { args: null, run: (tx: Transaction) => tx.who.id },
    role: { args: null, run: tx => tx.who.claims.role },
    audited: { args: z.number(), run: (tx, n) => [audit(tx), is<number>()(n), is<string>()(tx.who.room)] },
    // Property 'rol' does not exist
    typo: { args: null, run: tx => tx.who.claims.rol },
  },
  claims,
})

defineRules({
  version: 1,
  strict: true,
  claims,
  visitors: true,
  access: who => is<string | undefined>()(who.claims.role) && 'guest',
  write: { notes: { prefix: ['note'], allow: who => is<string | undefined>()(who.claims.role) } },
  create: who => is<string | undefined>()(who.claims.role),
  calls: { role: { args: null, run: tx => is<string | undefined>()(tx.who.claims.role) } },
})

defineRules({
  version: 1,
  strict: true,
  claims: z.object({ role: z.string() }).refine(({ role }) => role !== 'banned'),
  visitors: ['open'],
  access: who => is<string | undefined>()(who.claims.role) && 'guest',
  write: { notes: { prefix: ['note'], allow: who => is<string>()(who.claims.role) } },
  calls: {
    open: { args: null, run: tx => is<string | undefined>()(tx.who.claims.role) },
    other: { args: null, run: tx => is<string>()(tx.who.claims.role) },
  },
})

const constant: Rules = defineRules({ version: 1, strict: true, access: 'guest', read: who => [[`${isStaff(who)}`]] })
defineRules({ version: 1, strict: true, access: 'member', calls: { one: { args: null, run: () => 1 } } })

declare const base: Pick<Rules, 'access' | 'claims'>
defineRules({ ...base, version: 2, strict: true, create: who => is<unknown>()(who.claims['role']) })
if (typeof constant.access === 'function') constant.access({ id: 'app:bob', claims: {} }, undefined as never)

// Property 'strict' is missing
defineRules({ version: 1, access: 'guest' })
// Property 'access' is missing
defineRules({ version: 1, strict: true, read: who => [['note', who.id]] })
// is not assignable to type
defineRules({ version: 1, strict: true, access: 'guest', calls: { vote: () => 1 } })
// Property 'args' is missing
defineRules({ version: 1, strict: true, access: 'guest', calls: { vote: { run: tx => tx.who.id } } })
// does not exist on type 'ClaimsNeedASchemaInDefineRules'
defineRules({ version: 1, strict: true, access: who => who.claims.role === 'staff' && 'member' })
// 'visitor' does not exist in type
defineRules({ version: 1, strict: true, access: 'guest', visitor: true })

declare const db: DatabaseOf<typeof closed>
is<Promise<string>>()(db.call.role())
db.call.role(undefined, { timeoutMs: 1 })
db.mutate.role()
// is not assignable to parameter of type 'undefined'
db.call.role({ timeoutMs: 1 })
