/** Without one of the rules of `integrations/locks/ticket.ts`, a law or a directed test fails. */
import { afterAll, expect, test } from 'vitest'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { failureOf, type NamedTests } from '../../support/mutated-tests.ts'
import { firstBroken } from '../seeds.ts'
import type { runLocks } from './lock-run.ts'

const edit = (name: string, from: string, to: string): Mutation => ({
  file: `integrations/locks/${name}.ts`,
  edits: [[from, to]],
})

const unsorted = edit('queue', '(a.version < b.version ? -1 : a.version > b.version ? 1 : 0)', '(a.id < b.id ? -1 : 1)')

/** The law that breaks, and the seed that showed it last time. */
const lawBreakers: Record<string, readonly [law: number, seed: number, Mutation]> = {
  'TICKET1: the lowest version holds the lock': [2, 1, unsorted],
  'TICKET1: a waiter does not pass those ahead': [4, 1, edit('ticket', 'else if (place > 0)', 'else if (place > 1)')],
  'TICKET2: a transaction reads its ticket': [
    1,
    1,
    edit('ticket', 'await tx.getEntry(this.queue.key(this.id), { forUpdate })', '{ version: token, value: 0 }'),
  ],
  'TICKET3: a dead ticket is evicted': [
    5,
    2,
    edit('ticket', "await this.queue.evict(verdict.tickets, 'dead')", 'await this.alarm.sleep(1000)'),
  ],
  'TICKET3: an owner has time to answer': [4, 1, edit('failure-detector', 'answerShare = 0.5', 'answerShare = 0.1')],
  'TICKET4: a holder gives up in time': [4, 3, edit('ticket', 'giveUpShare = 0.45', 'giveUpShare = 2')],
}

const races = (title: string): NamedTests => ['simulation/locks/races', title]

const testBreakers: Record<string, readonly [NamedTests, Mutation]> = {
  'TICKET1: a waiter confirms its turn': [races('paused'), edit('ticket', "'look' ? -Infinity", "'look' ? startMs")],
  'TICKET1: an old confirmation does not count': [
    races('paused'),
    edit('ticket', 'if (isFresh)', "if (step !== 'look')"),
  ],
  'TICKET2: the weaker levels lock the ticket': [races('stolen'), edit('ticket', '{ forUpdate })', '{})')],
  'TICKET3: an owner answers from its watch': [races('throttled'), edit('ticket', 'if (isOwn || ', 'if (')],
  'TICKET3: a waiter answers, too': [
    races('keeps its place'),
    edit('ticket', 'else if (own.isAsked) await', 'else if (own.isAsked && place === 0) await'),
  ],
  'TICKET4: the clock counts pauses': [
    races('paused'),
    { file: 'src/kv/database/core-database.ts', edits: [['this.core.clock.withPauses ?? ', '']] },
  ],
  'TICKET3: an eviction needs an unchanged sign': [races('missed'), edit('queue', "why === 'stolen' ?", 'why ?')],
  'TICKET5: a waiter replaces a copy of its ticket': [
    ['simulation/locks/histories', 'of its waiters'],
    edit('ticket', 'other !== own && other.version === own.version', 'false'),
  ],
  'TICKET6: a transaction checks its place in a new timeline': [
    ['simulation/locks/tabs', 'a tab that writes'],
    edit('ticket', 'isFirst = this.timeline() === this.knownIn', 'isFirst = true'),
  ],
  'TICKET6: a confirmation checks its place in a new timeline': [
    ['simulation/locks/tabs', 'a tab that only holds'],
    edit('ticket', '(timeline === this.knownIn ?', '(true ?'),
  ],
  'TICKET8: a read shows that an answer has committed': [
    ['simulation/locks/large-writes', 'a tab that does not run'],
    edit(
      'ticket',
      'Promise.race([signing.then(() => true), this.isAnswered(own, signing)])',
      'signing.then(() => true)',
    ),
  ],
}

afterAll(removeBundles)

test.each(Object.entries(lawBreakers))('a law needs %s', async (_, [law, likely, mutation]) => {
  const mutated: { runLocks: typeof runLocks } = await import(
    await bundle('test/simulation/locks/lock-run.ts', mutation)
  )
  const run = async (seed: number) =>
    (await mutated.runLocks(seed)).violations.filter(text => text.startsWith(`law ${law}`))
  const found = await firstBroken(12, run, likely)
  expect(found.what).toMatch(/^law/)
})

test.each(Object.entries(testBreakers))('a directed test needs %s', async (_, [tests, mutation]) => {
  expect(await failureOf(tests, mutation)).toMatch(/^AssertionError/)
})
