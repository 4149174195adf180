/**
 * The types of `db.call` and `db.mutate`, which come from the rules. Exported through `types.ts`.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { WriteOptions } from './call-types.ts'
import type { CollectionDefinitions, NoNames } from './collection-types.ts'
import type { Draft } from './draft-types.ts'

/** The options of a function of `db.call`. */
export type DirectCallOptions = Pick<WriteOptions, 'idempotencyKey' | 'signal' | 'timeoutMs'>

// biome-ignore lint/suspicious/noExplicitAny: with `unknown`, an untyped page could use no result
type Unchecked = any

/** `db.call` of a database that was opened without the type of the rules. */
export type UntypedCalls = Readonly<
  Record<string, (args?: Unchecked, options?: DirectCallOptions) => Promise<Unchecked>>
>

/** What `defineRules` returns, as far as a page needs it. */
export interface TypeOfRules {
  readonly version: number
  readonly calls?: object
  readonly collections?: CollectionDefinitions
}

type Given<T> = [NonNullable<T>] extends [never] ? NoNames : NonNullable<T>
type FunctionsOf<R extends TypeOfRules> = Given<R['calls']>
export type CollectionsOf<R extends TypeOfRules> = Given<R['collections']>

type RunOf<F> = F extends { readonly run: infer Run } ? Run : F
/** What a caller passes: the input of the schema, or else what the function takes. */
export type ArgsOf<F> = F extends { readonly args: infer S extends StandardSchemaV1 }
  ? StandardSchemaV1.InferInput<S>
  : F extends { readonly args: null }
    ? undefined
    : RunOf<F> extends (tx: never, args: infer A) => unknown
      ? A
      : never
export type ResultOf<F> = RunOf<F> extends (...given: never) => infer R ? Awaited<R> : never

type Passed<A, Rest extends unknown[]> = undefined extends A ? [args?: A, ...Rest] : [args: A, ...Rest]

/** `db.call`, from `typeof rules`. */
export type CallsOf<R extends TypeOfRules, F = FunctionsOf<R>> = {
  readonly [Name in keyof F]: (
    ...given: Passed<ArgsOf<F[Name]>, [options?: DirectCallOptions]>
  ) => Promise<ResultOf<F[Name]>>
}

/** `db.mutate`, from `typeof rules`. */
export type DraftsOf<R extends TypeOfRules, F = FunctionsOf<R>> = {
  readonly [Name in keyof F]: (...given: Passed<ArgsOf<F[Name]>, []>) => Draft<{ result: ResultOf<F[Name]> }>
}

/** The argument of each call, by name. */
export type ArgumentsOf<R extends TypeOfRules, F = FunctionsOf<R>> = { readonly [Name in keyof F]: ArgsOf<F[Name]> }
