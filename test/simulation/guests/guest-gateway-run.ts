/**
 * Fuzzes the gateway with well-formed requests: random documents and arguments meet real
 * validators, and rules, schemas and functions that fail in every way that JavaScript has. Each
 * request must get a short answer without a word of the system, and another guest must be served
 * meanwhile.
 */
import { type } from 'arktype'
import * as v from 'valibot'
import { z } from 'zod'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { prefixOf } from '../../../src/app/collections/format/layout.ts'
import { isSame } from '../../../src/app/collections/format/values.ts'
import { encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { decodeHostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import type { Rules, WriteRule } from '../../../src/hosting/sync/rules/rules.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import type { CoreOp } from '../../../src/kv/ports/ports.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { GuestWorld } from './guest-world.ts'

/** Only errors of the system have it. */
const marker = 'marker'
const answerBytesMax = 64 * 1024
const many = 1e6

function valueFrom(random: SeededRandom, depth = 0): unknown {
  const some = (): unknown[] => Array.from({ length: random.below(4) }, () => valueFrom(random, depth + 1))
  const names = ['id', 'sku', 'lines', 'then', 'length', 'toString', 'constructor', '__proto__', '']
  const leaves = [null, undefined, true, -0, Number.NaN, 2n ** 70n, 7, 'a', '\ud800\0\n', new Date(Number.NaN)]
  const makers = [
    () => random.pick(leaves),
    () => random.pick(['x'.repeat(9_000), new Uint8Array(3), new Float32Array(1), new Array(5)]),
    some,
    () => Object.fromEntries(some().map(value => [random.pick(names), value])),
    () => random.pick([new Set(some()), new Map([[1, some()]]), Object.assign(some(), { sku: 1 })]),
    () => Array.from({ length: 1_500 }, () => ({})),
    () => Array.from({ length: 400 }).reduce(inner => [inner], []),
  ]
  return makers[random.below(depth < 2 ? makers.length : 1)]!()
}

/** Throws, rejects, never returns, or returns nonsense. */
function misbehave(random: SeededRandom, given: unknown): unknown {
  const revoked = Proxy.revocable({}, {})
  revoked.revoke()
  const issues = Array.from({ length: 5_000 }, () => ({ message: 'wrong '.repeat(900), path: [{ key: Symbol('s') }] }))
  const thrown = random.pick<unknown>([
    Object.assign(new Error(`cannot open ${marker}`), { errno: -2, syscall: 'open' }),
    new TypeError(marker),
    new Error('long '.repeat(1_000_000)),
    new HarmonyError('VALIDATION', 'odd issues', { issues: [null, { message: 1n }] as never }),
    new HarmonyError('CORRUPT', marker),
    Object.create(null),
    Symbol('thrown'),
    revoked.proxy,
    undefined,
    given,
  ])
  const ways = [
    () => {
      throw thrown
    },
    () => Promise.reject(thrown),
    () => Promise.reject(thrown),
    () => ({ issues }),
    () => random.pick([null, { issues: [] }, { issues: 5 }, { value: 5 }, { value: { id: 1, run: () => {} } }]),
    () => random.pick(['no '.repeat(1_000_000), given, new Promise(() => {})]),
  ]
  return random.pick(ways)()
}

export async function runGateway(seed: number): Promise<{ violations: string[]; outcomes: Set<string> }> {
  const random = seededRandom(`door ${seed}`)
  const violations: string[] = []
  const custom = (validate: (value: unknown) => unknown) => ({ '~standard': { version: 1, vendor: 'test', validate } })
  const schemas = {
    zod: z.object({ id: z.number(), lines: z.array(z.object({ sku: z.string(), count: z.number().default(1) })) }),
    valibot: v.object({ id: v.number(), lines: v.array(v.object({ sku: v.pipe(v.string(), v.trim()) })) }),
    arktype: type({ id: 'number', lines: type({ sku: 'string' }).array() }),
    open: custom(value => (random.chance(0.3) ? new Promise(() => {}) : Promise.resolve({ value }))),
    wild: custom(value => (random.chance(0.3) ? { value } : misbehave(random, value))),
    closed: custom(() => void violations.push('a document was validated that no rule allows')),
  }
  const names = Object.keys(schemas)
  const collections = Object.fromEntries(
    Object.entries(schemas).map(([name, schema]) => [
      name,
      collection({ schema: schema as typeof schemas.zod, key: 'id' }),
    ]),
  )
  /** Documents that a rule or a function has approved. */
  const approved: unknown[] = []
  const allow: WriteRule['allow'] = (_who, { value }) =>
    random.chance(0.2) ? misbehave(random, 'no') : approved.push(value) > 0
  const calls = {
    wild: (_tx: Transaction, argument: unknown) => misbehave(random, argument),
    async put(tx: Transaction<typeof collections>, [name, document]: [string, never]) {
      approved.push(await tx.collections[name]!.put(document))
    },
  }
  const rules: Rules = {
    ...strict,
    version: 1,
    collections,
    read: () => [['count']],
    write: {
      ...Object.fromEntries(names.slice(0, -1).map(name => [name, { collection: name, allow }])),
      count: { prefix: 'count', allow: () => true },
    },
    calls: withAnyArgs(calls),
    guests: { limits: { writesPerSecond: many, requestsPerSecond: many, bytesPerDay: 1e9, messageBytes: many } },
  }

  const cluster = simulate(`door ${seed}`)
  const [host] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer<typeof collections>]
  const world = new GuestWorld(cluster, `${seed}`)
  await cluster.run(world.serve(host as unknown as SimulatedPeer, rules))
  const [guest, other] = [await cluster.run(world.guest()), await cluster.run(world.guest())]
  world.onBytes = (_guest, bytes) => {
    if (bytes.length > answerBytesMax) violations.push(`an answer has ${bytes.length} bytes`)
    if (Buffer.from(bytes).includes(marker)) violations.push('an answer tells of the system')
    if (decodeHostMessage(bytes)?.type !== 'answer') violations.push('a guest has lost its connection')
  }

  const { core } = guest.db as unknown as { readonly core: GuestCore }
  const documentOf = (id: number): unknown =>
    random.chance(0.15) ? valueFrom(random) : { id, lines: random.chance(0.4) ? [{ sku: ' a' }] : valueFrom(random) }
  const opOf = (): CoreOp => {
    const id = random.below(5)
    // A new catalog numbers its collections from 16.
    const key = concatBytes(prefixOf(16 + random.below(names.length)), encodeKey(random.chance(0.95) ? id : [true, 1]))
    const value = encodeValue(documentOf(id) ?? null)
    if (random.chance(0.1)) value[random.below(Math.min(value.length, 12))] = random.below(256)
    return random.chance(0.1) ? { type: 'delete', key } : { type: 'put', key, value }
  }
  const request = (serial: number): Promise<unknown> => {
    if (random.chance(0.6)) {
      const ops = Array.from({ length: random.chance(0.8) ? 1 : 3 }, opOf)
      return core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 60_000 })
    }
    const name = random.pick(['wild', 'put'])
    const argument = random.chance(0.6) ? [random.pick(names.slice(0, -1)), documentOf(serial)] : valueFrom(random)
    return core.writes.call(
      { run: '1'.repeat(32), serial, startVersion: 1, name, args: encodeArgument(argument) },
      guest.id,
      { acknowledged: serial - 1, predecessor: 0, isRepeated: false },
    )
  }

  const outcomes = new Set<string>()
  for (let serial = 1; serial <= 80; serial++) {
    const outcome = request(serial).then(
      () => 'written',
      error => (isHarmonyError(error) ? error.code : String(error)),
    )
    const { version } = await cluster.run(other.db.put('count', serial))
    if ((await cluster.run(other.db.getEntry('count')))?.version !== version)
      violations.push('the other guest is wrong')
    outcomes.add(await cluster.run(outcome))
  }
  if (outcomes.has('COMMIT_UNKNOWN')) violations.push('a write has got no answer')
  for (const name of names)
    for (const document of await cluster.run(host.db.collections[name]!.find()))
      if (!approved.some(one => isSame(one, document))) violations.push(`no rule has seen a document of ${name}`)
  return { violations, outcomes }
}
