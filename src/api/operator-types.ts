/** The public types of operators. Their `~` fields exist only for the compiler. */

/** What `increment` returns. */
export interface Increment<N> {
  readonly '~increment': N
}

/** What `arrayUnion` and `arrayRemove` return. */
export interface ArrayOperator<E> {
  readonly '~elements': E
}

/** What `patch` returns. */
export interface Patch<F> {
  readonly '~patch': F
}

/**
 * The type of an operand. Where the call stands at a field, it is what that field expects, so that
 * the compiler completes names and refuses unknown ones.
 */
export type Operand<Expected, Given> = [Expected] extends [never] ? Given : Expected

/** Values without fields of their own. A branded string counts as an object. */
type Opaque =
  | string
  | Date
  | ArrayBuffer
  | ArrayBufferView
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | { arrayBuffer(): unknown }

type OperatorOf<V, Whole = V> = V extends number
  ? Increment<number>
  : V extends bigint
    ? Increment<bigint>
    : V extends readonly (infer E)[]
      ? ArrayOperator<E>
      : V extends Opaque
        ? never
        : V extends object
          ? Patch<Changes<Exclude<Extract<Whole, object>, Opaque | readonly unknown[]>>>
          : never

/** An entry of a map can be removed, like an optional field. */
type Removal<T> = string extends keyof T ? undefined : never

/** The changed fields of an update: a value or an operator for each. */
export type Changes<T> = { [F in keyof T]?: T[F] | OperatorOf<T[F]> | Removal<T> }
