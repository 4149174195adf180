/** Guests and hosts when answers come late, or other work has to go on. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { nextTurn, nodeClock, nodeRandom } from '../../../platform/node/host.ts'
import type { Reader } from '../../../src/api/types.ts'
import { Budget } from '../../../src/base/budget.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { encodeHostHello, guestTranscript, ownVersions, proveHost } from '../../../src/engine/mesh/guest-handshake.ts'
import { encodeGuestKey } from '../../../src/engine/mesh/guest-key.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { openGuestCore, type SocketEvents } from '../../../src/hosting/sync/client/guest-core.ts'
import { HostLink } from '../../../src/hosting/sync/client/host-link.ts'
import { type Answer, encodeHostMessage, type HostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import {
  decodeRequest,
  type GuestRequest,
  helloType,
  proofWithOptionsType,
} from '../../../src/hosting/sync/protocol/requests.ts'
import { defaultLimits } from '../../../src/hosting/sync/rules/limits.ts'
import { ReadRights } from '../../../src/hosting/sync/rules/read-rights.ts'
import { WriteRules } from '../../../src/hosting/sync/rules/write-rules.ts'
import { MessageMemory } from '../../../src/hosting/sync/server/fair/message-memory.ts'
import { GuestCalls } from '../../../src/hosting/sync/server/guest-calls.ts'
import { GuestQueue } from '../../../src/hosting/sync/server/guest-queue.ts'
import { GuestReads } from '../../../src/hosting/sync/server/guest-reads.ts'
import { GuestWatches, type Rights } from '../../../src/hosting/sync/server/guest-watches.ts'
import type { OwnTurns } from '../../../src/hosting/sync/server/own-turns.ts'
import { SharedWatches } from '../../../src/hosting/sync/server/shared-watches.ts'
import { WorkTime } from '../../../src/hosting/sync/server/work-time.ts'
import type { CoreTransaction } from '../../../src/kv/database/transaction/transaction.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeRange } from '../../../src/kv/encoding/range.ts'
import type { CoreSnapshot, SpaceCore } from '../../../src/kv/ports/ports.ts'
import { type CoreBatch, packBatches } from '../../../src/kv/ports/watch-batches.ts'
import { strict } from '../../support/open-rules.ts'

const room = makeIdentity(new Uint8Array(32).fill(1))
const visitor = { id: 'visitor:1', claims: {} }
const welcome = {
  type: 'welcome',
  ...visitor,
  version: 1,
  rules: 1,
  rights: 1,
  messageBytes: 1_000_000,
  about: { writeWindow: 8 },
} as const

/** A host that admits everybody, and answers requests as the test wants. */
const hostThat =
  (
    onRequest: (request: GuestRequest, say: (message: HostMessage) => void, events: SocketEvents) => void,
    signedIn = () => visitor.id,
  ) =>
  (_url: string, events: SocketEvents) => {
    const say = (message: HostMessage): void => queueMicrotask(() => events.onMessage(encodeHostMessage(message)))
    queueMicrotask(() => events.onOpen())
    return {
      close() {},
      send(bytes: Uint8Array) {
        if (bytes[0] === helloType) {
          const hello = encodeHostHello({ ...ownVersions, peer: room.id as never, nonce: new Uint8Array(32) })
          return say({ type: 'hello', hello, proof: proveHost(room, guestTranscript(bytes.subarray(1), hello)) })
        }
        if (bytes[0] === proofWithOptionsType) return say({ ...welcome, id: signedIn() })
        const request = decodeRequest(bytes)
        if (request !== undefined) onRequest(request.type === 'pipelined' ? request.write : request, say, events)
      },
    }
  }

/** A guest's link to such a host. */
async function linkTo(onRequest: Parameters<typeof hostThat>[0]): Promise<HostLink> {
  const link = new HostLink(
    {
      address: { url: 'ws://localhost/guest', key: room.publicKey },
      visitor: makeIdentity(new Uint8Array(32).fill(2)),
      clock: nodeClock,
      random: nodeRandom,
      openSocket: hostThat(onRequest),
    },
    { onChange() {}, onOnline() {}, onError() {}, onReplica() {}, check: async () => undefined },
  )
  link.dispatch({ type: 'connectNow' })
  await link.ready(10_000)
  return link
}

const emptyWrite = (number: number) =>
  ({
    type: 'write',
    number,
    serial: 1,
    startVersion: 1,
    idempotencyKey: undefined,
    ops: [],
    checks: [],
    ranges: [],
  }) as const
const sequence = { acknowledged: 0, predecessor: 0, isRepeated: false }
const busy = { type: 'error', code: 'TIMEOUT', retryable: true, message: 'busy' } as const

it('U8 a write that was sent twice is not called undone by a host that was too busy to look', async () => {
  let writes = 0
  const link = await linkTo((request, say, events) => {
    if (request.type !== 'write') return
    if (++writes === 1) events.onClose()
    else say({ type: 'answer', number: request.number, answer: busy })
  })
  const writing = link.ask('written', emptyWrite, { timeoutMs: 10_000, isWrite: true, sequence })
  await expect(writing).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN', retryable: false })
  expect(writes).toBe(2)
  link.close()
})

it('what a user has sent is not repeated in the name of another one, who has signed in since', async () => {
  const requests: string[] = []
  const users = ['shop:ada', 'shop:bob']
  const core = await openGuestCore(`ws://localhost/guest#${encodeGuestKey(room.publicKey)}`, new Uint8Array(32), {
    clock: nodeClock,
    random: nodeRandom,
    openSocket: hostThat(
      ({ type }, _, events) => {
        if (type === 'write' || type === 'call') requests.push(type)
        if (type === 'write') events.onClose()
      },
      () => users.shift() ?? 'shop:bob',
    ),
  })
  const call = { run: '1'.repeat(32), serial: 1, startVersion: 1, name: 'book', args: new Uint8Array(0) }
  const write = { ops: [], checks: [], idempotencyKey: undefined, timeoutMs: 10_000 }
  const sent = [core.writes.call(call, 'shop:ada', sequence), core.write(write)]
  // A draft ends with its connection, and the outbox sends it again.
  await expect(sent[0]).rejects.toMatchObject({ code: 'SNAPSHOT_TOO_OLD' })
  await expect(sent[1]).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' })
  await expect(core.writes.call(call, 'shop:ada', sequence)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  expect(requests).toEqual(['call', 'write'])
  await core.close()
})

it('a guest pauses before it asks a busy host again for its watch', async () => {
  const pauses: number[] = []
  const after: typeof nodeClock.after = (delayMs, run) => {
    if (delayMs === 500) pauses.push(delayMs)
    return nodeClock.after(delayMs === 500 ? 0 : delayMs, run)
  }
  let starts = 0
  const core = await openGuestCore(`ws://localhost/guest#${encodeGuestKey(room.publicKey)}`, new Uint8Array(32), {
    clock: { ...nodeClock, after },
    random: nodeRandom,
    openSocket: hostThat((request, say) => {
      const answer = (given: Answer): void =>
        say({ type: 'answer', number: (request as { number: number }).number, answer: given })
      if (request.type === 'watch') {
        const isBusy = ++starts > 1 && starts < 5
        answer(isBusy ? busy : { type: 'watching', version: 1, watch: starts, rights: 1 })
      } else if (request.type === 'next') {
        // The host has ended the first watch.
        if (request.watch === 1) answer({ ...busy, code: 'SNAPSHOT_TOO_OLD' })
        else answer({ type: 'commits', batches: packBatches([{ version: 2, resync: false, ops: [] }]) })
      }
    }),
  })
  const watch = await core.watch({ ranges: [], since: undefined, timeoutMs: 10_000 })
  await watch.next()
  expect([starts, pauses.length]).toEqual([5, 3])
  await core.close()
})

describe('the health of a guest', () => {
  /** In virtual time. The host answers pings while `line.isUp`, and calls on `line.answer`. */
  async function start() {
    let nowMs = 0
    const timers = new Set<{ readonly atMs: number; readonly run: () => void }>()
    const after = (delayMs: number, run: () => void) => {
      const timer = { atMs: nowMs + delayMs, run }
      timers.add(timer)
      return () => void timers.delete(timer)
    }
    const line = { isUp: true, pings: 0, late: [] as (() => void)[], answer() {} }
    const core = await openGuestCore(`ws://localhost/guest#${encodeGuestKey(room.publicKey)}`, new Uint8Array(32), {
      clock: { ...nodeClock, now: () => nowMs, after },
      random: nodeRandom,
      openSocket: hostThat((request, say) => {
        if (request.type === 'call')
          line.answer = () => say({ type: 'answer', number: request.number, answer: { type: 'written', version: 2 } })
        if (request.type !== 'ping') return
        line.pings++
        const pong = () => say({ type: 'answer', number: request.number, answer: { type: 'pong' } })
        if (line.isUp) pong()
        else line.late.push(pong)
      }),
    })
    onTestFinished(() => core.close())
    const heard: string[] = []
    core.events(event => void (event.type === 'health' && heard.push(event.health)))
    async function pass(seconds: number): Promise<void> {
      for (const endMs = nowMs + seconds * 1000; nowMs < endMs;) {
        nowMs += 250
        for (const timer of [...timers]) if (timer.atMs <= nowMs && timers.delete(timer)) timer.run()
        await new Promise<void>(nextTurn)
      }
    }
    const call = (bytes: number) => {
      const args = new Uint8Array(bytes)
      core.writes
        .call({ run: '1'.repeat(32), serial: 1, startVersion: 1, name: 'sell', args }, visitor.id, sequence)
        .catch(() => {})
    }
    return { core, line, heard, pass, call }
  }

  it('follows a silent line within ten seconds of a request, and comes back with it', async () => {
    const { core, line, heard, pass, call } = await start()
    line.isUp = false
    call(0)
    await pass(10)
    expect([heard, core.statusSnapshot().cluster.health]).toEqual([['no-quorum'], 'no-quorum'])
    for (const pong of line.late) pong()
    await pass(1)
    expect([heard, core.connection]).toEqual([['no-quorum', 'ok'], 1])
  })

  it('follows it without a request, too, and a lost connection is not reported again', async () => {
    const { line, heard, pass } = await start()
    line.isUp = false
    await pass(30)
    expect(heard).toEqual(['no-quorum'])
    await pass(35)
    expect(heard).toEqual(['no-quorum', 'ok'])
  })

  it('stays ok during a slow call, and costs one ping in twenty seconds after it', async () => {
    const { line, heard, pass, call } = await start()
    call(0)
    await pass(15)
    line.answer()
    await pass(4)
    line.pings = 0
    await pass(60)
    expect([heard, line.pings]).toEqual([[], 3])
  })

  it('stays ok during an upload, which its pings overtake', async () => {
    const { core, heard, pass, call } = await start()
    call(500_000)
    await pass(30)
    expect([heard, core.connection]).toEqual([[], 1])
  })
})

it('a write of many operations leaves the event loop to others while the rules decide', async () => {
  let nowMs = 0
  let turnsTaken = 0
  const clock = { now: () => ++nowMs, after: () => () => {} }
  const turns = { take: async () => void turnsTaken++ } as unknown as OwnTurns
  const { pause } = new WorkTime({ clock, limits: defaultLimits, turns, tenant: [] }, new Budget(1, 1, 0))
  const rules = { ...strict, version: 1, write: { all: { prefix: [], allow: () => true } } }
  const ops = Array.from({ length: 100 }, (_, i) => ({ type: 'delete' as const, key: encodeKey(i) }))
  const write = { who: { id: 'a', claims: {} }, ops, state: {} as Reader, pause, dryRun: async () => {} }
  await new WriteRules({ rules, limits: defaultLimits, clock, report: () => {} }).decide(write)
  expect(turnsTaken).toBeGreaterThan(ops.length / (2 * defaultLimits.turnMs))
})

it('a guest gives back what its host has opened too late', async () => {
  const requests: GuestRequest[] = []
  let open = (): void => {}
  const link = await linkTo((request, say) => {
    requests.push(request)
    if (request.type !== 'watch') return
    const answer = { type: 'watching', version: 1, watch: 7, rights: 1 } as const
    open = () => say({ type: 'answer', number: request.number, answer })
  })
  const watch = (number: number) => ({ type: 'watch', number, since: undefined, ranges: [] }) as const
  await expect(link.ask('watching', watch, { timeoutMs: 1 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  open()
  await expect.poll(() => requests.at(-1)).toEqual({ type: 'unwatch', watch: 7 })
  link.close()
})

/** Rights that depend on nothing in the database. */
function fixed(current: ReadRights, fingerprint: number): Rights {
  return { current, fingerprint, during: () => current, reach: async () => {}, lookBack: async () => {} }
}

it('a watch that has failed makes room for the next one', async () => {
  const watch = async () => ({ version: '00000000000001', next: watched, flush() {}, close() {} })
  const watched = () => Promise.reject(new HarmonyError('TIMEOUT', 'busy'))
  const core = { clock: nodeClock, watch } as unknown as SpaceCore
  const limits = { ...defaultLimits, watches: 1 }
  const queue = new GuestQueue(nodeClock, nextTurn, 5)
  const watches = new GuestWatches({ core, watches: new SharedWatches(core), queue, limits }, () => 0)
  const start = () => watches.start([encodeRange({ prefix: 'a' })], 1, fixed(new ReadRights([[]]), 1))
  const first = await start()
  await new Promise<unknown>(resolve => void watches.ask(first.watch, resolve))
  await expect(start()).resolves.toMatchObject({ version: 1 })
  watches.close()
})

it('a guest does not hear a connection that it has given up', async () => {
  const sayings: ((message: HostMessage) => void)[] = []
  const link = await linkTo((request, say) => {
    if (request.type !== 'watch' || sayings.push(say) === 1) return
    // The first connection still answers, after the guest has asked over the second one.
    for (const [i, watch] of [7, 1].entries()) {
      const answer = { type: 'watching', version: 1, watch, rights: 1 } as const
      sayings[i]?.({ type: 'answer', number: request.number, answer })
    }
  })
  const watching = link.ask('watching', number => ({ type: 'watch', number, since: undefined, ranges: [] }), {})
  link.reconnect()
  await expect(watching).resolves.toMatchObject({ watch: 1 })
  link.close()
})

it('a call whose function is always too slow is refused in the end, but not by a host that is busy', async () => {
  let nowMs = 0
  const clock = {
    now: () => nowMs,
    after(_: number, run: () => void) {
      nextTurn(run)
      return () => {}
    },
  }
  let end = (): void => {}
  const slow = () => new Promise<void>(resolve => (end = resolve))
  const runWhole = (code: () => unknown) => code()
  const tx = { defaults: {}, parts: [], runWhole, rollback: async () => end() } as unknown as CoreTransaction
  const rules = { ...strict, version: 1, calls: { slow: { args: null, run: slow } } }
  const calls = new GuestCalls({ rules, limits: defaultLimits, clock, report: () => {} })
  const call = {
    type: 'call',
    number: 1,
    run: 'a',
    serial: 1,
    startVersion: 1,
    name: 'slow',
    args: new Uint8Array(0),
  } as const
  const attempt = () => calls.run(call, visitor, tx).catch(({ error }) => error.code)
  const codes = []
  // The page gets new drafts all the time, and sends this one again with each.
  for (; nowMs < 60_000; nowMs += 3000) codes.push(await attempt())
  expect(codes).toEqual(Array(20).fill('TIMEOUT'))
  expect(await attempt()).toBe('REFUSED')
})

it('watches that are being started count, too', async () => {
  const watch = async () => {
    await new Promise<void>(nextTurn)
    return { version: '00000000000001', next: watched, flush() {}, close() {} }
  }
  const watched = async () => {
    await new Promise<void>(nextTurn)
    return packBatches([])
  }
  const core = { clock: nodeClock, watch } as unknown as SpaceCore
  const queue = new GuestQueue(nodeClock, nextTurn, 5)
  const host = { core, watches: new SharedWatches(core), queue, limits: defaultLimits }
  const watches = new GuestWatches(host, () => 0)
  const ranges = Array.from({ length: 600 }, (_, i) => encodeRange({ prefix: i }))
  const start = () => watches.start(ranges, undefined, fixed(new ReadRights([[]]), 1))
  const [first, second] = await Promise.allSettled([start(), start()])
  expect([first.status, second.status]).toEqual(['fulfilled', 'rejected'])
  watches.close()
})

it('a guest that waits for commits gets none of what was closed to it meanwhile', async () => {
  let commit: (batches: readonly CoreBatch[]) => void = () => {}
  const watched = () => new Promise<Uint8Array>(resolve => (commit = batches => resolve(packBatches(batches))))
  const watch = async () => ({ version: '00000000000001', next: watched, flush: () => commit([]), close() {} })
  const core = { clock: nodeClock, watch } as unknown as SpaceCore
  const queue = new GuestQueue(nodeClock, nextTurn, 5)
  const watches = new GuestWatches({ core, watches: new SharedWatches(core), queue, limits: defaultLimits }, () => 0)
  const documents = { watched: (ranges: unknown) => ranges, changes: (batch: unknown) => batch }
  const current = { documents, refusesRange: () => undefined } as unknown as ReadRights
  const row = Uint8Array.of(0x60, 0, 16, 1)
  const { watch: name } = await watches.start(
    [{ from: row, to: Uint8Array.of(0x60, 0, 17) }],
    undefined,
    fixed(current, 1),
  )
  const answer = new Promise<unknown>(resolve => void watches.ask(name, resolve))
  await new Promise<void>(nextTurn)
  watches.check(fixed(current, 2))
  commit([{ version: 2, resync: false, ops: [{ type: 'put', key: row, value: Uint8Array.of(1) }] }])
  expect(await answer).toMatchObject({ error: { error: { code: 'SNAPSHOT_TOO_OLD' } } })
  watches.close()
})

it('a guest that asks for many snapshots at once gets no more than the limit', async () => {
  const turn = () => new Promise<void>(nextTurn)
  let taken = 0
  const snapshot = async (): Promise<CoreSnapshot> => {
    const name = `${++taken}`
    await turn()
    return { name, version: '00000000000001' }
  }
  const core = { clock: nodeClock, snapshot, release() {} } as unknown as SpaceCore
  const reads = new GuestReads(core, { ...defaultLimits, snapshots: 1 }, new MessageMemory(1e9).accountOf([]))
  const hold = () => reads.hold({ type: 'hold', number: 1, at: { state: 0, staleMs: 0, seen: 0 } })
  const [first, second, third] = [hold(), hold(), hold()]
  expect(await first).toMatchObject({ state: 1 })
  await turn()
  expect(taken).toBe(1)
  reads.states.release(1)
  expect(await second).toMatchObject({ state: 2 })
  expect(taken).toBe(2)
  reads.states.close()
  await third
})
