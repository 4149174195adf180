/** Many drafts at once to the application of `board.ts`, with a refusal in their middle. */
import type { Board } from './board.ts'

const half = 6

export const linesOfBurst = Array.from({ length: 2 * half }, (_, at) => `${at + 1}`)

export const outcomesOfBurst = linesOfBurst.map(() => 'committed').toSpliced(half, 0, 'ABSENT')

/** Appends `linesOfBurst` to the log `list`, in which a repetition or an overtaking shows. */
export function burstOfDrafts(db: Board, list: string): Promise<string[]> {
  const log = (text: string) => db.mutate.log({ list, text })
  const drafts = [
    ...linesOfBurst.slice(0, half).map(log),
    db.draft.cards.update('missing', { price: 1 }),
    ...linesOfBurst.slice(half).map(log),
  ]
  return Promise.all(
    drafts.map(({ committed }) =>
      committed.then(
        () => 'committed',
        ({ cause, code }) => cause?.code ?? code,
      ),
    ),
  )
}
