/**
 * The fields that no input shows any more, while their newest direct write is on its way. Unlike a
 * draft, such a write is in no live result. An input that came back to the document would show the
 * text without it, and its first keystroke would overwrite the write.
 *
 * FLD11 An input that comes back to a key goes on with the field that it has left there.
 * FLD12 A new input is read-only while a field that may be the same one has a write on its way. It
 *       cannot take that field's text, because a key names only the document, and not the field.
 */
import { isAlike } from './field-machine.ts'

export interface LeftField<F> {
  readonly field: F
  /** The name of its key. */
  readonly name: string
  /** Stands for the hook that has made it. */
  readonly input: object
  /** The stored text when it was left, and the texts of the writes that had no answer then. */
  readonly texts: readonly (string | undefined)[]
  /** After an answer, the stored text is what the schema has made of one of them. */
  readonly hasHadAnswer: () => boolean
}

export class LeftFields<F> {
  private readonly left = new Map<F, LeftField<F> & { readonly waiters: Set<() => void> }>()

  add(one: LeftField<F>): void {
    this.left.set(one.field, { ...one, waiters: new Set() })
  }

  /** Its newest write has an answer, or an input shows it again. */
  delete(field: F): void {
    const waiters = this.left.get(field)?.waiters ?? []
    this.left.delete(field)
    for (const waiter of waiters) waiter()
  }

  has(field: F): boolean {
    return this.left.has(field)
  }

  /** FLD11 */
  leftBy(input: object, name: string): F | undefined {
    return [...this.left.values()].find(one => one.input === input && one.name === name)?.field
  }

  /** FLD12: returns the fields that may have this stored text, and calls `onEnd` for each. */
  awaitSame(name: string, value: string, onEnd: () => void): F[] {
    const same = [...this.left.values()].filter(
      one => one.name === name && (one.hasHadAnswer() || one.texts.some(text => isAlike(value, text))),
    )
    for (const { waiters } of same) waiters.add(onEnd)
    return same.map(({ field }) => field)
  }
}
