/** Keeps a bug in the rules from passing for a refusal in a test. */
import { HarmonyError } from '../../../../src/base/errors.ts'
import { shown } from '../../../../src/core/options.ts'
import { decodeHostMessage, encodeHostMessage } from '../../../../src/sync/protocol/answers.ts'
import { errorAnswer, ForGuest } from '../../../../src/sync/protocol/errors.ts'
import type { RuleCrash } from '../../../../src/sync/rules/rule-crash.ts'

const errorOf = ({ message, cause }: RuleCrash): HarmonyError =>
  new HarmonyError('VALIDATION', `${message}: ${Object(cause).message ?? shown(cause)}`, { cause })

export class Crashes {
  readonly all: RuleCrash[] = []
  /** Those that a refusal has yet to show. One with a user stays, as its missing rights do. */
  private readonly pending = new Set<RuleCrash>()

  add(crash: RuleCrash): void {
    this.all.push(crash)
    this.pending.add(crash)
  }

  /** @param since An earlier length of `all`. @throws VALIDATION */
  assertNone(since = 0): void {
    const crash = this.all[since]
    if (crash !== undefined) throw errorOf(crash)
  }

  /** Returns the message for this user, with the crash in place of the refusal that follows it. */
  reveal(user: string, bytes: Uint8Array): Uint8Array {
    const crash = [...this.pending].find(one => (one.user ?? user) === user)
    if (crash === undefined) return bytes
    const sent = decodeHostMessage(bytes)
    const answer = errorAnswer(new ForGuest(errorOf(crash)), () => {})
    if (sent?.type === 'refused') return encodeHostMessage({ ...sent, code: answer.code, message: answer.message })
    // That code only tells the client to read again.
    if (sent?.type !== 'answer' || sent.answer.type !== 'error' || sent.answer.code === 'SNAPSHOT_TOO_OLD') return bytes
    if (crash.user === undefined) this.pending.delete(crash)
    return encodeHostMessage({ ...sent, answer })
  }
}
