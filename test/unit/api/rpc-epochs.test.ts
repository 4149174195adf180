/** A page that serves guests needs the epochs of its core, which runs behind a port. */
import { expect, onTestFinished, test } from 'vitest'
import { equalBytes } from '../../../src/base/bytes.ts'
import type { Core, Epochs } from '../../../src/kv/ports/ports.ts'
import { connectCore } from '../../../src/kv/rpc/client.ts'
import { acknowledgement, isPush, kindOf, type RpcPort } from '../../../src/kv/rpc/protocol.ts'
import { ReconnectingClient } from '../../../src/kv/rpc/reconnect.ts'
import { serveClient } from '../../../src/kv/rpc/service.ts'
import { MemoryCore, testClock } from '../../conformance/memory-core.ts'

const ops = [{ type: 'put', key: Uint8Array.of(0x51), value: Uint8Array.of(1, 1) }] as const
const write = { ops, checks: [], idempotencyKey: undefined, timeoutMs: 60_000 }
const update = Uint8Array.of(1, 2, 3)
const epoch = (first: number) => ({ id: `epoch ${first}`, first })

interface Holder {
  /** It takes no acknowledgements, as if its page were too busy to send them. */
  readonly isUnacknowledged?: boolean
  /** Its status tells of no commit, as the status of a real core does only later. */
  readonly isStatusLate?: boolean
}

/** A core behind a port. The next commit after `beginEpoch` is the first of a new epoch. */
function holder({ isUnacknowledged, isStatusLate }: Holder = {}) {
  const memory = new MemoryCore()
  const epochs = [epoch(1)]
  const pushed: (Epochs | undefined)[] = []
  const named: unknown[] = []
  let next: number | undefined
  const commit = memory.write.bind(memory)
  const core: Core = Object.assign(memory, {
    epochs: () => epochs,
    write(...given: Parameters<Core['write']>) {
      if (next !== undefined) epochs.push(epoch(next))
      next = undefined
      return commit(...given)
    },
    async presence(_tab: string, request: Uint8Array, who?: unknown) {
      // Other requests withdraw a tab whose port has ended.
      if (equalBytes(request, update)) named.push(who)
      return new Uint8Array(0)
    },
  })
  if (isStatusLate) core.subscribe = () => () => {}
  const { port1: near, port2: far } = new MessageChannel()
  onTestFinished(() => near.close())
  const [send, answer] = [near.postMessage.bind(near), far.postMessage.bind(far)]
  near.postMessage = data => (isUnacknowledged && kindOf(data) === acknowledgement.harmonydb ? undefined : send(data))
  far.postMessage = data => {
    if (isPush(data)) pushed.push(data.epochs)
    answer(data)
  }
  serveClient(core, far as unknown as RpcPort)
  const beginEpoch = (first: number): void => {
    next = first
  }
  return { port: near as unknown as RpcPort, pushed, named, beginEpoch }
}

const connect = async (port: RpcPort) => (await connectCore(port, { request: {}, clock: testClock })).core

test.each<Holder>([
  {},
  { isUnacknowledged: true },
  { isStatusLate: true },
  { isUnacknowledged: true, isStatusLate: true },
])('a client has an epoch before it gets a version of it: %o', async options => {
  const { port, beginEpoch } = holder(options)
  const core = await connect(port)
  expect(core.epochs?.()).toEqual([epoch(1)])
  for (const first of [2, 4, 6]) {
    await core.write(write)
    beginEpoch(first)
    expect(await core.write(write).then(() => core.epochs?.()?.at(-1))).toEqual(epoch(first))
  }
  expect(core.epochs?.()).toEqual([1, 2, 4, 6].map(epoch))
})

test('epochs are pushed only when they have changed, and other pushes leave them alone', async () => {
  const { port, pushed, beginEpoch } = holder()
  const core = await connect(port)
  const pushOthers = async (): Promise<void> => {
    for (const count = pushed.length + 3; pushed.length < count;) await core.write(write)
  }
  await pushOthers()
  beginEpoch(9)
  await pushOthers()
  await pushOthers()
  expect(pushed.filter(epochs => epochs !== undefined)).toEqual([[epoch(1)], [epoch(1), epoch(9)]])
  expect(core.epochs?.()).toEqual([epoch(1), epoch(9)])
})

test("a tab has the epochs of each holder, and passes on the name of a guest's presence", async () => {
  const tab = new ReconnectingClient(testClock)
  onTestFinished(() => tab.core.close())
  for (const { port, named } of [holder(), holder()]) {
    await tab.attach(port, { request: {} })
    expect(tab.core.epochs?.()).toEqual([epoch(1)])
    for (const who of ['invite:rita', undefined]) await tab.core.presence!('tab', update, who as never)
    expect(named).toEqual(['invite:rita', undefined])
  }
})
