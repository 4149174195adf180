/** The public types of queries: ranges of an index, `where` and `include`. */

/**
 * What a column of an index can hold. Values sort by type first: missing (`null`, `undefined` or
 * absent) < bytes < string < number and Date < bigint < boolean.
 */
export type Indexable = string | number | bigint | boolean | Date | Uint8Array | null | undefined
export type FieldNames<T> = T extends unknown ? keyof T & string : never
export type Field<T, F> = T extends unknown ? (F extends keyof T ? T[F] : undefined) : never
/** An array has an entry for each of its elements. */
export type Element<V> = V extends Uint8Array ? V : V extends readonly (infer E)[] ? E : V

/** Matches each of several values. Create one with `anyOf`. */
export interface AnyOf<V> {
  readonly anyOf: readonly V[]
}

type OfWords = { readonly words: readonly unknown[] }
/** The columns that a range can use. A search without `eq` needs none, like a whole-index query. */
type Columns<D> = D extends OfWords
  ? D extends { readonly on: readonly [unknown, ...unknown[]] }
    ? undefined
    : readonly []
  : D extends { readonly on: infer O }
    ? O
    : D
/** `null` stands for a missing value, whatever the schema calls it. */
type Sought<V> = undefined extends V ? Exclude<V, undefined> | null : V
export type Value<T, F> = Sought<Element<Field<T, F>>>
interface Between<V> {
  gt?: V
  gte?: V
  lt?: V
  lte?: V
  startsWith?: Extract<V, string>
}
interface NoRange {
  gt?: never
  gte?: never
  lt?: never
  lte?: never
  startsWith?: never
}

/** The indexes that begin with these columns. A query that uses no others fits each of them. */
type Beginning<I, First extends readonly unknown[]> = {
  [N in keyof I & string]: Columns<I[N]> extends readonly [...First, ...unknown[]] ? N : never
}[keyof I & string]

type Equals<Equal> = Equal extends readonly [] ? { eq?: readonly [] } : { eq: Equal }

/** Values for the first columns, and at most one range on the next. */
type Places<
  T,
  I,
  Rest,
  First extends readonly unknown[] = [],
  Equal extends readonly unknown[] = readonly [],
> = Rest extends readonly [infer H, ...infer R]
  ?
      | ({ index: Beginning<I, [...First, H]> } & Equals<Equal> & Between<Value<T, H>>)
      | ({ index: Beginning<I, [...First, H]>; eq: readonly [...Equal, Choice<Value<T, H>>] } & NoRange)
      | Places<T, I, R, [...First, H], readonly [...Equal, Choice<Value<T, H>>]>
  : never
type Choice<V> = V | AnyOf<V>

type ByIndex<T, I> = { [N in keyof I & string]: Places<T, I, Columns<I[N]>> }[keyof I & string]

type Searched<D> = D extends { readonly on: infer O extends readonly unknown[] } ? O : readonly []
type Choices<T, C> = { readonly [At in keyof C]: Choice<Value<T, C[At]>> }
type ByWords<T, I> = {
  [N in keyof I & string]: I[N] extends OfWords
    ? {
        index: N
        /** Each word here must begin a word of the document. Without words, all documents match. */
        match?: string | null
      } & Equals<Choices<T, Searched<I[N]>>> &
        NoRange
    : never
}[keyof I & string]

/**
 * The comparisons that a field can have in `where`. One value of the field has to meet all of
 * these.
 */
export interface Operators<V> {
  /** Equal to this value. */
  eq?: V | null
  /** Equal to one of these values. */
  anyOf?: readonly (V | null)[]
  /** Greater than this value. */
  gt?: NonNullable<V>
  /** Greater than or equal to this value. */
  gte?: NonNullable<V>
  /** Less than this value. */
  lt?: NonNullable<V>
  /** Less than or equal to this value. */
  lte?: NonNullable<V>
  /** A string that begins with this text. */
  startsWith?: [Extract<V, string>] extends [never] ? never : string
}
/** An object has no order, so a condition can only ask whether it is missing. */
type Compared<V> = NonNullable<unknown extends V ? Indexable : Extract<Member<V>, Indexable>>
/** Unlike an index, a condition also looks into a Set. */
type Member<V> = V extends ReadonlySet<infer E> ? E : Element<V>
/** Only the `not` of the key may be `undefined`, but the type of a document does not name it. */
type Test<V> = V | null | (Operators<V> & { not?: V | null | undefined | Operators<V> })

/** What a path can lead into. */
type Nested<V> = Exclude<
  Member<V>,
  | Indexable
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | ArrayBuffer
  | ArrayBufferView
  | { arrayBuffer(): unknown }
>
type Paths<T, Left extends readonly unknown[]> = Left extends readonly [unknown, ...infer Fewer]
  ? FieldNames<T> extends infer F extends string
    ? F extends unknown
      ? F | (unknown extends Field<T, F> ? `${F}.${string}` : `${F}.${Paths<Nested<Field<T, F>>, Fewer>}`)
      : never
    : never
  : never
type AtPath<T, P> = unknown extends T
  ? unknown
  : P extends FieldNames<T>
    ? Field<T, P>
    : P extends `${infer F}.${infer Rest}`
      ? AtPath<unknown extends Field<T, F> ? unknown : Nested<Field<T, F>>, Rest>
      : never

/**
 * Conditions that a document has to meet, by field: a value, `anyOf`, or operators. `null` matches
 * a missing value, and `undefined` is refused. A list matches if one of its elements does. A name
 * with dots leads to a nested field. `or` lists conditions of which one has to hold.
 * @example
 * ```ts
 * await db.collections.tasks.find({
 *   where: { done: false, or: [{ tags: 'urgent' }, { due: { lt: new Date() } }] },
 * })
 * ```
 */
export type Where<T> = {
  readonly [P in Path<T> | 'or']?:
    | (P extends Path<T> ? Test<Compared<AtPath<T, P>>> : never)
    | ('or' extends P ? readonly Where<T>[] : never)
}
type Path<T> = Paths<T, [1, 2, 3, 4]>

type SortField<T> = Path<T> | { readonly [P in Path<T>]?: 'asc' | 'desc' | undefined }

/** The options of a query that filter and sort. */
interface Selecting<T> {
  /** Keeps only the documents that meet these conditions. */
  where?: Where<T>
  /**
   * Sorts by these fields, and then by id. Missing values count as the smallest.
   *
   * An object or `NaN` counts as missing, and a list as its element that comes first. Ties follow
   * the direction of the last field. Without an index that has the order, every match is read.
   * @example
   * ```ts
   * await db.collections.tasks.find({ orderBy: [{ due: 'desc' }, 'title'] })
   * ```
   */
  orderBy?: SortField<T> | readonly SortField<T>[] | undefined
  /**
   * Sorts the texts in `orderBy` without case and accents, so "apples" comes before "Tea". It knows
   * no language, and reads every match.
   */
  alphabetical?: boolean | undefined
}

/** The options of a query that choose a part of its result. */
export interface Page<T> {
  /** Returns the documents in the opposite order. */
  reverse?: boolean | undefined
  /** Skips this many documents. They are still read, so `after` is quicker for late pages. */
  offset?: number | undefined
  /** The maximum number of documents. Default: no limit. */
  limit?: number | undefined
  /** The result continues after this document, or after this cursor from `page`. */
  after?: T | string | null | undefined
}

/** A document in which these references may have been followed. */
type AnyRow<T, R> = [R] extends [never] ? T : T | { [F in keyof T]: F extends R ? unknown : T[F] }

/**
 * Selects documents with `where`, and sorts them with `orderBy`. An index that fits is used
 * automatically. {@link Where} has the conditions, {@link Selecting} the order, and {@link Page}
 * `limit` and `after`.
 *
 * You can also name an `index`, and get its order: `eq` has values for the first columns, and a
 * range (`gt`, `gte`, `lt`, `lte`, `startsWith`) may follow on the next one. A range never matches
 * a missing value; `eq: [null]` does. Without `index`, a range selects ids.
 *
 * A range whose lower bound lies above its upper one fails with `VALIDATION`. The matches of an
 * `anyOf` are merged in the order of the remaining columns, and each combination costs a guest or a
 * member with a login one request. `[]` has no entry in an index with a single column.
 */
export type Query<T, Id, I, References = never> = Page<AnyRow<T, References>> &
  Selecting<T> &
  (
    | ({ index?: undefined; eq?: never } & Between<Id>)
    | ({ index?: Beginning<I, []> | undefined; eq?: never } & NoRange)
    | ByIndex<T, I>
    | ByWords<T, I>
  )

/**
 * The references to follow. `Refs` has the type of the documents that each one names.
 *
 * `where` and `filter` see the ids. If a guest may read nothing of an included collection, the
 * query fails with `FORBIDDEN`. A transaction that locks its reads also locks the included
 * documents.
 */
export type Include<Refs> = { readonly [F in keyof Refs]?: boolean | undefined }

/** Refuses names that are no references. */
export type Including<Refs, I> = { include: I & { readonly [F in Exclude<keyof I, keyof Refs>]: never } }

/** What `get` returns, in the place of each id. */
type Followed<V, To> = V extends null | undefined
  ? V
  : V extends readonly (infer E)[]
    ? Followed<E, To>[]
    : To | undefined
type FollowedIf<Wanted, V, To> = Wanted extends true ? Followed<V, To> : V

/** A document with the included documents in the place of their ids. */
export type Included<T, Refs, I> = T extends unknown
  ? { [F in keyof T]: F extends keyof I & keyof Refs ? FollowedIf<I[F], T[F], Refs[F]> : T[F] }
  : never
