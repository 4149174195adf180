/** The documents of the suites `app` and `documents`, and what an engine does with them. */
export interface Note {
  readonly id: number
  readonly list: number
  readonly at: number
  readonly title: string
  readonly body: string
}

export const listCount = 100
export const pageLength = 50
export const sortedLength = 20

/** `at` scatters the first `count` notes over the indexes. */
export const noteOf = (id: number, count: number): Note => ({
  id,
  list: id % listCount,
  at: (id * 7919) % count,
  title: `note ${id}`,
  body: `${id} `.repeat(40),
})

type Answer<T> = T | PromiseLike<T>

/** A collection with an index on `list` and `at`, and one on `at`. Every write is durable. */
export interface Notes {
  /** In one transaction. */
  insertAll(notes: readonly Note[]): Answer<unknown>
  insert(note: Note): Answer<unknown>
  /** Only for an engine with optimistic writes. */
  draft?(note: Note): { readonly kept: Promise<unknown>; readonly committed: Promise<unknown> }
  rename(id: number, title: string): Answer<unknown>
  get(id: number): Answer<Note | undefined>
  all(): Answer<readonly Note[]>
  /** The first notes of a list, by `at`. */
  page(list: number): Answer<readonly Note[]>
  /** As `page`, without the name of the index. Only for an engine that has both forms. */
  plannedPage?(list: number): Answer<readonly Note[]>
  /** The first notes by `title`, which has no index. */
  firstByTitle?(): Answer<readonly Note[]>
  /** Deletes the notes with from ≤ `at` < to, in one transaction. */
  deleteBetween?(from: number, to: number): Answer<unknown>
  count(): Answer<number>
  countBefore(at: number): Answer<number>
  /** Looks at every title. */
  search(text: string): Answer<readonly Note[]>
  /**
   * Reports the page with the greatest `at` whenever it changes.
   * @returns A function that ends the reports.
   */
  followNewest(onNotes: (notes: readonly Note[] | undefined) => void): () => void
}
