/**
 * The diary of the simulated app. Its ids are days, so two databases that have never met have
 * different entries under one id. No edit changes `author`, which tells them apart.
 */
import type { Entry } from './oracle/history.ts'
import { type Fields, photoOf } from './releases.ts'

export const diaryCollection = {
  schema: { '~standard': { version: 1, vendor: 'harmonydb', validate: (value: unknown) => ({ value }) } },
  key: 'id',
} as const

/** Both the room and a newcomer have these. */
export const days = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat'] as const

/** Only the author has these. Their photos make a download or a merge take time. */
export const albumOf = (author: Entry['author']): string[] => [1, 2, 3].map(page => `${author} ${page}`)

export const diaryOf = (author: Entry['author']): Fields[] => [
  ...days.map(id => ({ id, author, mark: 0 })),
  ...albumOf(author).map((id, at) => ({ id, author, mark: 0, photo: photoOf(at + author.length * 3, 40_000) })),
]

export const entryOf = ({ id, author, mark }: Fields): Entry => ({ id, author, mark }) as Entry
