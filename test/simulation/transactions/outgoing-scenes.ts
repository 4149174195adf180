/** The gate for a handle's writes, by itself over a simulated peer, for its test and mutations. */
import { expect } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'
import type { HarmonyError } from '../../../src/index.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { outgoingOf, type PatientCall } from '../../../src/kv/database/writes/outgoing.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeWithGaps } from '../../../src/kv/encoding/value-encode.ts'
import type { CoreWrite, Data } from '../../../src/kv/ports/ports.ts'
import { slowFile } from '../../conformance/ways/blobs.ts'
import { codeOf } from '../../support/outcomes.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import type { Scenes } from '../scenes.ts'

const never = () => new Promise<never>(() => {})

const put = (value: unknown, timeoutMs = 10_000): CoreWrite => ({
  ops: [{ type: 'put', key: encodeKey('k'), value: encodeWithGaps(value) }],
  checks: [],
  idempotencyKey: undefined,
  timeoutMs,
})

const patientUntil = (untilReachable: PatientCall['untilReachable']): PatientCall => ({
  read: step => step(),
  untilReachable,
  leaving() {},
})

/** A lone peer with a space. `sent` has what has reached their cores. */
async function gateOf(seed: string) {
  const cluster = simulate(seed)
  const db = await cluster.peer('laptop').open()
  await cluster.run(db.space('bank').put('k', 0))
  const [database, bank] = [spaceRefOf(db).core, spaceRefOf(db.space('bank')).core]
  const sent: { core: Data; request: CoreWrite; answer: Promise<unknown> }[] = []
  for (const core of [database, bank]) {
    const write = core.write.bind(core)
    core.write = request => {
      const answer = write(request)
      sent.push({ core, request, answer })
      return answer
    }
  }
  const messagesOf = (...writes: Promise<unknown>[]): Promise<unknown[]> =>
    cluster.run(
      Promise.all(writes.map(write => write.catch((error: HarmonyError) => `${error.code} ${error.message}`))),
    )
  const slow = (ms: number) => slowFile('photo', () => sleepIn(cluster, ms))
  return { cluster, db, database, bank, outgoing: outgoingOf(database), sent, messagesOf, slow }
}

type Gate = Awaited<ReturnType<typeof gateOf>>

/** The first write waits for ever. Both it and a plain one behind it have to say for what. */
async function expectNamed(what: string, first: (gate: Gate) => Promise<unknown>): Promise<void> {
  const gate = await gateOf(what)
  const [own, behind] = await gate.messagesOf(first(gate), gate.outgoing.write(gate.bank, put(1, 100)))
  expect(own).toMatch(new RegExp(`^TIMEOUT .* this write waited for ${what}`))
  expect(behind).toMatch(new RegExp(`^TIMEOUT .* an earlier write waited for ${what}`))
  expect(gate.sent).toEqual([])
}

export const scenes: Scenes = {
  async 'a plain write reaches the core within its call, and returns the promise of the core'() {
    const { cluster, db, database, outgoing, sent } = await gateOf('plain')
    const request = put(1)
    const answers = [outgoing.write(database, request), db.put('k', 2), db.space('bank').delete('k')]
    expect(sent[0]?.request).toBe(request)
    for (const [at, answer] of answers.entries()) expect(sent[at]?.answer).toBe(answer)
    const later = [db.put('k', 3, { timeoutMs: Infinity }), db.put('k', 4, { idempotencyKey: 'a' }), db.add('n', 1)]
    expect(sent).toHaveLength(6)
    await cluster.run(Promise.all([...answers, ...later]))
  },

  'a timeout names a Blob': () =>
    expectNamed('a Blob', ({ outgoing, database }) => outgoing.write(database, put(slowFile('a', never)))),

  'a timeout names the level': () =>
    expectNamed('the format level', ({ outgoing, database, slow }) =>
      outgoing.write(Object.assign(database, { requireLevel: never }), put(slow(1))),
    ),

  'a timeout names the quorum': () =>
    expectNamed('a quorum', ({ outgoing, database }) => {
      // The peer has a quorum, so the write would not wait without this.
      outgoing.hold('rules', Promise.resolve())
      return outgoing.write(database, put(0), patientUntil(never))
    }),

  'a timeout names the lookup of a key': () =>
    expectNamed('the lookup', ({ outgoing, database }) => outgoing.write(database, put(0), undefined, never())),

  async 'GRANT11 a timeout names the rules, and a hold ends also if its promise rejects'() {
    const { cluster, database, outgoing, messagesOf } = await gateOf('rules')
    const rules = Promise.withResolvers<void>()
    outgoing.hold('rules', rules.promise)
    const long = outgoing.write(database, put(1))
    expect(await messagesOf(outgoing.write(database, put(2, 100)))).toEqual([
      expect.stringMatching(/^TIMEOUT .* this write waited for the new rules/),
    ])
    rules.reject(new Error('no member'))
    expect(await cluster.run(codeOf(long))).toBe('done')
  },

  async 'BLOB3 the order spans spaces and holds, whichever is ready first'() {
    const { cluster, database, bank, outgoing, sent, slow } = await gateOf('order')
    const requests = [put(slow(300)), put(1), put(slow(10)), put(2)]
    const cores = [bank, database, bank, database]
    const writes = requests.map((request, at) => {
      if (at === 2) outgoing.hold('rules', sleepIn(cluster, 100))
      return outgoingOf(cores[at]!).write(cores[at]!, request)
    })
    await cluster.run(Promise.all(writes))
    expect(sent.map(({ request }) => requests.findIndex(({ ops }) => ops === request.ops))).toEqual([0, 1, 2, 3])
    expect(sent.every(({ core }, at) => core === cores[at])).toBe(true)
    const free = outgoing.write(bank, put(3))
    expect(sent).toHaveLength(5)
    await cluster.run(free)
  },

  async 'BLOB3 each write keeps its own time limit, and one that fails lets none overtake'() {
    const { cluster, database, outgoing, sent, slow } = await gateOf('limits')
    const write = (request: CoreWrite, lookup?: Promise<void>) =>
      codeOf(outgoing.write(database, request, undefined, lookup))
    const broken = slowFile('gone', () => Promise.reject(new Error('it was removed')))
    const refused = Promise.reject({ code: 'EXISTS' })
    const ends = [put(slow(1000), 5000), put(1, 100), put(broken), put(2, 3000), put(3, 200)].map(one => write(one))
    ends.push(write(put(slowFile('a', never)), refused))
    await cluster.advance(500)
    ends.push(write(put(4, 2000)))
    expect(sent).toEqual([])
    const codes = ['done', 'TIMEOUT', 'INVALID_VALUE', 'done', 'TIMEOUT', 'EXISTS', 'done']
    expect(await cluster.run(Promise.all(ends))).toEqual(codes)
    expect(sent.map(({ request }) => Math.round(request.timeoutMs / 500) * 500)).toEqual([4000, 2000, 1500])
  },

  async 'STAY2 only the first write looks for a quorum, and for that of its own space'() {
    const { cluster, database, bank, outgoing } = await gateOf('quorums')
    const asked: string[] = []
    const patience = patientUntil(space => {
      asked.push(space === bank ? 'bank' : 'database')
      return sleepIn(cluster, 1000)
    })
    outgoing.hold('rules', Promise.resolve())
    const writes = [bank, database].map(space => outgoing.write(space, put(1, Infinity), patience))
    await cluster.advance(500)
    expect(asked).toEqual(['bank'])
    await cluster.run(Promise.all(writes))
    expect(asked).toEqual(['bank', 'database'])
  },

  async 'BLOB4 close waits for the writes that wait, but not for long, and not for a hold'() {
    const { cluster, db, database, outgoing, slow } = await gateOf('close')
    const writes = [slow(500), 1, slowFile('a', never), 2].map(value => codeOf(outgoing.write(database, put(value))))
    await cluster.run(db.close())
    expect(await cluster.run(Promise.all(writes))).toEqual(['done', 'done', 'CLOSED', 'CLOSED'])
    const held = await gateOf('held')
    held.outgoing.hold('rules', never())
    expect(held.outgoing.beforeClose()).toBeUndefined()
  },

  async 'thousands of waiting writes leave in their order'() {
    const { cluster, database, outgoing } = await gateOf('many')
    outgoing.hold('rules', sleepIn(cluster, 100))
    const order: number[] = []
    const writes = Array.from({ length: 20_000 }, (_, n) =>
      codeOf(
        outgoing.inOrder(database, { ops: [], timeoutMs: n % 2 ? 10 : Infinity, send: async () => order.push(n) }),
      ),
    )
    await cluster.run(Promise.all(writes))
    expect([order.length, order.every((n, at) => n === 2 * at)]).toEqual([10_000, true])
  },
}
