/** The table of epochs, its place in the metadata, and what two positions prove. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { index, term, timestamp } from '../../../../src/base/ids.ts'
import { contradicts, type LeaderPosition } from '../../../../src/engine/raft-group/position.ts'
import { type EpochTable, epochsMax, withEpoch } from '../../../../src/engine/raft-group/state-machine/epochs.ts'
import { splitExtension, withExtension } from '../../../../src/engine/raft-group/state-machine/metadata-extension.ts'

type Kind = 'noop' | 'command' | 'configuration'

/** A sole voter after a first term and these entries. They differ from the index `forkAt` on. */
function after(kinds: readonly Kind[], forkAt = Number.POSITIVE_INFINITY): LeaderPosition {
  let table: EpochTable = { known: [], isDue: true }
  const last = { index: index(1), term: term(1), at: timestamp(0) }
  for (const kind of kinds) {
    last.index++
    if (kind === 'noop') {
      last.term++
      table = { ...table, isDue: true }
    } else if (kind === 'command') {
      last.at++
      const data = Uint8Array.of(last.index, Number(last.index >= forkAt))
      if (table.isDue) table = withEpoch(table, { ...last, kind, data }, last.at)
    }
  }
  const leader = { leadsIn: last.term, commit: last.index, lastIndex: last.index, voters: 1, isAbridged: false }
  return { ...last, ...leader, epochs: table.known }
}

const entries = fc.array(fc.constantFrom<Kind>('noop', 'command', 'configuration'))
const forgetting = (count: number, of: LeaderPosition): LeaderPosition => ({ ...of, epochs: of.epochs.slice(count) })

it('FORK1: two positions of one history never contradict, whatever epochs they lack', async () => {
  await fc.assert(
    fc.property(entries, entries, fc.nat(3), fc.nat(3), (common, later, a, b) => {
      const [behind, ahead] = [forgetting(a, after(common)), forgetting(b, after([...common, ...later]))]
      expect(contradicts(behind, ahead)).toBe(false)
      const elected = { ...behind, leadsIn: term(ahead.term + 1), lastIndex: index(ahead.index + 1) }
      expect(contradicts(ahead, elected)).toBe(false)
    }),
    { numRuns: 1000 },
  )
})

it('EPOCH1: a command that a restarted copy lacks is always a contradiction', async () => {
  await fc.assert(
    fc.property(entries, entries, entries, entries, (common, before, behind, anew) => {
      const own = after([...common, ...before, 'command', ...behind])
      expect(contradicts(own, after([...common, 'noop', ...anew], common.length + 2))).toBe(true)
    }),
    { numRuns: 1000 },
  )
})

it('EPOCH2: the metadata has the newest epochs, and the same outcomes for a release that ignores them', () => {
  const { epochs: known } = after(Array.from({ length: epochsMax + 5 }, (): Kind[] => ['command', 'noop']).flat())
  expect([known.length, known[0]?.term]).toEqual([epochsMax, 6])
  const outcomes = [[7, { type: 'held', by: 'a' }] as const]
  const sessions = [
    { id: 'unused', floor: 0, outcomes: [] },
    { id: 'used', floor: 7, outcomes },
  ]
  const epochs = { known, isDue: true }
  const extended = withExtension(sessions, epochs)
  expect(splitExtension(extended)).toEqual({ sessions, epochs })
  expect([...new Map(extended[1]!.outcomes)]).toEqual(outcomes)
  expect(splitExtension([{ id: 'damaged', floor: 7, outcomes: [...outcomes, ...outcomes] }])).toBeUndefined()
})
