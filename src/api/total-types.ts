/** The public types of totals: their declaration, and the calls that read them. */
import type { Live } from './live-types.ts'
import type { Field, Value } from './query-types.ts'

/** The fields of a document that a total can sum. */
export type Summable<T> = T extends unknown
  ? { [F in keyof T & string]: NonNullable<T[F]> extends number | bigint ? F : never }[keyof T & string]
  : never

/** @typeParam By The fields that can name a group. @typeParam Sum Those that can be summed. */
export interface TotalDefinition<By = string, Sum = string> {
  /** Documents with equal values in these fields are one group. Default: all are one. */
  readonly by?: readonly By[]
  /**
   * A field with safe integers or bigints. Without it, the total counts documents. A missing value
   * counts as 0, and so does a fraction that an app without this total has stored.
   */
  readonly sum?: Sum
  /** A write that would take the total of a group below it fails with `BOUND`. */
  readonly min?: number | bigint
  /** A write that would take the total of a group above it fails with `BOUND`. */
  readonly max?: number | bigint
}

/** What the compiler knows of a total: the values that name a group, and the type of its sum. */
// No interface, because the declarations of an app could not name it.
type TotalType<Values = readonly unknown[], Sum = number | bigint> = {
  readonly values: Values
  readonly sum: Sum
}

/** An empty array counts as missing. */
type Empty<V> = V extends readonly unknown[] ? null : never
type Values<T, By> = { -readonly [At in keyof By]: Value<T, By[At]> | Empty<Field<T, By[At]>> }

/** The totals that are declared as `D` for documents `T`. */
export type TotalTypes<T, D> = {
  readonly [N in keyof D]: TotalType<
    D[N] extends { readonly by: infer By } ? Values<T, By> : [],
    D[N] extends { readonly sum: infer F } ? Widened<NonNullable<Field<T, F>>> : number
  >
}
type Widened<V> = V extends bigint ? bigint : number

/** The totals of a `CollectionDefinition`. */
type TotalsIn<Definition> = Definition extends { readonly of?: { readonly totals?: infer Totals } } ? Totals : never

type Group<S, Rest extends readonly unknown[]> =
  S extends TotalType<infer V extends readonly unknown[], unknown>
    ? V extends readonly []
      ? [values?: readonly [], ...Rest]
      : [values: Readonly<V>, ...Rest]
    : never
type SumOf<S> = S extends TotalType<unknown, infer Sum> ? Sum : never

interface TotalReader<Totals, Options> {
  /**
   * Reads a count or a sum that you have declared in `totals`, for one group. It is 0 if the group
   * has no documents. `values` has one value for each field in `by`; `null` stands for a missing
   * one.
   */
  total<N extends keyof Totals & string>(
    name: N,
    ...group: Group<Totals[N], [options?: Options]>
  ): Promise<SumOf<Totals[N]>>
}

interface LiveTotalReader<Totals> {
  /** Returns a live query of the count or sum of one group. */
  liveTotal<N extends keyof Totals & string>(name: N, ...group: Group<Totals[N], []>): Live<SumOf<Totals[N]>>
}

/** A collection without totals has neither method. */
type IfAny<Totals, Methods> = keyof Totals extends never ? unknown : Methods

export type TotalsOf<Definition, Options> = IfAny<TotalsIn<Definition>, TotalReader<TotalsIn<Definition>, Options>>
export type LiveTotalsOf<Definition> = IfAny<TotalsIn<Definition>, LiveTotalReader<TotalsIn<Definition>>>
