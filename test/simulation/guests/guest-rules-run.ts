/**
 * Guests write under rules that change, at hosts that die and restart. Then the log is replayed:
 * the rules in force must allow each commit of a guest in the state just before it (U6, U10), no
 * blocked guest may write, and each write takes effect once (U8, U9).
 */
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Key, KeyPart } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { keyText } from '../../../src/base/key-map.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { decodeText } from '../../../src/base/text.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { decodeKey } from '../../../src/kv/encoding/key.ts'
import { decodeValue } from '../../../src/kv/encoding/value-decode.ts'
import { type CoreBatch, unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld, type SimulatedGuest } from './guest-world.ts'

const seats = 6
const gates = 2
const limits = {
  requestsPerSecond: 1e6,
  requestsBurst: 1e6,
  writesPerSecond: 1e6,
  writesBurst: 1e6,
  handshakesPerSecond: 1e6,
  ruleMs: 20_000,
}

interface Seat {
  readonly by: string
  readonly n: number
}

/** What the rules of a version say about a seat. */
const isAllowed = (version: number, who: string, next: Seat | undefined, before: Seat | undefined, gate = 0): boolean =>
  (gate + version) % 2 === 0 && (before === undefined || before.by === who) && (next === undefined || next.by === who)

const gateOf = (seat: KeyPart | undefined): Key => ['gate', Number(seat) % gates]

const rulesOf = (version: number): Rules => ({
  ...strict,
  version,
  read: who => [['seat'], ['log', who.id], ['once', who.id]],
  write: {
    seats: {
      prefix: 'seat',
      allow: async (who, { key, value }, read) => {
        const [before, gate] = await read.getMany([key, gateOf(key[1])])
        return isAllowed(version, who.id, value as Seat | undefined, before as Seat | undefined, gate as number)
      },
    },
    log: { prefix: 'log', allow: (who, { key }) => key[1] === who.id },
    once: { prefix: 'once', allow: (who, { key }) => key[1] === who.id },
  },
  guests: { limits },
})

export interface RulesRun {
  readonly violations: readonly string[]
  /** Commits of guests. */
  readonly commits: number
  readonly refused: number
}

type Outcome = 'done' | 'unknown' | 'refused'

export async function runRules(seed: number): Promise<RulesRun> {
  const cluster = simulate(`guest rules ${seed}`)
  const random = seededRandom(`guest rules ${seed}`)
  const peers = await cluster.peers(3)
  const [member, ...hosts] = peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  const violations: string[] = []
  const log: CoreBatch[] = []
  const core = coreOf(member)
  const all = { from: Uint8Array.of(0x10), to: Uint8Array.of(0x61) }
  const watch = await cluster.run(core.watch({ ranges: [all], since: undefined, timeoutMs: 10_000 }))
  const follow = async (): Promise<void> => {
    for (;;) log.push(...unpackBatches(await watch.next()))
  }
  follow().catch(() => {})

  const world = new GuestWorld(cluster, `${seed}`)
  let version = 1
  const serve = (peer: SimulatedPeer): Promise<void> => world.serve(peer, rulesOf(version))
  await cluster.run(Promise.all(hosts.map(serve)))
  const guests = await cluster.run(Promise.all([world.guest(), world.guest(), world.guest()]))

  let pending = 0
  let refused = 0
  const attempt = (work: Promise<unknown>, then: (outcome: Outcome) => void): void => {
    pending++
    const settle = (outcome: Outcome): void => {
      pending--
      if (outcome === 'refused') refused++
      then(outcome)
    }
    work.then(
      () => settle('done'),
      error => settle(isHarmonyError(error) && error.maybeCommitted ? 'unknown' : 'refused'),
    )
  }
  const appended = new Map<string, Outcome>()
  const putOnce = new Map<string, { value: number; outcome: Outcome }[]>()
  let n = 0
  const act = ({ id, db }: SimulatedGuest): void => {
    const value = ++n
    const key = ['seat', random.below(seats)]
    const timeoutMs = 20_000
    const what = random.below(10)
    if (what < 6) {
      const work = random.chance(0.3) ? db.delete(key, { timeoutMs }) : db.put(key, { by: id, n: value }, { timeoutMs })
      attempt(work, () => {})
    } else if (what < 8) {
      const list = ['log', id]
      const append = db.transaction(async tx => tx.put(list, [...((await tx.get<number[]>(list)) ?? []), value]), {
        timeoutMs,
      })
      attempt(append, outcome => appended.set(`${id} ${value}`, outcome))
    } else {
      // All guests use the same keys.
      const calls = putOnce.get(id) ?? []
      putOnce.set(id, calls)
      const idempotencyKey = `k${calls.length}`
      const call = { value, outcome: 'unknown' as Outcome }
      calls.push(call)
      attempt(db.put(['once', id, idempotencyKey], value, { idempotencyKey, timeoutMs }), outcome => {
        call.outcome = outcome
      })
    }
  }

  let down: SimulatedPeer | undefined
  for (let step = 0; step < 50; step++) {
    for (const guest of guests) if (random.chance(0.7)) act(guest)
    if (random.chance(0.4)) {
      const gate = ['gate', random.below(gates)]
      void member.db.put(gate, random.below(4)).catch(() => {})
    }
    if (random.chance(0.08)) world.cut()
    if (random.chance(0.06)) {
      version++
      void serve(random.pick(hosts.filter(host => host !== down))).catch(() => {})
    }
    if (down === undefined && random.chance(0.06)) {
      down = random.pick(hosts)
      world.leave(down)
      down.crash(random.chance(0.5) ? 'lost' : 'kept')
    } else if (down !== undefined && random.chance(0.3)) {
      const back = down
      down = undefined
      await back.open()
      await back.join()
      void serve(back).catch(() => {})
    }
    if (step === 40) {
      void member.db.cluster.revoke(guests[0]!.id).catch(() => {})
      // Some of these are under way when it takes effect.
      for (let i = 0; i < 5; i++) act(guests[0]!)
    }
    await cluster.advance(random.below(60))
  }
  for (let ms = 0; ms < 60_000 && pending > 0; ms += 100) await cluster.advance(100)
  if (pending > 0) violations.push(`${pending} calls of guests were never answered`)
  watch.flush()
  await cluster.advance(1000)

  const state = new Map<string, unknown>()
  let inForce = 0
  let commits = 0
  const blocked = new Set<string>()
  for (const { ops } of log) {
    const rows = ops.filter(({ key }) => key[0] === 0x60)
    const users = ops.filter(({ key }) => key[0] !== 0x60)
    const own = rows.find(({ key }) => key[2] === 2)
    if (own !== undefined && own.type === 'put') {
      const who = `visitor:${decodeText(own.key.subarray(3))}`
      commits++
      if (blocked.has(who)) violations.push(`${who} was blocked, and wrote`)
      for (const op of users) {
        const key = partsOf(op.key)
        if (key[0] !== 'seat') continue
        const next = op.type === 'put' ? (decoded(op.value) as Seat) : undefined
        const before = state.get(keyText(op.key)) as Seat | undefined
        const gate = state.get(JSON.stringify(gateOf(key[1]))) as number | undefined
        if (!isAllowed(inForce, who, next, before, gate))
          violations.push(
            `version ${inForce} does not allow ${who} ${op.type} ${key} ${JSON.stringify({ next, before, gate })}`,
          )
      }
    }
    for (const op of ops) {
      const value = op.type === 'put' ? decoded(op.value) : undefined
      if (op.key[0] === 0x60 && op.key[2] === 3) inForce = (value as { version: number }).version
      if (op.key[0] === 0x60 && op.key[2] === 4) blocked.add(decodeText(op.key.subarray(3))!)
      if (op.key[0] === 0x60) continue
      state.set(keyText(op.key), value)
      if (partsOf(op.key)[0] === 'gate') state.set(JSON.stringify(partsOf(op.key)), value)
    }
  }

  for (const { id } of guests) {
    const list = (await cluster.run(member.db.get<number[]>(['log', id]))) ?? []
    for (const [name, outcome] of appended) {
      const [who, value] = name.split(' ')
      if (who !== id) continue
      const times = list.filter(one => one === Number(value)).length
      const isRight = outcome === 'done' ? times === 1 : outcome === 'unknown' ? times <= 1 : times === 0
      if (!isRight) violations.push(`an append (${outcome}) took effect ${times} times`)
    }
    for (const [i, { value, outcome }] of (putOnce.get(id) ?? []).entries()) {
      const found = await cluster.run(member.db.get(['once', id, `k${i}`]))
      if (outcome === 'done' ? found !== value : outcome === 'refused' && found !== undefined)
        violations.push(`a write with an idempotency key (${outcome}) has left ${found}, not ${value}`)
    }
  }
  if (member.db.cluster.members().length > peers.length) violations.push('a guest has become a member')
  return { violations, commits, refused }
}

const partsOf = (key: Uint8Array): readonly KeyPart[] => {
  const decoded = decodeKey(key)
  if (!decoded.ok) throw decoded.error
  return decoded.value
}

const decoded = (bytes: Uint8Array): unknown => {
  const value = decodeValue(bytes)
  if (!value.ok) throw value.error
  return value.value
}
