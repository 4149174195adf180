/** The excuses of the lifetime oracle agree with the manual, do not grow, and are enforced. */
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { errorCodes } from '../../../src/base/errors.ts'
import { lose } from '../../../tools/runs/lifetime/events/grants.ts'
import type { Scene } from '../../../tools/runs/lifetime/events/scene.ts'
import { Allowance } from '../../../tools/runs/lifetime/oracle/allowance.ts'
import { excuseNames, excuses, type Terms } from '../../../tools/runs/lifetime/oracle/excuses.ts'
import { History, type Outcome, type Values } from '../../../tools/runs/lifetime/oracle/history.ts'
import { judge } from '../../../tools/runs/lifetime/oracle/verdict.ts'
import { eventKinds } from '../../../tools/runs/lifetime/plan.ts'

const promises = readFileSync(new URL('../../../docs/start/promises.md', import.meta.url), 'utf8')
  .replace(/\[([^\]]+)\]\([^)]+\)/g, '$1')
  .replace(/\s+/g, ' ')

it.each(excuseNames)('"%s" quotes the manual, and takes only the errors that it names', name => {
  const { sentence, sentenceOnMerges = sentence, codes }: Terms = excuses[name]
  expect(sentence).not.toBe('')
  for (const quoted of [sentence, sentenceOnMerges]) expect(promises).toContain(quoted)
  const allowance = new Allowance(Object.assign(new History(), { events: new Set(eventKinds) }))
  expect([...errorCodes, 'no code'].filter(code => allowance.allows(name, code)).sort()).toEqual(codes.toSorted())
})

// Delete from this list, and add to it only for a new kind of event.
it('no event gains an excuse, and no excuse gains a code', () => {
  expect(excuseNames.map(name => [`${name}:`, ...excuses[name].codes, ...excuses[name].events].join(' '))).toEqual([
    'failed call: TIMEOUT NO_QUORUM COMMIT_UNKNOWN CLOSED CONFLICT',
    'conflicting edit: ABSENT EXISTS REFUSED',
    'doubted draft:',
    'reused id:',
    'unkept draft: ABSENT',
    'lost commits: device-restored recover witness-put-back witness-wiped directory-put-back room-replaced room-imported import-interrupted large-import move-forced',
    'lost drafts: eviction device-restored',
    'fork: ROOM_CONFLICT device-restored recover witness-put-back witness-wiped directory-put-back room-replaced move-forced',
    'restored draft: COMMIT_UNKNOWN device-restored',
    'merged draft: COMMIT_UNKNOWN directory-put-back room-replaced',
    'backdated draft: COMMIT_UNKNOWN device-restored',
    'copied device: COMMIT_UNKNOWN LOCKED device-copied',
    'forgotten answer: COMMIT_UNKNOWN weeks-pass',
    'partial merge: device-restored recover witness-put-back witness-wiped directory-put-back room-replaced new-device sign-out new-link move-interrupted move-forced leave-and-share join-interrupted',
    'edit beats deletion: device-restored recover witness-put-back witness-wiped directory-put-back room-replaced move-forced',
    'wait for a merge: directory-put-back room-replaced new-device sign-out',
    'discarded data: device-restored recover witness-put-back witness-wiped move-forced newcomer',
    'outdated page: VERSION_MISMATCH release',
    'older schema: VALIDATION FORBIDDEN release release-rolled-back',
    'migrated update: VALIDATION release',
    'refused token: UNAUTHORIZED token-expires token-null token-throws',
    'removed user: FORBIDDEN removal',
    'guest without data: TIMEOUT UNAUTHORIZED room-imported token-expires',
    'full room: QUOTA room-limit witness-room-full witness-full',
    'failing storage: QUOTA STORAGE_LOST full-quota storage-error host-disk-full',
    'frozen page: freeze',
    'power failure: power-failure',
    'wrong clock: wrong-clock host-clock-jump',
    'first download:',
    'import without quorum: import-interrupted large-import',
    'import on a full witness: large-import',
    'expired export: SNAPSHOT_TOO_OLD',
    'fenced backup: LOCKED directory-put-back second-host',
    'refused restore: ABSENT VALIDATION EXISTS room-replaced restore-left-over',
    'lost lock: ABORTED freeze offline slow-line narrow-line silent-line tunnels short-spells release full-quota storage-error sign-out other-user removal close kill power-failure host-restart host-kill host-disk-full witness-kill never-together device-restored recover import-interrupted large-import directory-put-back room-replaced room-imported witness-put-back witness-wiped new-link move-interrupted move-forced leave-and-share',
    'token of a merge: device-restored recover witness-put-back witness-wiped directory-put-back room-replaced new-device move-forced leave-and-share',
    'seat of a merge: late-device failed-join recovery two-recoveries witness-restored',
    'seat of a second room: late-device',
    'seat of a recovery: recovery two-recoveries witness-restored',
    'seat of a restore: witness-restored',
  ])
})

it('an event cannot grant the excuse of another', () => {
  expect(() => lose({ kind: 'reload' } as Scene, 0)).toThrow('reload may not grant')
})

/** One edit in a room that is full, and is then rolled back. */
function historyOf(outcome: Outcome, room: Values, events = ['room-limit', 'room-replaced']) {
  const history = Object.assign(new History(), { events: new Set(events) })
  history.edits.push({
    ...{ number: 1, text: 'put a', device: 'ada', user: undefined, queue: 'ada', aim: undefined, release: [] },
    ...{ writes: { 'a.title': 1 }, isApart: false, madeMs: 1, exposedMs: 1, keptMs: 1, outcome },
    excuses: new Set(['full room']),
  })
  history.losses.push({ fromMs: 0, atMs: 5, untilMs: 5 })
  history.end = { room, items: [], stocked: [], screens: [], jobRuns: {} }
  return history
}

const verdictOn = (...args: Parameters<typeof historyOf>) => judge(historyOf(...args))

it('the update of a note does not inherit the excuse of its insert', () => {
  const history = historyOf({ type: 'committed', atMs: 2 }, { 'a.title': 1 }, ['weeks-pass'])
  const insert = history.edits[0]!
  insert.excuses.add('forgotten answer')
  const outcome = { type: 'refused', code: 'COMMIT_UNKNOWN', reason: '', hasArguments: true, atMs: 51 } as const
  const later = { number: 2, text: 'update of title in n1', madeMs: 50, exposedMs: 50, keptMs: 50 }
  history.edits.push({ ...insert, ...later, writes: { 'a.title': 2 }, outcome, excuses: new Set() })
  expect(judge(history).violations).toEqual([expect.stringContaining('nothing explains edit 2')])
})

it('a refusal needs the code and an event of its excuse, also during a loss', () => {
  const refused = (code: string): Outcome => ({ type: 'refused', code, reason: '', hasArguments: true, atMs: 2 })
  expect(verdictOn(refused('QUOTA'), {}).violations).toEqual([])
  expect(verdictOn(refused('QUOTA'), {}, ['room-replaced']).violations).toHaveLength(1)
  expect(verdictOn(refused('VALIDATION'), {}).violations).toHaveLength(1)
})

it.each([
  [{}, 1],
  [{ 'a.title': 1 }, 0],
])('a run counts only the excuses that it needs: %j', (room, needed) => {
  expect(verdictOn({ type: 'committed', atMs: 2 }, room)).toMatchObject({
    violations: [],
    counts: {
      'committed edits': 1,
      'committed edits not required to survive': 1,
      'runs with the excuse: lost commits': needed,
      'runs with the excuse: full room': 0,
    },
  })
})

describe('a note that a merge has left out of a full room', () => {
  const conflict = { type: 'refused', code: 'QUOTA', reason: '', hasArguments: true, atMs: 9 } as const
  const deletion = { device: 'ada', atMs: 3 }

  /** The edit has been granted `full room`, as is each that waits while the room is full. */
  function faultsOf(outcome: Outcome, heldDeletions: History['heldDeletions'], events = ['witness-full']) {
    const history = Object.assign(historyOf(outcome, {}, events), { heldDeletions, losses: [] })
    Object.assign(history.edits[0]!, { isApart: true, isConflict: outcome.type === 'refused' })
    return judge(history).violations
  }

  it('may be missing if a deletion waited, and the note is a conflict with QUOTA', () => {
    expect(faultsOf(conflict, [deletion])).toEqual([])
  })

  it.each([
    ['no deletion waited', []],
    ['the deletion was of another device', [{ ...deletion, device: 'bob' }]],
    ['the deletion waited for an earlier merge', [{ ...deletion, atMs: 0 }]],
  ])('is not excused if %s', (_, deletions) => {
    expect(faultsOf(conflict, deletions)).toEqual([expect.stringContaining('nothing explains edit 1')])
  })

  it('is not excused if no event filled the room', () => {
    expect(faultsOf(conflict, [deletion], [])).toEqual([expect.stringContaining('nothing explains edit 1')])
  })

  it.each<[string, Outcome, string]>([
    ['there is no conflict', { type: 'committed', atMs: 2 }, 'and so lacks edit 1'],
    ['the conflict has another code', { ...conflict, code: 'VALIDATION' }, 'nothing explains edit 1'],
    ['the conflict has another value', { ...conflict, hasArguments: false }, 'without its arguments'],
  ])('is not excused if %s', (_, outcome, fault) => {
    expect(faultsOf(outcome, [deletion])).toEqual([expect.stringContaining(fault)])
  })
})
