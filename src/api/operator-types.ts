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

/** What the schema takes for a field of these inputs. */
type InputAt<New, F> = New extends unknown ? (F extends keyof New ? New[F] : never) : never

/** A new element may lack the fields that have defaults. */
type NewElement<New> = New extends readonly (infer E)[] ? Extract<E, object> : never

type NewList<V, New> = V extends readonly (infer E)[]
  ? E[] extends V
    ? [NewElement<New>] extends [never]
      ? never
      : (E | NewElement<New>)[]
    : never
  : never

type OperatorOf<V, New, Whole = V> = V extends number
  ? Increment<number>
  : V extends bigint
    ? Increment<bigint>
    : V extends readonly (infer E)[]
      ? ArrayOperator<E | NewElement<New>>
      : V extends Opaque
        ? never
        : V extends object
          ? Patch<Changes<Exclude<Extract<Whole, object>, Opaque | readonly unknown[]>, New>>
          : never

/** An entry of a map can be removed, like an optional field. */
type Removal<T> = string extends keyof T ? undefined : never

/** The changed fields of an update: a value or an operator for each. */
export type Changes<T, New = T> = {
  [F in keyof T]?: T[F] | NewList<T[F], InputAt<New, F>> | OperatorOf<T[F], InputAt<New, F>> | Removal<T>
}
