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
 * What `editText` returns. It is typed as a string, so that it fits wherever a change takes one. At
 * run time it is an operator, and converting it to a string throws.
 */
export type TextEdit = string & { readonly '~editText': true }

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

type OutputAt<T, F> = T extends unknown ? (F extends keyof T ? T[F] : never) : never

/** The input of a coercing schema is `unknown`, which would also admit an operator. */
type PlainValue<Input, Output> = unknown extends Input ? Output : Input

type FieldsBeside<T, New, Key> = {
  [F in keyof New as F extends Key ? never : F]:
    | PlainValue<New[F], OutputAt<T, F>>
    | (Record<never, never> extends Pick<New, F> ? OperatorOf<OutputAt<T, F>, InputAt<New, F>> : never)
}

/**
 * The fields of an upsert: a value for each required one except the id, and a value or an operator
 * for any other. A type that does not know the name of the id takes any object, so that a
 * collection stays assignable to it.
 */
export type UpsertChanges<T, New, Key extends string = string> = string extends Key
  ? object
  : FieldsBeside<T, New, Key> & { [F in Key]?: OutputAt<T, F> }
