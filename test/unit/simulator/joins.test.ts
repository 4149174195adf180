/** What the lifetime oracle demands of a device that is joining. */
import { describe, expect, it } from 'vitest'
import { type Backup, type Entry, History, type Newcomer } from '../../../tools/runs/lifetime/oracle/history.ts'
import { judge } from '../../../tools/runs/lifetime/oracle/verdict.ts'

const viewer = {
  ...{ name: 'a page', device: 'eve', user: undefined, isGuest: false },
  ...{ store: 'eve', queue: 'eve', release: [], hidden: [], openedMs: 0 },
}

const entry = (id: string, author: Entry['author'], mark = 0): Entry => ({ id, author, mark })
const [day, theirs, own] = [entry('mon', 'room'), entry('theirs', 'room'), entry('own', 'newcomer')]

function violationsOf(given: Partial<Newcomer>, facts: Partial<History> = {}, diary?: Entry[]): readonly string[] {
  const newcomer: Newcomer = {
    ...{ device: 'eve', way: 'merge', days: ['mon'], albums: { room: ['theirs'], newcomer: ['own'] }, fromMs: 0 },
    ...{ edits: [], tickets: [], written: [], conflicts: [], ...given },
  }
  const end = { room: {}, items: [], stocked: [], screens: [], jobRuns: {}, diary }
  return judge(Object.assign(new History(), { events: new Set(['newcomer']), newcomer, end }, facts)).violations
}

const exported = (ids: string[], rest: Partial<Backup> = {}) => ({
  backups: [
    {
      ...{ viewer, call: 'an export', madeMs: 1, atMs: 2, shown: [], has: ids.map(id => `diary/${id}`) },
      ...{ isOfRoom: false, isInRoom: true, hasOwnData: true, ...rest },
    },
  ],
})

it.each([
  ['merge', ['own'], 0],
  ['merge', ['theirs'], 1],
  ['discard-local', ['own'], 0],
  ['discard-local', ['theirs'], 0],
  ['discard-local', [], 1],
  ['empty', ['theirs'], 0],
  ['empty', [], 1],
] as const)('%s: an export of %j has %i faults', (way, ids, faults) => {
  expect(violationsOf({ way }, exported([...ids]))).toHaveLength(faults)
})

it('a linearizable export during a merge may have only the data of the room', () => {
  expect(violationsOf({}, exported(['theirs'], { isOfRoom: true }))).toEqual([])
})

it('an export is not empty after a discard, even if the device is in no room', () => {
  const facts = { ...exported([], { isInRoom: false }), discarding: new Set(['eve']) }
  expect(violationsOf({ way: 'discard-local' }, facts)).toHaveLength(1)
  expect(violationsOf({ way: 'discard-local' }, { ...facts, ...exported([]) })).toHaveLength(1)
})

it('an export has the first note if the screen had it', () => {
  expect(violationsOf({}, exported(['own'], { shown: ['a'] }))).toEqual([expect.stringContaining('lacks notes/a')])
})

it.each(['nothing', 'no answer'] as const)('a page is not ok while a local read gives %s', answer => {
  expect(violationsOf({}, { reports: [{ viewer, atMs: 1, answer }] })).toEqual([expect.stringContaining('reports ok')])
})

it('a ticket needs the counter of the room, also after a join that was given up', () => {
  const tickets = [{ isFound: false, atMs: 2 }]
  expect(violationsOf({ tickets })).toEqual([expect.stringContaining('gives out a ticket')])
  expect(violationsOf({ tickets, givenUpMs: 1 })).toHaveLength(1)
})

it.each(['update', 'delete'] as const)('the %s of an entry reaches the one that its user saw', type => {
  const by = (author: Entry['author']) => ({ edits: [{ type, seen: entry('mon', author), mark: 1, isKept: true }] })
  const [kept, changed] = [[day], type === 'delete' ? [] : [{ ...day, mark: 1 }]].map(one => [...one, theirs, own])
  expect(violationsOf(by('newcomer'), {}, kept)).toEqual([])
  expect(violationsOf(by('newcomer'), {}, changed)).toEqual([expect.stringContaining('has reached the entry mon')])
  expect(violationsOf(by('room'), {}, changed)).toEqual([])
  expect(violationsOf(by('room'), {}, kept)).toEqual([expect.stringContaining(`lacks its ${type}`)])
})

describe('an entry that a merge has left out of a full room', () => {
  const conflicts = [{ entry: own, code: 'QUOTA' }]
  const lacks = [expect.stringContaining('lacks diary/own'), expect.stringContaining('the room lacks the entry own')]
  const faultsOf = (given: Partial<Newcomer>, facts: Partial<History> = {}) => {
    const full = { events: new Set(['newcomer', 'witness-full']), heldDeletions: [{ device: 'eve', atMs: 1 }] }
    return violationsOf(given, { ...exported(['theirs']), ...full, ...facts }, [day, theirs])
  }

  it('may be missing if a deletion waited, and the entry is a conflict with QUOTA', () => {
    expect(faultsOf({ conflicts })).toEqual([])
  })

  it.each<[string, Partial<History>]>([
    ['no deletion waited', { heldDeletions: [] }],
    ['the deletion was of another device', { heldDeletions: [{ device: 'ada', atMs: 1 }] }],
    ['no event filled the room', { events: new Set(['newcomer']) }],
  ])('is owed if %s', (_, facts) => {
    expect(faultsOf({ conflicts }, facts)).toEqual(lacks)
  })

  it.each<[string, Newcomer['conflicts']]>([
    ['there is no conflict', []],
    ['the conflict has another code', [{ entry: own, code: 'EXISTS' }]],
    ['the conflict is of another entry', [{ entry: entry('mon', 'newcomer'), code: 'QUOTA' }]],
    ['the conflict has another value', [{ entry: entry('own', 'room'), code: 'QUOTA' }]],
  ])('is owed if %s', (_, listed) => {
    expect(faultsOf({ conflicts: listed })).toEqual(lacks)
  })

  it('is owed to an export from before the deletion', () => {
    expect(faultsOf({ conflicts }, { heldDeletions: [{ device: 'eve', atMs: 3 }] })).toEqual([lacks[0]])
  })
})
