/**
 * Turns the outcome of a command that the state machine has refused, such as a failed condition,
 * into the error that the app gets.
 */

import * as advice from '../../base/advice.ts'
import { HarmonyError } from '../../base/errors.ts'
import type { WriteOutcome } from '../../engine/cluster/clients/write-request.ts'
import type { WriteCheck } from '../../engine/raft-group/state-machine/command.ts'
import {
  decidedMax,
  lockedKeysMax,
  lockedRangesMax,
  preparedBytesMax,
  preparedMax,
} from '../../engine/raft-group/state-machine/prepared-limits.ts'
import type { Outcome } from '../../engine/raft-group/state-machine/sessions.ts'
import { versionOf } from '../../engine/raft-group/versioned.ts'
import { decodeKey } from '../encoding/key.ts'
import { shownKey } from '../options/options.ts'
import { AdditionError } from './addition-error.ts'
import { conflict, overtaken } from './conflicts.ts'

type Checks = readonly Pick<WriteCheck, 'key'>[]

function failedText({ check, found }: Extract<Outcome, { type: 'conflict' }>, checks: Checks): string {
  const failed = checks[check]
  if (failed === undefined) return 'a range that was read has changed; read it again and retry'
  const parts = decodeKey(failed.key)
  // Documents and their indexes have keys of another form.
  const what = parts.ok ? shownKey(parts.value) : 'a document that was read'
  return `${what} ${found === 0 ? 'is absent' : `has version ${versionOf(found)}`} now; read it again and retry`
}

/** The error for a write, or for preparing or deciding the transaction `id`, that had no effect. */
export function refusalOf(outcome: WriteOutcome, checks: Checks, id = ''): HarmonyError {
  const name = JSON.stringify(id)
  switch (outcome.type) {
    case 'conflict':
      return conflict(failedText(outcome, checks))
    case 'held': {
      const by = JSON.stringify(outcome.by)
      const message = `the prepared transaction ${by} has locked a key that this changes; commit it or roll it back (${advice.decidePrepared}), or wait until it expires, then retry`
      return new HarmonyError('CONFLICT', message, { retryable: true })
    }
    case 'refusedAddition':
      return new AdditionError(outcome)
    case 'outdated':
    case 'busy': {
      const message =
        'another transaction across spaces is being committed, and has locked what this one reads or writes; try again'
      return new HarmonyError('CONFLICT', message, { retryable: true })
    }
    case 'overtaken':
      return overtaken()
    case 'late':
      return new HarmonyError(
        'CONFLICT',
        'the commit took too long and was refused, so nothing was written; try again',
        {
          retryable: true,
        },
      )
    case 'exists':
      return new HarmonyError(
        'EXISTS',
        `a transaction ${name} is already prepared, or was decided recently; choose another id`,
      )
    case 'full': {
      const message = `too many transactions are prepared (the limit is ${preparedMax} with ${preparable}); commit or roll back some of them first (${advice.listPrepared})`
      return new HarmonyError('TOO_LARGE', message, { retryable: true })
    }
    case 'unknown': {
      const message = `no transaction ${name} is prepared (${advice.listPrepared}), nor among the newest ${decidedMax} decided ones; if it did exist, read the keys that it was to write`
      return new HarmonyError('VALIDATION', message)
    }
    case 'decided':
      return conflict(`the transaction ${name} ${ends[outcome.decision]}; this is final`)
    default: {
      const message = `the write ended as "${outcome.type}"; read the key before you retry`
      return new HarmonyError('COMMIT_UNKNOWN', message)
    }
  }
}

const preparable = `${preparedBytesMax >> 20} MiB, ${lockedKeysMax} keys and ${lockedRangesMax} ranges`

/** Not retryable: the transaction is too large by itself, whatever else is prepared. */
export const tooLargeToPrepare = (): HarmonyError =>
  new HarmonyError('TOO_LARGE', `this transaction is too large to prepare: the limit is ${preparable}, written or read`)

const ends = {
  committed: 'was committed, and its writes are applied',
  rolledBack: 'was rolled back, and nothing was written',
  expired: 'was rolled back because it was undecided after its holdMs, and nothing was written',
}
