/** What the database keeps for a draft of `useField`. */
import type { FieldPreview } from './field-draft.ts'

/** The keystrokes of one field whose texts build on each other. */
export interface FieldRun {
  /** `behind`: a guest's window has held a key for a second. Ends if a key finds none pending. */
  pace: 'keeps up' | 'behind'
  /** How many of its drafts are undecided. */
  pending: number
}

export interface Keystroke {
  readonly run: FieldRun
  readonly onPreview: (preview: FieldPreview) => void
  /** What the field has heard last. Undefined until the draft is kept and previewed. */
  told: FieldPreview | undefined
  /** `by itself`: a leap over this draft has failed, so the host has to judge it (D46). */
  sending: 'may leap' | 'by itself'
}
