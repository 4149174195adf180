/** `testRules`: tries out the rules for guests on a database in memory, in the tests of an app. */
import { collectionLayer } from '../../../src/collections/layer.ts'
import {
  type AddOp,
  createDatabase,
  type Op,
  type Rules,
  type RulesResult,
  type RulesTest,
} from '../../../src/index.ts'
import { explainWrite } from '../../../src/sync/server/guest-host.ts'
import { nodeClock } from '../host.ts'
import { openNodeCore } from '../open.ts'

/** @throws What a rule throws. */
export async function testRules(rules: Rules, { who, state = [], write }: RulesTest): Promise<RulesResult> {
  const collections = rules.collections && collectionLayer(rules.collections)
  await using db = createDatabase(await openNodeCore({ name: 'rules', storage: 'memory' }), undefined, { collections })
  for (const [key, value] of state) await db.put(key, value)
  let thrown: unknown
  const verdicts = await explainWrite({
    rules,
    who: { room: 'test', ...(typeof who === 'string' ? { id: who, claims: {} } : who) },
    write: [write].flat() as (Op | AddOp)[],
    state: db,
    clock: nodeClock,
    report: error => {
      thrown ??= (error as Error).cause
    },
  })
  if (thrown !== undefined) throw thrown
  const refused = verdicts.find(({ allowed }) => !allowed)
  return { allowed: refused === undefined, rule: refused?.rule, reason: refused?.reason, verdicts }
}
