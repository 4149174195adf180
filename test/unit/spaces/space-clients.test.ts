/** Clients of a space that does not exist. */
import { expect, test } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { Watching } from '../../../src/engine/cluster/clients/clients.ts'
import { SpaceClients, type SpaceClientsDeps } from '../../../src/engine/cluster/spaces/space-clients.ts'

/** A space whose group does not run here. `changes` are the callbacks that wait for one. */
function withoutGroup(more: object = {}) {
  const changes = new Set<() => void>()
  const host = {
    clientClock: { now: () => 0, after: () => () => {} },
    home: { read: (...[, , , done]: [unknown, unknown, unknown, (result: undefined) => void]) => done(undefined) },
    directory: { isCurrent: true, find: () => undefined, whenCurrent: (run: () => void) => run() },
    revision: 0,
    whenChanged(run: () => void) {
      changes.add(run)
      return () => changes.delete(run)
    },
    groupOf: () => undefined,
    refusal: () => undefined,
    unusable: () => undefined,
    ...more,
  } as unknown as SpaceClientsDeps
  return { space: new SpaceClients(Uint8Array.of(1), host), changes }
}

function watchOf(space: SpaceClients): Watching {
  const started: Watching[] = []
  space.watch([], undefined, 1000, result => {
    if (!(result instanceof HarmonyError)) started.push(result.watching)
  })
  return started[0]!
}

test('a closed watch no longer waits for its space', () => {
  const { space, changes } = withoutGroup()
  const [idle, asking] = [watchOf(space), watchOf(space)]
  asking.next(() => {})
  expect(changes.size).toBe(2)
  idle.close()
  asking.close()
  expect(changes.size).toBe(0)
})

test('a read that has timed out no longer waits for its space to start', () => {
  const timers: (() => void)[] = []
  const { space, changes } = withoutGroup({
    clientClock: { now: () => 0, after: (_ms: number, run: () => void) => timers.push(run) },
    directory: { isCurrent: true, find: () => ({}), whenCurrent: (run: () => void) => run() },
  })
  const results: unknown[] = []
  space.prepared(1000, result => results.push(result))
  expect(changes.size).toBe(1)
  for (const run of timers) run()
  expect(results).toMatchObject([{ code: 'TIMEOUT' }])
  expect(changes.size).toBe(0)
})

test('a watch with a progress request answers each call once, and waits for the space once', () => {
  let closed: HarmonyError | undefined
  const { space, changes } = withoutGroup({ unusable: () => closed })
  const watching = watchOf(space)
  const answers: string[] = []
  for (const call of ['first', 'second']) {
    watching.next(() => answers.push(call))
    watching.requestProgress()
  }
  watching.next(result => answers.push(result instanceof HarmonyError ? result.code : 'commits'))
  expect(answers).toEqual(['first', 'second'])
  expect(changes.size).toBe(1)
  closed = new HarmonyError('CLOSED', 'the database was closed')
  for (const run of changes) run()
  expect(answers).toEqual(['first', 'second', 'CLOSED'])
})

test('a lock is not taken if its transaction ends before the space is created', () => {
  let create = (): void => {}
  const locked: unknown[] = []
  const group = {
    hasCaughtUp: true,
    isOver: false,
    clients: { lock: (parameters: unknown) => locked.push(parameters) },
  }
  let row: object | undefined
  const host = {
    clientClock: { now: () => 0, after: () => () => {} },
    directory: { find: () => row, whenCurrent: (run: () => void) => run() },
    changes: {
      create: (...[, , done]: [unknown, unknown, (row: object) => void]) => {
        create = () => {
          row = {}
          done(row)
        }
      },
    },
    refusal: () => undefined,
    groupOf: () => (row === undefined ? undefined : group),
    get revision() {
      return row === undefined ? 0 : 1
    },
  } as unknown as SpaceClientsDeps
  const clients = new SpaceClients(Uint8Array.of(1), host)
  const parameters = { mode: 'shared', policy: 'detect', isAcross: false, startOrder: 0, spans: [] } as const
  const answers: string[] = []
  for (const transaction of [1, 2])
    clients.lock({ ...parameters, transaction }, 1000, answer => {
      answers.push(`${transaction} ${answer instanceof HarmonyError ? answer.code : 'granted'}`)
    })
  clients.unlock(1)
  expect(answers).toEqual(['1 ABORTED'])
  create()
  expect(locked).toEqual([{ ...parameters, transaction: 2 }])
})

test('a write with little time does not end others that wait for the same new space', () => {
  let nowMs = 0
  const creations: { readonly byMs: number; readonly fail: () => void }[] = []
  const host = {
    clientClock: { now: () => nowMs, after: () => () => {} },
    directory: { find: () => undefined },
    changes: {
      create: (_name: Uint8Array, byMs: number, done: (result: HarmonyError) => void) =>
        creations.push({ byMs, fail: () => done(new HarmonyError('TIMEOUT', 'no leader confirmed the read in time')) }),
    },
    revision: 0,
    cluster: () => 'one',
  } as unknown as SpaceClientsDeps
  const clients = new SpaceClients(Uint8Array.of(1), host)
  const failed: string[] = []
  const write = { ops: [], checks: [], ranges: [], idempotencyKey: undefined }
  for (const [name, timeoutMs] of [['short', 100] as const, ['long', 5000] as const])
    clients.write(write, timeoutMs, result => 'error' in result && failed.push(`${name} ${result.error.code}`))
  expect(creations.map(({ byMs }) => byMs)).toEqual([100])
  nowMs = 100
  creations[0]!.fail()
  expect(failed).toEqual(['short TIMEOUT'])
  expect(creations.map(({ byMs }) => byMs)).toEqual([100, 5000])
  nowMs = 5000
  creations[1]!.fail()
  expect(failed).toEqual(['short TIMEOUT', 'long TIMEOUT'])
})

test('a snapshot of a space that is dropped meanwhile is released', () => {
  let arrive = (): void => {}
  let released = 0
  const taken = { snapshot: { release: () => released++ } }
  const group = {
    hasCaughtUp: true,
    isOver: false,
    clients: {
      snapshot: (...[, , done]: [unknown, unknown, (result: object) => void]) => {
        arrive = () => done(taken)
      },
    },
  }
  const host = {
    clientClock: { now: () => 0, after: () => () => {} },
    home: { read: (...[, , , done]: [unknown, unknown, unknown, (result: undefined) => void]) => done(undefined) },
    directory: { isCurrent: true, find: () => ({}), whenCurrent: (run: () => void) => run() },
    groupOf: () => group,
    revision: 0,
  } as unknown as SpaceClientsDeps
  const results: unknown[] = []
  new SpaceClients(Uint8Array.of(1), host).snapshot({ consistency: 'local' }, 1000, result => results.push(result))
  group.isOver = true
  arrive()
  expect(results).toMatchObject([{ group: undefined }])
  expect(released).toBe(1)
})

test.each(['created', 'created and dropped'])('what was read in a space that was %s since is not current', what => {
  let row: object | undefined
  let next = 1
  type Answer = (result?: boolean) => void
  const clients = { areCurrent: (...[, , done]: [unknown, unknown, Answer]) => done(true) }
  const group = { hasCaughtUp: true, isOver: false, clients }
  const host = {
    clientClock: { now: () => 0, after: () => () => {} },
    home: {
      read: (...[, , , done]: [unknown, unknown, unknown, Answer]) => {
        if (what === 'created') row = {}
        next = 2
        done()
      },
    },
    directory: {
      isCurrent: true,
      find: () => row,
      whenCurrent: (run: () => void) => run(),
      get spaces() {
        return { next }
      },
    },
    refusal: () => undefined,
    groupOf: () => group,
    get revision() {
      return row === undefined ? 0 : 1
    },
  } as unknown as SpaceClientsDeps
  const space = new SpaceClients(Uint8Array.of(1), host)
  const answers: unknown[] = []
  for (let n = 0; n < 2; n++) space.areCurrent({ checks: [], ranges: [] }, 1000, result => answers.push(result))
  expect(answers).toEqual([false, true])
})
