/**
 * The keys and ranges that some writes change or check, to tell whether another write conflicts
 * with one of them. As with locks, two writes conflict if one changes what the other changes or
 * checks. The leader keeps such sets for writes that its state machine does not know yet.
 */
import type { Index } from '../../../base/ids.ts'
import { SpanIndex, type Spanned } from '../../locks/span-index.ts'
import { keySpan, rangeSpan } from '../../locks/spans.ts'
import type { Write } from '../../raft-group/state-machine/command.ts'

interface Mark extends Spanned {
  readonly isChanged: boolean
}

const marksOf = ({ ops, additions = [], checks, ranges }: Write): Mark[] => [
  ...[...ops, ...additions].map(({ key }) => ({ span: keySpan(key), isChanged: true })),
  ...checks.map(({ key }) => ({ span: keySpan(key), isChanged: false })),
  ...ranges.map(({ from, to }) => ({ span: rangeSpan(from, to), isChanged: false })),
]

export class Footprints {
  private readonly marks = new SpanIndex<Mark>()
  /** The writes that are in the log, in its order. */
  private readonly logged: { readonly index: Index; readonly marks: readonly Mark[] }[] = []

  /** @param index Its entry, if it is in the log. */
  add(write: Write, index?: Index): void {
    const marks = marksOf(write)
    for (const mark of marks) this.marks.add(mark)
    if (index !== undefined) this.logged.push({ index, marks })
  }

  conflictWith(write: Write): boolean {
    if (this.marks.size === 0) return false
    return marksOf(write).some(own => this.marks.some(own.span, other => own.isChanged || other.isChanged))
  }

  /** Removes the writes of the entries up to this one. */
  applied(index: Index): void {
    while (this.logged.length > 0 && this.logged[0]!.index <= index)
      for (const mark of this.logged.shift()!.marks) this.marks.remove(mark)
  }
}
