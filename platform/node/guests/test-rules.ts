/** `testRules`: tries out the rules for guests on a database in memory, in the tests of an app. */
import {
  type AddOp,
  createDatabase,
  invalid,
  type Op,
  type Rules,
  type RulesResult,
  type RulesTest,
  shown,
} from '../../../src/index.ts'
import { nodeClock } from '../host.ts'
import { openNodeCore } from '../open.ts'

const noDocuments = (collection: unknown) =>
  invalid(`testRules takes keys, not documents of ${shown(collection)}; test those with testHost of harmonydb/host`)

/** The collection of which this key seems to name a document. No document has such a key. */
function collectionOf({ collections = {}, write = {} }: Rules, key: unknown): string | undefined {
  const [name] = [key].flat()
  const hasKeys = Object.values(write).some(({ prefix }) => [prefix].flat()[0] === name)
  return typeof name === 'string' && Object.hasOwn(collections, name) && !hasKeys ? name : undefined
}

/**
 * Tells whether your rules would allow a write of keys, on a database in memory. It works only in
 * Node: a page gets `VALIDATION`. For documents and calls, use `testHost`.
 * @throws What a rule throws, and VALIDATION where a verdict would have the wrong reason.
 */
export async function testRules(rules: Rules, { who, state = [], write }: RulesTest): Promise<RulesResult> {
  const [ops, entries] = [[write].flat() as (Op | AddOp)[], [...state]]
  if (typeof who !== 'string' && typeof who?.id !== 'string')
    throw invalid(`who must be an id, or { id, claims }, not ${shown(who)}`)
  for (const op of ops) {
    if ('collection' in Object(op)) throw noDocuments(Object(op).collection)
    if (!['put', 'delete', 'add'].includes(op?.type))
      throw invalid(`the type of a write must be put, delete or add, not ${shown(op?.type)}`)
  }
  const { collectionLayer } = await import('../../../src/app/collections/layer.ts')
  const { explainWrite, RuleCrash } = await import('../../../src/hosting/sync/server/guest-host.ts')
  const collections = rules.collections && collectionLayer(rules.collections)
  await using db = createDatabase(await openNodeCore({ name: 'rules', storage: 'memory' }), undefined, { collections })
  for (const [key, value] of entries) await db.put(key, value)
  let crash: Error | undefined
  const verdicts = await explainWrite({
    rules,
    who: { room: 'test', ...(typeof who === 'string' ? { id: who, claims: {} } : who) },
    write: ops,
    state: db,
    clock: nodeClock,
    report: error => {
      if (error instanceof RuleCrash) crash ??= error
    },
  }).finally(() => crash && Promise.reject(crash.cause ?? crash))
  const refused = verdicts.find(({ allowed }) => !allowed)
  const uncovered = verdicts.filter(({ rule }) => rule === undefined).map(({ key }) => key)
  // A rule that has read no key may have missed the documents that the state was meant to have.
  const unread = refused?.reads.length === 0 ? entries.filter(([, value]) => typeof value === 'object') : []
  const meant = [...uncovered, ...unread.map(([key]) => key)].map(key => collectionOf(rules, key)).find(Boolean)
  if (meant !== undefined) throw noDocuments(meant)
  return { allowed: refused === undefined, rule: refused?.rule, reason: refused?.reason, verdicts }
}
