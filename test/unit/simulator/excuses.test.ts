/** The excuses of the lifetime oracle agree with the manual, do not grow, and are enforced. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { errorCodes } from '../../../src/base/errors.ts'
import { lose } from '../../../tools/runs/lifetime/events/grants.ts'
import type { Scene } from '../../../tools/runs/lifetime/events/scene.ts'
import { Allowance } from '../../../tools/runs/lifetime/oracle/allowance.ts'
import { excuseNames, excuses } from '../../../tools/runs/lifetime/oracle/excuses.ts'
import { History, type Outcome, type Values } from '../../../tools/runs/lifetime/oracle/history.ts'
import { judge } from '../../../tools/runs/lifetime/oracle/verdict.ts'
import { eventKinds } from '../../../tools/runs/lifetime/plan.ts'

const promises = readFileSync(new URL('../../../docs/concepts/promises.md', import.meta.url), 'utf8')
  .replace(/\[([^\]]+)\]\([^)]+\)/g, '$1')
  .replace(/\s+/g, ' ')

it.each(excuseNames)('"%s" quotes the manual, and takes only the errors that it names', name => {
  const { sentence, codes } = excuses[name]
  expect(sentence).not.toBe('')
  expect(promises).toContain(sentence)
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
    'unkept draft: ABSENT VALIDATION',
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
    'wait for a token:',
    'refused token: UNAUTHORIZED token-expires token-null token-throws',
    'copy of the last user: UNAUTHORIZED other-user',
    'drafts of the last user: other-user',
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
