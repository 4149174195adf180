/**
 * Keeps a write from overtaking an earlier addition to the same key, as in
 * `db.add(k, 1); db.put(k, 0)` without an `await` between them.
 *
 * ADD13  A leader computes a sum from the number that it expects, and the client repeats the write
 *        if that guess was wrong (ADD4). A leader of 0.8 or older does not keep later writes behind
 *        the repetition (SEQ2). So a later put, delete or batch of one of its keys waits here for
 *        the answer. Writes with additions do not wait for each other: they would take a round trip
 *        each.
 */

import { assert } from '../../../base/assert.ts'
import { keyText } from '../../../base/key-map.ts'
import type { CoreOp, CoreWrite } from '../../ports/ports.ts'

interface Unanswered {
  readonly text: string
  count: number
  /** Set once a write waits. */
  onAnswered: (() => void) | undefined
}

export class AdditionOrder {
  private readonly byKey = new Map<string, Unanswered>()

  /** Call it for each write with additions. */
  track({ ops, additions = [] }: Pick<CoreWrite, 'ops' | 'additions'>, answer: Promise<unknown>): void {
    const keys = [...additions, ...ops].map(({ key }) => this.countUp(keyText(key)))
    const answered = (): void => {
      for (const one of keys) {
        if (--one.count > 0) continue
        if (one.onAnswered === undefined) this.byKey.delete(one.text)
        else one.onAnswered()
      }
    }
    answer.then(answered, answered)
  }

  /**
   * What a write without additions has to wait for. Later additions wait behind that write (BLOB3),
   * so they are counted anew.
   */
  before(ops: readonly CoreOp[]): Promise<unknown> | undefined {
    if (this.byKey.size === 0) return undefined
    const answers: Promise<void>[] = []
    const waiting: CoreOp[] = []
    for (const op of ops) {
      const one = this.byKey.get(keyText(op.key))
      if (one === undefined) continue
      waiting.push(op)
      assert(one.count > 0 && one.onAnswered === undefined, 'ADD13: one write waits for unanswered additions')
      this.byKey.delete(one.text)
      answers.push(
        new Promise(resolve => {
          one.onAnswered = resolve
        }),
      )
    }
    if (answers.length === 0) return undefined
    const answered = Promise.all(answers)
    // This write may give up sooner. The next one of these keys then has to wait in its place.
    this.track({ ops: waiting }, answered)
    return answered
  }

  private countUp(text: string): Unanswered {
    const one = this.byKey.get(text) ?? { text, count: 0, onAnswered: undefined }
    if (one.count++ === 0) this.byKey.set(text, one)
    return one
  }
}
