import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { afterEach, describe, expect, test, vi } from 'vitest'
import type { DatabaseEvent, Signaling } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { errorToRecord, HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import { packScan, unpackScan } from '../../../src/kv/ports/pack.ts'
import type { Core, CoreJoin, CoreScan, StatusSnapshot } from '../../../src/kv/ports/ports.ts'
import { connectCore } from '../../../src/kv/rpc/client.ts'
import { isPush, openingCall, protocolVersion, type RpcPort } from '../../../src/kv/rpc/protocol.ts'
import { exposeCore } from '../../../src/kv/rpc/service.ts'
import { offerSignaling, signalingBehind } from '../../../src/kv/rpc/signaling.ts'
import { MemoryCore, testClock } from '../../conformance/memory-core.ts'
import { patiently } from '../../support/patiently.ts'
import { sleep } from '../../support/waiting.ts'

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup()
})

function channel(): { near: MessagePort; far: MessagePort } {
  const { port1, port2 } = new MessageChannel()
  cleanups.push(
    () => port1.close(),
    () => port2.close(),
  )
  return { near: port1, far: port2 }
}

const asPort = (port: MessagePort) => port as unknown as RpcPort
const read = { consistency: 'local', maxStalenessMs: 0, timeoutMs: 1000 } as const
const put = { ops: [{ type: 'put', key: Uint8Array.of(0x51), value: Uint8Array.of(1, 1) }], checks: [] } as const
const write = { ...put, idempotencyKey: undefined, timeoutMs: 1000 }

async function connected(core: Core = new MemoryCore()) {
  const { near, far } = channel()
  exposeCore(asPort(far), async () => ({ core, about: 'hello', signalingBehind }))
  let lost: (reason: string) => void = () => {}
  const { core: remote } = await connectCore(asPort(near), {
    loadSignaling: async () => ({ offerSignaling }),
    request: {},
    clock: testClock,
    watch: report => {
      lost = report
    },
  })
  return { remote, near, far, lost: (reason: string) => lost(reason) }
}

const codeOf = (promise: unknown) =>
  Promise.resolve(promise).then(
    () => 'resolved',
    error => (isHarmonyError(error) ? `${error.code}${error.maybeCommitted ? ' maybe' : ''}` : `? ${error}`),
  )

describe('opening', () => {
  test('fails if the other side cannot read the request', async () => {
    const { near, far } = channel()
    exposeCore(asPort(far), async () => ({ core: new MemoryCore(), about: undefined }))
    near.postMessage = () => far.dispatchEvent(new MessageEvent('messageerror'))
    await expect(connectCore(asPort(near), { request: {}, clock: testClock })).rejects.toThrow(/could not read/)
  })

  test('fails if the answer cannot be cloned', async () => {
    const { near, far } = channel()
    exposeCore(asPort(far), async () => ({ core: new MemoryCore(), about: () => {} }))
    await expect(connectCore(asPort(near), { request: {}, clock: testClock })).rejects.toThrow(/DataCloneError/)
  })

  test('hands the request over, ports included', async () => {
    const { near, far } = channel()
    const inner = channel()
    const core = new MemoryCore()
    let got: unknown
    exposeCore(asPort(far), async request => {
      got = request
      return { core, about: { slot: 3 } }
    })
    const request = { name: 'x', port: inner.far }
    const { about } = await connectCore(asPort(near), { request, clock: testClock, transfer: [inner.far] })
    expect(about).toEqual({ slot: 3 })
    expect(got).toMatchObject({ name: 'x' })
    const { port } = got as { port: MessagePort }
    const heard = new Promise(resolve => port.addEventListener('message', event => resolve(event.data)))
    port.start()
    inner.near.postMessage('hello')
    expect(await heard).toBe('hello')
    port.close()
  })

  test('fails with the error that the other side failed with', async () => {
    const { near, far } = channel()
    exposeCore(asPort(far), async () => {
      throw new HarmonyError('LOCKED', 'another tab has it')
    })
    const error = await connectCore(asPort(near), { request: {}, clock: testClock }).catch(caught => caught)
    expect(isHarmonyError(error, 'LOCKED')).toBe(true)
    expect(error.message).toBe('another tab has it')
  })

  test('of another build is VERSION_MISMATCH', async () => {
    const { near, far } = channel()
    exposeCore(asPort(far), async () => ({ core: new MemoryCore(), about: undefined }))
    // What a page of another version would send: comlink's own call with another number in it.
    const { wrap } = await import('comlink')
    const service = wrap<{ open(protocol: number, request: unknown): Promise<{ error: { code: string } }> }>(near)
    expect((await service.open(99, {})).error.code).toBe('VERSION_MISMATCH')
  })

  test('in a worker of an earlier build is VERSION_MISMATCH', async () => {
    const { near, far } = channel()
    const { expose } = await import('comlink')
    const open = async (protocol: number) => {
      const error = errorToRecord(new HarmonyError('VERSION_MISMATCH', `not ${protocol}`))
      return protocol === 10 ? { ok: true } : { ok: false, error }
    }
    expose({ open }, far)
    const opening = connectCore(asPort(near), { request: {}, clock: testClock })
    expect(await codeOf(opening)).toBe('VERSION_MISMATCH')
  })
})

describe('errors', () => {
  test('cross with code, retryable, maybeCommitted and message', async () => {
    const core = new MemoryCore()
    core.write = async () => {
      throw new HarmonyError('NO_QUORUM', 'no majority', { maybeCommitted: true, retryable: false })
    }
    const { remote } = await connected(core)
    const error = await remote.write(write).catch(caught => caught)
    expect(error).toBeInstanceOf(HarmonyError)
    expect(error).toMatchObject({ code: 'NO_QUORUM', message: 'no majority', maybeCommitted: true, retryable: false })
  })

  test('that are bugs reject too, with their stack', async () => {
    const core = new MemoryCore()
    core.getMany = async () => {
      throw new TypeError('x is not a function')
    }
    const { remote } = await connected(core)
    await expect(remote.getMany([], read)).rejects.toThrow(/worker failed: TypeError: x is not a function/)
  })
})

describe('RPC1 nothing hangs', () => {
  test('when the other side is reported lost', async () => {
    const core = new MemoryCore()
    const { remote, lost } = await connected(core)
    core.hold = new Promise(() => {})
    const calls = [
      codeOf(remote.getMany([Uint8Array.of(0x51)], read)),
      codeOf(remote.write(write)),
      codeOf(remote.leave()),
    ]
    lost('its worker died')
    expect(await Promise.all(calls)).toEqual(['CLOSED', 'CLOSED maybe', 'CLOSED'])
    expect(await codeOf(remote.write(write))).toBe('CLOSED')
    await expect(remote.getMany([], read)).rejects.toThrow(/its worker died/)
    await remote.close()
  })

  test('when the port closes', async () => {
    const core = new MemoryCore()
    const { remote, far } = await connected(core)
    core.hold = new Promise(() => {})
    const call = codeOf(remote.write(write))
    far.close()
    expect(await call).toBe('CLOSED maybe')
    expect(await codeOf(remote.getMany([], read))).toBe('CLOSED')
  })

  test('when it is closed here, and the core is closed with it', async () => {
    const core = new MemoryCore()
    const { remote } = await connected(core)
    core.hold = new Promise(() => {})
    const call = codeOf(remote.write(write))
    await Promise.all([remote.close(), remote.close()])
    expect(await call).toMatch(/^CLOSED/)
    expect(await codeOf(remote.write(write))).toBe('CLOSED')
    core.hold = undefined
    expect(await codeOf(core.getMany([], read))).toBe('CLOSED')
  })

  test('when the page goes, the core is closed', async () => {
    const core = new MemoryCore()
    const { near } = await connected(core)
    near.close()
    await expect.poll(() => codeOf(core.getMany([], read))).toBe('CLOSED')
  })

  test('while it dies during the opening', async () => {
    const { near, far } = channel()
    exposeCore(asPort(far), () => new Promise(() => {}))
    const opening = codeOf(connectCore(asPort(near), { request: {}, clock: testClock }))
    far.close()
    expect(await opening).toBe('CLOSED')
  })

  test('pitfall 26: while garbage is collected during a call', async () => {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc') as () => void
    const core = new MemoryCore()
    let release = () => {}
    core.hold = new Promise(resolve => {
      release = resolve
    })
    const call = (async () => codeOf((await connected(core)).remote.write(write)))()
    for (let i = 0; i < 10; i++) {
      collect()
      await sleep(5)
    }
    release()
    expect(await call).toBe('resolved')
  })
})

describe('messages', () => {
  test('say which data a write belongs to, in one space and in several', async () => {
    const core = new MemoryCore()
    const { remote } = await connected(core)
    const asked: unknown[] = []
    const commit = async (request: unknown) => {
      asked.push(request)
      return { version: '1' }
    }
    Object.assign(core, { write: commit, commitAcross: commit })
    const part = { space: undefined, ops: [], checks: [], ranges: [], state: 'state.1' }
    const one = { ...part, lineage: 'one', idempotencyKey: 'key', timeoutMs: 1000 }
    const across = { home: part, others: [part], idempotencyKey: undefined, timeoutMs: 1000 }
    await remote.write(one)
    await remote.commitAcross(across)
    const { space: _space, ...written } = one
    expect(asked).toEqual([written, across])
  })

  test('take together what is called, and answered, within a few microtasks', async () => {
    const core = new MemoryCore()
    const { remote, near } = await connected(core)
    const posting = vi.spyOn(near, 'postMessage')
    let received = 0
    near.addEventListener('message', ({ data }) => {
      if (data.answers !== undefined) received++
    })
    const keys = Array.from({ length: 50 }, (_, i) => Uint8Array.of(0x51, i))
    const later = async (key: Uint8Array, steps: number) => {
      for (let i = 0; i < steps; i++) await undefined
      return remote.getMany([key], read)
    }
    const found = await Promise.all(keys.map((key, i) => later(key, i % 10)))
    expect(found.map(({ count }) => count)).toEqual(keys.map(() => 1))
    expect([posting.mock.calls.length, received]).toEqual([1, 1])
    // A loop that calls for long must not keep the other side waiting.
    await Promise.all(Array.from({ length: 1000 }, () => remote.getMany([], read)))
    expect(posting.mock.calls.length).toBeGreaterThan(10)
  })

  test('have every field of a scan', async () => {
    const [key, flag, name] = [fc.uint8Array(), fc.boolean(), fc.string({ minLength: 1 })]
    const maybe = <T>(one: fc.Arbitrary<T>) => fc.option(one, { nil: undefined })
    const ms = fc.double({ min: 0, noNaN: true })
    const scan = fc.record<ReturnType<typeof unpackScan>>({
      consistency: fc.constantFrom('linearizable', 'bounded', 'local'),
      maxStalenessMs: ms,
      timeoutMs: ms,
      limit: fc.integer({ min: 1 }),
      reverse: flag,
      keysOnly: flag,
      isWhole: flag,
      resumes: flag,
      last: flag,
      stepwise: flag,
      once: flag,
      apart: flag,
      isOfStore: flag,
      count: fc.constantFrom(undefined, 'entries', 'values'),
      snapshot: maybe(name),
      from: maybe(key),
      to: maybe(key),
      follow: maybe(key),
      with: maybe(fc.array(key)),
      continuation: maybe(fc.record({ snapshot: name, after: key })),
    })
    await fc.assert(fc.property(scan, request => void expect(unpackScan(packScan(request))).toEqual(request)))
  })

  test('for the next page of a scan leave at once', async () => {
    const { remote, near } = await connected()
    const posting = vi.spyOn(near, 'postMessage')
    const range = { from: undefined, to: undefined, reverse: false, keysOnly: false, limit: 1 }
    const scan = (continuation: CoreScan['continuation']) => codeOf(remote.scan({ ...read, ...range, continuation }))
    const first = scan(undefined)
    expect(posting).toHaveBeenCalledTimes(0)
    const next = scan({ snapshot: 'gone', after: Uint8Array.of(0x51) })
    expect(posting).toHaveBeenCalledTimes(1)
    expect(await Promise.all([first, next])).toEqual(['resolved', 'SNAPSHOT_TOO_OLD'])
  })

  test('keep their order, also among calls that leave at once', async () => {
    const core = new MemoryCore()
    const { remote } = await connected(core)
    const writing = codeOf(remote.write(write))
    await remote.close()
    expect(await writing).toBe('resolved')
  })

  test('that cannot be cloned fail, and no other call hangs', async () => {
    const { remote } = await connected()
    const bad = remote.getMany([], { ...read, timeoutMs: (() => 1) as unknown as number })
    await expect(bad).rejects.toThrow(/could not be cloned/)
    expect(await codeOf(remote.write(write))).toBe('resolved')
  })
})

describe('RPC2 pushed state', () => {
  test('tells a busy page at once that the data are those of another cluster', async () => {
    const core = new MemoryCore()
    let clusterId = 'own'
    const statusSnapshot = core.statusSnapshot.bind(core)
    core.statusSnapshot = () => ({ ...statusSnapshot(), cluster: { ...statusSnapshot().cluster, clusterId } })
    const sent: string[] = []
    let deliver: (data: unknown) => void = () => {}
    // The page receives nothing, so it acknowledges nothing.
    const port: RpcPort = {
      postMessage: data => {
        if (isPush(data)) sent.push(data.mirror.cluster.clusterId)
      },
      addEventListener: (type, listener) => {
        const before = deliver
        if (type === 'message')
          deliver = data => {
            before(data)
            listener({ data })
          }
      },
      removeEventListener: () => {},
    }
    exposeCore(port, async () => ({ core, about: undefined }))
    deliver(openingCall(1, {}))
    await vi.waitFor(() => expect(sent).toEqual(['own']), patiently)
    await core.write(write)
    clusterId = 'room'
    await core.write(write)
    await core.write(write)
    await vi.waitFor(() => expect(sent).toEqual(['own', 'room']), patiently)
  })

  test('is merged while the page is busy', async () => {
    const core = new MemoryCore()
    const { remote, near } = await connected(core)
    let pushes = 0
    near.addEventListener('message', ({ data }) => {
      if (data.harmonydb === 'push') pushes++
    })
    const seen: StatusSnapshot[] = []
    remote.subscribe(statusSnapshot => seen.push(statusSnapshot))
    // All in one turn of this event loop, which is the page's too.
    for (let i = 0; i < 500; i++) core.partition(i % 2 === 0)
    await core.write(write)
    await expect.poll(() => remote.statusSnapshot().status.storage.keys).toBe(1)
    expect(remote.statusSnapshot()).toEqual(core.statusSnapshot())
    expect(pushes).toBeLessThan(10)
    expect(seen.at(-1)).toEqual(core.statusSnapshot())
  })

  test('events arrive in order, errors as errors, the early ones too', async () => {
    const core = new MemoryCore()
    const { remote } = await connected(core)
    core.emit({ type: 'opened', storage: 'memory' })
    core.emit({ type: 'error', error: new HarmonyError('QUOTA', 'full') })
    await sleep(20)
    const seen: DatabaseEvent[] = []
    const stop = remote.events(event => seen.push(event))
    core.emit({ type: 'health', health: 'ok' })
    await expect.poll(() => seen.length).toBe(3)
    expect(seen.map(event => event.type)).toEqual(['opened', 'error', 'health'])
    const error = seen[1]?.type === 'error' ? seen[1].error : undefined
    expect(isHarmonyError(error, 'QUOTA')).toBe(true)
    stop()
    core.emit({ type: 'health', health: 'solo' })
    await sleep(20)
    expect(seen).toHaveLength(3)
  })

  test('a page that does not read finds a bounded number of events', async () => {
    const core = new MemoryCore()
    const { near, far } = channel()
    exposeCore(asPort(far), async () => ({ core, about: 'hello' }))
    const { wrap } = await import('comlink')
    // Opens and never acknowledges.
    await wrap<{ open(protocol: number, request: unknown): Promise<unknown> }>(near).open(protocolVersion, {})
    const counts: number[] = []
    near.addEventListener('message', ({ data }) => {
      if (data.harmonydb === 'push') counts.push(data.events.length)
    })
    await sleep(20)
    // Over many turns, each of which would be a message.
    for (let i = 0; i < 5000; i++) {
      core.emit({ type: 'role', role: 'leader', term: i })
      if (i % 100 === 0) await sleep(0)
    }
    near.postMessage({ harmonydb: 'acknowledged' })
    await expect.poll(() => counts.at(-1)).toBe(1000)
    expect(counts.length).toBeLessThanOrEqual(2)
  })
})

describe('an own signaling', () => {
  test('on the page is reached from the core', async () => {
    const core = new MemoryCore()
    const { remote } = await connected(core)
    const log: unknown[] = []
    let deliver: (from: string, message: unknown) => void = () => {}
    const own: Signaling = {
      connect: async (room, self, on) => {
        log.push(['connect', room, self])
        deliver = on
        return { send: (to, message) => log.push(['send', to, message]), close: () => log.push(['close']) }
      },
    }
    const options: CoreJoin = {
      room: 'r',
      secret: 's',
      signaling: undefined,
      ownSignaling: own,
      rtc: undefined,
      role: 'auto',
      bootstrap: 'auto',
      onConflict: 'fail',
    }
    await remote.join(options)
    const { ownSignaling, ...rest } = core.joins[0]!
    expect(rest).toEqual({ ...options, ownSignaling: undefined })
    const heard: unknown[] = []
    const session = await ownSignaling!.connect('r', 'me', (from, message) => heard.push([from, message]))
    session.send('*', { hello: 1 })
    deliver('you', { hi: 2 })
    await expect.poll(() => heard).toEqual([['you', { hi: 2 }]])
    session.close()
    await expect.poll(() => log).toEqual([['connect', 'r', 'me'], ['send', '*', { hello: 1 }], ['close']])
  })

  test('that a dead worker has left open is closed', async () => {
    const core = new MemoryCore()
    const { remote, lost } = await connected(core)
    const log: string[] = []
    const connect: Signaling['connect'] = async room => {
      log.push(`opened ${room}`)
      return { send: () => {}, close: () => log.push(`closed ${room}`) }
    }
    await createDatabase(remote).cluster.join({ room: 'r', secret: 'long enough', signaling: { connect } })
    for (const room of ['a', 'b']) await core.joins[0]?.ownSignaling?.connect(room, 'me', () => {})
    lost('its worker died')
    expect(log).toEqual(['opened a', 'opened b', 'closed a', 'closed b'])
  })

  test('is not overtaken by a leave while its module loads (ENTER1)', async () => {
    const core = new MemoryCore()
    const joinsAtLeave: number[] = []
    core.leave = async () => void joinsAtLeave.push(core.joins.length)
    const { cluster } = createDatabase((await connected(core)).remote)
    const signaling: Signaling = { connect: async () => ({ send() {}, close() {} }) }
    await Promise.all([cluster.join({ room: 'r', secret: 'long enough', signaling }), cluster.leave()])
    expect(joinsAtLeave).toEqual([1])
  })

  test('that fails to connect fails in the core', async () => {
    const core = new MemoryCore()
    const { remote } = await connected(core)
    const db = createDatabase(remote)
    await db.cluster.join({
      room: 'r',
      secret: 'long enough',
      signaling: { connect: () => Promise.reject(new Error('no such relay')) },
    })
    await expect(core.joins[0]?.ownSignaling?.connect('r', 'me', () => {})).rejects.toThrow('no such relay')
  })
})
