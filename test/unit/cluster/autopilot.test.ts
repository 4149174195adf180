/** The autopilot as a table: what the leader sees, and which peers should vote. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { peerId } from '../../../src/base/ids.ts'
import {
  type ClusterView,
  defaultPolicy,
  type MemberView,
  planMembership,
} from '../../../src/engine/cluster/voters/autopilot.ts'
import { type Row, serverRows } from './autopilot-rows.ts'

const id = (name: string) => peerId(name.padEnd(32, '0'))

const rows: readonly Row[] = [
  { title: 'PILOT2 does nothing for a single peer', voters: 'a', expected: undefined },
  {
    title: 'makes the second peer a learner: two voters would be no safer than one',
    voters: 'a',
    asking: 'b',
    expected: ['a', 'b'],
  },
  {
    title: 'PILOT2, PILOT3 makes three voters at once when the third peer arrives',
    voters: 'a',
    learners: 'bc',
    expected: ['abc', ''],
  },
  {
    title: 'PILOT6 gives the vote of a departing leader to a live voter, not to one that has just gone',
    voters: 'abc',
    demote: 'a',
    quiet: 'b',
    expected: ['c', 'ab'],
  },
  {
    title: 'PILOT13 takes the vote from a leader that has asked to be a learner',
    voters: 'a',
    learners: 'b',
    wantsLearner: 'a',
    expected: ['b', 'a'],
  },
  {
    title: 'PILOT13 leaves it the vote while no other member can take it, and lets it admit others',
    voters: 'a',
    learners: 'b',
    asking: 'c',
    wantsLearner: 'ab',
    expected: ['a', 'bc'],
  },
  { title: 'PILOT3 fills an empty seat at once', voters: 'a', learners: 'bc', fresh: 'bc', expected: ['abc', ''] },
  {
    title: 'PILOT3 does not give the seat of a silent voter to a peer that has just arrived',
    voters: 'abc',
    learners: 'd',
    silent: 'c',
    fresh: 'd',
    expected: undefined,
  },
  {
    title: 'PILOT3 gives the seat to the steady one of two learners',
    voters: 'abc',
    learners: 'de',
    silent: 'c',
    fresh: 'd',
    expected: ['abe', 'cd'],
  },
  {
    title: 'PILOT3 keeps tabs as voters while a Node peer has just arrived',
    voters: 'abc',
    learners: 'd',
    tabs: 'abc',
    fresh: 'd',
    expected: undefined,
  },
  {
    title: 'PILOT3 fills the seat of a closing voter at once',
    voters: 'abc',
    learners: 'd',
    demote: 'c',
    fresh: 'd',
    expected: ['abd', 'c'],
  },
  {
    title: 'PILOT3 waits until both learners have caught up',
    voters: 'a',
    learners: 'bc',
    behind: 'c',
    expected: undefined,
  },
  { title: 'makes the fourth peer a learner', voters: 'abc', asking: 'd', expected: ['abc', 'd'] },
  { title: 'makes five voters of five peers', voters: 'abc', learners: 'de', expected: ['abcde', ''] },
  { title: 'PILOT2 makes at most five voters', voters: 'abcde', learners: 'fg', expected: undefined },
  { title: 'PILOT1 waits for a pending change', voters: 'a', learners: 'bc', pending: true, expected: undefined },
  { title: 'PILOT1 waits for the end of a joint configuration', voters: 'abc', outgoing: 'a', expected: undefined },
  {
    title: 'PILOT4 a silent voter gives its seat to a learner',
    voters: 'abc',
    learners: 'd',
    silent: 'c',
    expected: ['abd', 'c'],
  },
  {
    title: 'PILOT4 ignores a short silence',
    voters: 'abc',
    learners: 'd',
    quiet: 'c',
    expected: undefined,
  },
  {
    title: 'PILOT4 keeps the seat of a silent voter if no learner can take it',
    voters: 'abc',
    silent: 'c',
    expected: undefined,
  },
  {
    title: 'PILOT5 changes nothing without a live majority',
    voters: 'abc',
    learners: 'de',
    silent: 'bc',
    expected: undefined,
  },
  {
    title: 'PILOT4 replaces one of two silent voters if there is one learner',
    voters: 'abcde',
    learners: 'f',
    silent: 'de',
    expected: ['abcdf', 'e'],
  },
  {
    title: 'PILOT6 makes a closing voter a learner, and fills its seat',
    voters: 'abc',
    learners: 'd',
    demote: 'c',
    expected: ['abd', 'c'],
  },
  { title: 'PILOT6 removes a leaving member', voters: 'abc', learners: 'd', remove: 'c', expected: ['abd', ''] },
  { title: 'PILOT6 leaves one voter when two of three peers remain', voters: 'abc', remove: 'c', expected: ['a', 'b'] },
  { title: 'PILOT6 removes a leaving leader', voters: 'abc', learners: 'd', remove: 'a', expected: ['bcd', ''] },
  {
    title: 'PILOT6 gives the vote of the only voter to the learner when it leaves',
    voters: 'a',
    learners: 'b',
    remove: 'a',
    expected: ['b', ''],
  },
  { title: 'PILOT6 removes a leaving learner', voters: 'abc', learners: 'd', remove: 'd', expected: ['abc', ''] },
  {
    title: 'PILOT7 removes a learner that vanished',
    voters: 'abc',
    learners: 'd',
    vanished: 'd',
    expected: ['abc', ''],
  },
  {
    title: 'PILOT7 keeps a learner that is only silent',
    voters: 'abc',
    learners: 'd',
    silent: 'd',
    expected: undefined,
  },
  {
    title: 'does not promote a peer that wants to be a learner',
    voters: 'a',
    learners: 'bc',
    wantsLearner: 'c',
    expected: undefined,
  },
  {
    title: 'PILOT8 gives a promoted learner the seat of a voter',
    voters: 'abc',
    learners: 'd',
    wantsVoter: 'd',
    expected: ['abd', 'c'],
  },
  {
    title: 'PILOT8 waits until the promoted learner has caught up',
    voters: 'abc',
    learners: 'd',
    behind: 'd',
    wantsVoter: 'd',
    expected: undefined,
  },
  { title: 'PILOT8 the leader keeps its seat', voters: 'a', learners: 'b', wantsVoter: 'b', expected: undefined },
  { title: 'PILOT8 prefers a Node peer to a tab', voters: 'abc', learners: 'd', tabs: 'abc', expected: ['abd', 'c'] },
  {
    title: 'PILOT8 does not give the seat of one tab to another',
    voters: 'abc',
    learners: 'd',
    tabs: 'abcd',
    expected: undefined,
  },
  {
    title: 'PILOT8 does not give the seat of a quiet Node peer to a tab',
    voters: 'abc',
    learners: 'd',
    tabs: 'd',
    quiet: 'bc',
    expected: undefined,
  },
  {
    title: 'PILOT8 fills seats with tabs if there are too few Node peers',
    voters: 'a',
    learners: 'bc',
    tabs: 'bc',
    expected: ['abc', ''],
  },
]

function viewOf(row: Row): ClusterView {
  const names = (text: string | undefined): string[] => [...(text ?? '')]
  const has = (text: string | undefined, name: string): boolean => (text ?? '').includes(name)
  const all = new Set([...names(row.voters), ...names(row.learners), ...names(row.asking)])
  const members = [...all].map(
    (name): MemberView => ({
      id: id(name),
      kind: has(row.tabs, name) ? 'tab' : 'node',
      server: has(row.strangers, name) ? undefined : has(row.servers, name),
      domain: row.domains?.find(domain => domain.includes(name)),
      silentMs: has(row.vanished, name)
        ? defaultPolicy.removeAfterMs + 1
        : has(row.silent, name)
          ? defaultPolicy.deadAfterMs + 1
          : has(row.quiet, name)
            ? defaultPolicy.deadAfterMs - 1
            : 0,
      steadyMs: has(row.fresh, name) ? defaultPolicy.steadyAfterMs - 1 : defaultPolicy.steadyAfterMs,
      caughtUp: !has(row.behind, name) && !has(row.asking, name),
      requestedRole: has(row.wantsLearner, name) ? 'learner' : has(row.wantsVoter, name) ? 'voter' : 'auto',
      departing: has(row.demote, name) ? 'demote' : has(row.remove, name) ? 'remove' : 'no',
    }),
  )
  const configuration = {
    voters: names(row.voters).map(id),
    outgoing: names(row.outgoing).map(id),
    learners: names(row.learners).map(id),
    learnersNext: [],
    everyone: row.everyone ?? false,
  }
  const everyone = row.toEveryone ?? row.everyone ?? false
  return { leader: id(row.voters[0] as string), configuration, changePending: row.pending ?? false, everyone, members }
}

describe('autopilot', () => {
  for (const row of [...rows, ...serverRows]) {
    it(row.title, () => {
      const change = planMembership(viewOf(row))
      const short = (ids: readonly string[]): string => ids.map(one => one[0]).join('')
      expect(change === undefined ? undefined : [short(change.voters), short(change.learners)]).toEqual(row.expected)
    })
  }

  it('follows its rules in every view, and reaches a stable configuration', async () => {
    const flags = fc.record({
      role: fc.constantFrom('voter', 'learner', 'asking'),
      kind: fc.constantFrom('tab' as const, 'node' as const, 'unknown' as const),
      server: fc.constantFrom(false, false, true, undefined),
      domain: fc.constantFrom(undefined, 'x', 'y'),
      silentMs: fc.constantFrom(0, 2000, 6000, 70_000),
      steadyMs: fc.constantFrom(0, 5000),
      caughtUp: fc.boolean(),
      requestedRole: fc.constantFrom('auto' as const, 'voter' as const, 'learner' as const),
      departing: fc.constantFrom('no' as const, 'no' as const, 'demote' as const, 'remove' as const),
    })
    await fc.assert(
      fc.property(fc.array(flags, { minLength: 1, maxLength: 9 }), fc.boolean(), (list, everyone) => {
        const named = list.map((one, at) => ({ ...one, id: id(String.fromCharCode(97 + at)) }))
        const leader = { ...named[0]!, role: 'voter', server: named[0]!.server === true, silentMs: 0, caughtUp: true }
        const all = [leader, ...named.slice(1)]
        const ids = (role: string) => all.filter(one => one.role === role).map(one => one.id)
        const members = all.map(
          ({ id: of, kind, server, domain, silentMs, steadyMs, caughtUp, requestedRole, departing }) => ({
            id: of,
            kind,
            // The leader knows every peer that it is linked to.
            server: silentMs > defaultPolicy.aliveWithinMs ? server : server === true,
            domain,
            silentMs,
            steadyMs,
            caughtUp,
            requestedRole,
            departing,
          }),
        )
        const configuration = {
          voters: ids('voter'),
          outgoing: [],
          learners: ids('learner'),
          learnersNext: [],
          everyone,
        }
        const change = planMembership({ leader: leader.id, configuration, changePending: false, everyone, members })
        if (change === undefined) return
        expect(change.voters.length % 2).toBe(1)
        expect(change.voters.length).toBeLessThanOrEqual(defaultPolicy.votersMax)
        expect(change.voters.filter(one => change.learners.includes(one))).toEqual([])
        const alive = (one: string) => members.some(m => m.id === one && m.silentMs <= defaultPolicy.aliveWithinMs)
        expect(change.voters.filter(alive).length * 2).toBeGreaterThan(change.voters.length)
        for (const one of change.voters) {
          const member = members.find(m => m.id === one)!
          if (!configuration.voters.includes(one))
            expect([member.caughtUp, member.requestedRole !== 'learner', alive(one)]).toEqual([true, true, true])
          expect(member.departing).toBe('no')
        }
        // A peer that has just arrived displaces no voter, except by PILOT9.
        const chosen = members.filter(m => change.voters.includes(m.id))
        const forServers = !everyone && chosen.some(m => m.server) && chosen.every(m => m.server !== false)
        const mayStay = members.filter(m => !forServers || m.server !== false)
        const staying = mayStay.filter(m => configuration.voters.includes(m.id) && m.departing === 'no')
        const displaced = staying.some(m => m.requestedRole !== 'learner' && !change.voters.includes(m.id))
        const come = members.filter(m => !configuration.voters.includes(m.id) && change.voters.includes(m.id))
        if (displaced) expect(come.filter(m => m.steadyMs < defaultPolicy.steadyAfterMs)).toEqual([])
        // A few steps lead to a stable configuration: no two rules undo each other.
        let next = change
        for (let steps = 0; steps < 4 && next.voters.includes(leader.id); steps++) {
          const left = members.filter(m => next.voters.includes(m.id) || next.learners.includes(m.id))
          const again = { voters: next.voters, outgoing: [], learners: next.learners, learnersNext: [], everyone }
          const state = { leader: leader.id, configuration: again, changePending: false, everyone, members: left }
          const more = planMembership(state)
          if (more === undefined) return
          next = more
        }
        expect(next.voters).not.toContain(leader.id)
      }),
      { numRuns: 5000 },
    )
  })
})
