/**
 * The client side of writes, without a cluster: a decision that reaches a leader before the
 * prepared transaction.
 */
import { expect, it, vi } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { groupId, timestamp } from '../../../src/base/ids.ts'
import { AppendedStamps } from '../../../src/engine/cluster/clients/chained-checks.ts'
import { decideOf } from '../../../src/engine/cluster/clients/commit-requests.ts'
import { decisionOf } from '../../../src/engine/cluster/clients/prepared-deadlines.ts'
import { firstReference } from '../../../src/engine/cluster/clients/session-limits.ts'
import type { WriteResult } from '../../../src/engine/cluster/clients/write-request.ts'
import { Writes } from '../../../src/engine/cluster/clients/writes.ts'
import type { Command, WritesCommand } from '../../../src/engine/raft-group/state-machine/command.ts'
import type { Clock } from '../../../src/platform.ts'

const clock: Clock = { now: () => 0, wall: () => 0, after: () => () => {}, soon: run => run() }

/** A client whose commands reach a leader, which has not answered yet. */
function client(): { writes: Writes; posted: Command[]; session(): string } {
  const posted: Command[] = []
  let session = ''
  const writes = new Writes({
    clock,
    random: { fill: bytes => bytes.fill(7) },
    post(of, _serial, command) {
      session = of
      posted.push(command)
      return 'sent'
    },
    lockOn: () => undefined,
    progressMs: () => Number.NEGATIVE_INFINITY,
    resendAfterMs: () => 2000,
    whenDecided: () => {},
    obstacleTo: () => undefined,
    awaitsUpload: () => false,
    onWithdrawn: () => {},
    holderOf: () => undefined,
    refusal: () => undefined,
    onHeld: () => {},
  })
  return { writes, posted, session: () => session }
}

it('resends a decision under its serial while the leader does not know the prepared transaction', () => {
  const { writes, posted, session } = client()
  const results: WriteResult[] = []
  writes.submit(decisionOf('x', 'committed'), 1000, result => results.push(result))
  writes.sessionOpened(session())
  expect(posted.map(({ type }) => type)).toEqual(['openSession', 'writes'])
  const at = timestamp(9)
  for (let times = 0; times < 2; times++) writes.applied(session(), [{ serial: 1, outcome: { type: 'unready' } }])
  expect(posted).toHaveLength(4)
  expect(posted[3]).toMatchObject({ writes: [{ serial: 1, phase: { type: 'decide', id: 'x' } }] })
  expect(results).toEqual([])
  const outcome = { type: 'committed', at } as const
  writes.applied(session(), [{ serial: 1, outcome }])
  expect(results).toEqual([{ outcome }])
  expect([posted.length, writes.count]).toEqual([4, 0])
})

it('sends again in a new history only what does not depend on the old one', () => {
  const { writes, posted, session } = client()
  const key = Uint8Array.of(40)
  const write = { checks: [], ranges: [], ops: [{ type: 'delete', key } as const], idempotencyKey: undefined }
  const commit = { startTimestamp: timestamp(1), others: [groupId(1)], applied: [] }
  const results: string[] = []
  for (const [name, request] of Object.entries({
    plain: write,
    'if absent': { ...write, checks: [{ key, at: timestamp(0) }] },
    'if unchanged': { ...write, checks: [{ key, at: timestamp(2) }] },
    'in two spaces': decideOf('7'.repeat(32), { ...write, group: groupId(0) }, commit, undefined),
  }))
    writes.submit(request, 1000, result => results.push(`${name}: ${'error' in result ? result.error.code : 'done'}`))
  writes.sessionOpened(session())
  expect(posted.map(({ type }) => type)).toEqual(['openSession', 'writes'])
  writes.restart()
  expect(results).toEqual(['if unchanged: CONFLICT', 'in two spaces: CONFLICT'])
  writes.kick(false)
  writes.sessionOpened(session())
  expect(posted.at(-1)).toMatchObject({ writes: [{ serial: 1 }, { serial: 2 }] })
})

it('sends the rest of a returned command again, although an earlier copy has answered its first write', () => {
  const { writes, posted, session } = client()
  const write = { checks: [], ranges: [], ops: [], idempotencyKey: undefined, isOrdered: true }
  for (let i = 0; i < 3; i++) writes.submit(write, Infinity, () => {})
  writes.sessionOpened(session())
  writes.applied(session(), [{ serial: 1, outcome: { type: 'committed', at: timestamp(1) } }])
  writes.returned(session(), 1, 'pending')
  writes.kick(false)
  expect(posted.at(-1)).toMatchObject({ writes: [{ serial: 2 }, { serial: 3 }] })
})

it('fails thousands of writes in one pass over the queue', () => {
  const { writes } = client()
  const write = { checks: [], ranges: [], ops: [], idempotencyKey: undefined }
  const failed: number[] = []
  for (let i = 0; i < 5000; i++) writes.submit(write, 1000, () => failed.push(i))
  const splices = vi.spyOn(Array.prototype, 'splice')
  writes.failAll(() => new HarmonyError('NO_QUORUM', 'no leader is known'))
  const { length } = splices.mock.calls
  splices.mockRestore()
  expect([failed.length, failed[0], failed.at(-1), length]).toEqual([5000, 0, 4999, 0])
  expect([writes.count, writes.bytes]).toEqual([0, 0])
})

it('replaces a reference only by the timestamp of that very write, and only in a copy (CHAIN2)', () => {
  const commandOf = (session: string, serials: number[], reads: number[] = []): WritesCommand => {
    const checks = reads.map(serial => ({ key: Uint8Array.of(40), at: timestamp(firstReference + serial) }))
    const writes = serials.map(serial => ({ serial, checks, ranges: [], ops: [], idempotencyKey: undefined }))
    return { type: 'writes', session, floor: 0, writes }
  }
  const stamps = new AppendedStamps()
  stamps.add(commandOf('ours', [1, 2, 4, 6]), 10)
  stamps.add(commandOf('theirs', [2, 3]), 20)
  const command = commandOf('ours', [7, 8], [2, 3, 4, 7])
  const versionsIn = ({ writes }: WritesCommand) => writes[1]!.checks.map(({ at }) => at)
  expect(versionsIn(stamps.resolved(command, timestamp(30)))).toEqual([11, firstReference + 3, 12, 30])
  expect(versionsIn(command)).toEqual([2, 3, 4, 7].map(serial => firstReference + serial))
  // The release of outcomes repeats the last serial, below its floor (WRITE11).
  stamps.add(command, 30)
  stamps.add({ ...commandOf('ours', [8]), floor: 9 }, 32)
  expect(versionsIn(stamps.resolved(commandOf('ours', [9, 10], [8]), timestamp(33)))).toEqual([31])
})
