/** The decision after a failed attempt, event by event. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import {
  type AttemptEnd,
  type Attempts,
  type Event,
  nextStep,
  noAttempts,
  type Step,
} from '../../../src/kv/database/transaction/next-step.ts'
import { limitedPolicyOf, type Policy } from '../../../src/kv/database/transaction/policy.ts'
import { LostConflicts } from '../../../src/kv/ports/conflicts.ts'

const usual = limitedPolicyOf(undefined)
const lost: AttemptEnd = {
  type: 'attempt',
  outcome: 'lost',
  error: new HarmonyError('CONFLICT', 'the key has changed'),
  wasReading: false,
  wasStale: false,
  isAcross: false,
  hasLocks: false,
  isLarge: false,
  isChainable: true,
  mayLock: true,
  isOutraced: true,
  isContended: false,
  lost: new LostConflicts(),
  deadlineMs: 10_000,
  leftMs: 9000,
}
const unsent = (outcome: AttemptEnd['outcome']): AttemptEnd => ({ ...lost, outcome, isOutraced: false })
const failure = (error: unknown): AttemptEnd => ({ ...unsent('failed'), error })
const turn = (more: object = {}): Event => ({
  type: 'turn',
  isGranted: true,
  isPending: true,
  hasHolder: false,
  ...more,
})
const way: Event = { type: 'way', isGranted: true, isPending: false }

function decided(events: readonly Event[], policy: Policy = usual): [Step, Attempts] {
  let [step, past]: [Step | undefined, Attempts] = [undefined, noAttempts]
  for (const event of events) [step, past] = nextStep(policy, past, event)
  return [step!, past]
}

const stepAfter = (...events: Event[]): Step => decided(events)[0]

describe('retries', () => {
  test('a first conflict is retried at once, and the last one reaches the caller as retryable', () => {
    expect(stepAfter(lost)).toMatchObject({ type: 'retry', pauseMs: 0, reads: 'presumed' })
    const [step] = decided([lost], limitedPolicyOf({ retries: 0 }))
    expect(step).toMatchObject({ type: 'reject', error: { code: 'CONFLICT', retryable: true } })
  })

  test('an unknown outcome is retried only with a key, and is remembered', () => {
    const unknown = failure(new HarmonyError('COMMIT_UNKNOWN', 'no answer'))
    expect(stepAfter(unknown).type).toBe('reject')
    expect(decided([unknown], limitedPolicyOf({ idempotencyKey: 'k' }))).toMatchObject([
      { type: 'retry' },
      { mayBeCommitted: true },
    ])
  })

  test('an outage is waited out only without a time limit, and costs no retry', () => {
    const outage = failure(new HarmonyError('NO_QUORUM', 'no majority'))
    expect(stepAfter(outage).type).toBe('reject')
    expect(decided([outage], { ...usual, callMs: Infinity })).toMatchObject([{ type: 'outage' }, { retries: 0 }])
  })
})

describe('chains', () => {
  test('CHAIN3 an outdated attempt queues, and reads pending writes only with its turn', () => {
    expect(stepAfter(unsent('outdated'))).toEqual({ type: 'turn', pauseMs: 0 })
    expect(stepAfter(unsent('outdated'), turn())).toMatchObject({ type: 'retry', reads: 'chain' })
    expect(stepAfter(unsent('outdated'), turn({ isGranted: false }))).toMatchObject({ reads: 'presumed' })
  })

  test('CHAIN6 a call that was void chains no more, and the last attempt never does', () => {
    expect(decided([unsent('void'), turn(), unsent('outdated')])[1].mayChain).toBe(false)
    const [step] = decided([unsent('outdated'), turn()], limitedPolicyOf({ retries: 1 }))
    expect(step).toMatchObject({ type: 'retry', reads: 'snapshot' })
  })

  test('under a leader without chains, a call neither chains nor asks for the way', () => {
    const old = { ...lost, isChainable: false, mayLock: false, isContended: true }
    expect(stepAfter(old, turn(), old, turn(), old, turn())).toMatchObject({ type: 'retry', reads: 'presumed' })
  })
})

describe('the right of way', () => {
  test('PRIO1 a due call asks even if it could chain, unless its process holds the lock', () => {
    expect(stepAfter(lost, lost, turn())).toEqual({ type: 'way' })
    expect(stepAfter(lost, lost, turn({ hasHolder: true }))).toMatchObject({ type: 'retry', reads: 'chain' })
  })

  test('PRIO2 a holder gives the lock up after three more losses', () => {
    const holding = [lost, lost, turn(), way]
    expect(decided([...holding, lost, lost])).toMatchObject([{ type: 'retry', pauseMs: 0 }, { hasWay: true }])
    expect(decided([...holding, lost, lost, lost])).toMatchObject([{ type: 'turn' }, { hasWay: false }])
  })

  test.each([true, false])('PRIO2 a lock that does not help takes no pauses away (turns: %s)', isGranted => {
    const pausesMs = (mayLock: boolean): number => {
      let [event, past, sum]: [Event, Attempts, number] = [{ ...lost, mayLock }, noAttempts, 0]
      for (;;) {
        const [step, next] = nextStep(usual, { ...past, isSlow: !isGranted }, event)
        if (step.type === 'reject') return sum
        if ('pauseMs' in step) sum += step.pauseMs
        event = step.type === 'turn' ? turn({ isPending: false }) : step.type === 'way' ? way : { ...lost, mayLock }
        past = next
      }
    }
    expect(pausesMs(true)).toBeGreaterThanOrEqual(0.9 * pausesMs(false))
  })

  test('a holder never waits for a turn, or for a second lock', () => {
    const outcomes = fc.constantFrom('lost', 'gaveWay', 'outdated', 'void', 'repeated', 'cancelled')
    const flags = ['isContended', 'isChainable', 'mayLock', 'isOutraced', 'isGranted', 'isPending', 'hasHolder']
    const facts = fc.record({ outcome: outcomes, ...Object.fromEntries(flags.map(name => [name, fc.boolean()])) })
    const holds = fc.property(fc.array(facts, { minLength: 30, maxLength: 60 }), all => {
      let [type, past]: [Event['type'], Attempts] = ['attempt', noAttempts]
      for (const fact of all) {
        const [step, next] = nextStep(usual, past, { ...lost, ...fact, type } as Event)
        if (step.type === 'reject') return
        type = step.type === 'turn' || step.type === 'way' ? step.type : 'attempt'
        past = next
        expect(type !== 'attempt' && past.hasWay).toBe(false)
      }
    })
    return fc.assert(holds, { seed: 1, numRuns: 500 })
  })
})
