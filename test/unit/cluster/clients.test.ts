/** The operations of a process on one group, over a replica that does not move. */
import { expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { groupId, type Index, index, timestamp } from '../../../src/base/ids.ts'
import { Clients, type ClientsDeps } from '../../../src/engine/cluster/clients/clients.ts'
import type { ReadLevel } from '../../../src/engine/cluster/peer-types.ts'
import { MemoryEngine } from '../../../src/engine/storage/memory-engine.ts'
import { HandClock } from '../hand-clock.ts'

const key = Uint8Array.of(40)

function clientsOver<R extends { readonly applied: Index }>(replica: R) {
  const time = new HandClock()
  const clock = Object.assign(time, { wall: () => 0, soon: (run: () => void) => run() })
  const idle = { prepared: { size: 0, undecidedCount: 0 }, decisionRecords: { open: new Map() }, status: () => ({}) }
  const clients = new Clients({
    clock,
    hostClock: clock,
    random: { fill: (bytes: Uint8Array) => bytes.fill(7) },
    engine: new MemoryEngine(),
    startUploads: () => undefined,
    replica: () => ({ ...idle, ...replica, hasApplied: (at: Index) => replica.applied >= at }),
    localFrom: () => index(5),
    isSealed: () => false,
    unusable: () => undefined,
    refusal: () => undefined,
    seeks: () => false,
    progressMs: () => Number.NEGATIVE_INFINITY,
    resendAfterMs: () => 2000,
    obstacleIn: () => undefined,
  } as unknown as ClientsDeps)
  const answers: string[] = []
  const read = (consistency: 'local' | 'linearizable'): void => {
    const level: ReadLevel = { consistency }
    const answer = (result: unknown) => answers.push(result instanceof HarmonyError ? result.code : 'answered')
    clients.read(level, 1000, view => view.get(key) === undefined, answer)
  }
  return { clients, time, answers, read }
}

it('a local read that waits for the log has a time limit', () => {
  const { clients, time, answers, read } = clientsOver({ applied: index(0), whenApplied() {} })
  read('local')
  time.nowMs = 999
  clients.tick()
  expect(answers).toEqual([])
  time.nowMs = 1000
  clients.tick()
  expect(answers).toEqual(['TIMEOUT'])
})

const phase = { type: 'prepareParticipant', id: '7'.repeat(32), home: groupId(3) } as const
const ops = [{ type: 'put', key, value: key } as const]
const undecided = { serial: 1, idempotencyKey: undefined, checks: [], ranges: [], ops, phase }

it('a read that waits for a decision ends with the peer', () => {
  const { clients, answers, read } = clientsOver({ applied: index(9), readable: true })
  clients.undecided.applied([phase], [{ sinceMs: 0, write: undecided }])
  read('linearizable')
  expect(answers).toEqual([])
  clients.close(() => new HarmonyError('CLOSED', 'the database was closed'))
  expect(answers).toEqual(['CLOSED'])
})

it('what a call waits for first is a part of its time', () => {
  const contexts: number[] = []
  const replica = {
    applied: index(9),
    stateTimestamp: timestamp(4),
    readIndex: (context: number) => void contexts.push(context),
    whenApplied: (_: Index, run: () => void) => run(),
  }
  const { clients, time, answers } = clientsOver(replica)
  clients.undecided.applied([phase], [{ sinceMs: 0, write: undecided }])
  const answer = (name: string) => (result: unknown) =>
    answers.push(`${name} ${result instanceof HarmonyError ? result.code : 'answered'}`)
  const everything = { from: undefined, to: undefined }
  clients.snapshot({ consistency: 'linearizable' }, 1000, answer('snapshot'), { ...everything, waitMs: 1000 })
  clients.whenDecided(phase.id, 1000, answer('decided'))
  time.nowMs = 600
  for (const context of contexts) clients.reads.onReadIndex(context, index(9))
  expect(answers).toEqual([])
  time.goTo(1000)
  expect(answers.sort()).toEqual(['decided TIMEOUT', 'snapshot TIMEOUT'])
})

it('a watch from a version ends with its time if the log that it searches is given up', () => {
  const replica = { applied: index(9), stateTimestamp: timestamp(4), hasSkipped: () => false, history: { find() {} } }
  const { clients, time, answers } = clientsOver(replica)
  clients.watchFrom(timestamp(3), 1000, result => answers.push(result instanceof HarmonyError ? result.code : 'begun'))
  expect(answers).toEqual([])
  time.goTo(1000)
  clients.tick()
  expect(answers).toEqual(['TIMEOUT'])
})
