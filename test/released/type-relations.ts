/**
 * What the type checks of all releases share. With them, the compiler shows that programs written
 * for a release still compile: each function takes the arguments of then, and returns what the
 * program expects. `npm run release` writes the checks of a release into a file beside this one.
 *
 * New versions may add error codes, events, kinds of links and states of a witness. What takes them
 * as arguments, or tells them apart, is checked without them: programs import those types from the
 * package, and get the longer lists.
 */
import type { collections } from './app.ts'

export type Functions<T> = Omit<T, 'open' | 'isHarmonyError'>

export type Collections = typeof collections

export type Expect<Given extends Wanted, Wanted> = [Given, Wanted]

/**
 * The methods of a class, without their results: the compiler tells classes with private members
 * apart, even if they are equal.
 */
export type Methods<T> = {
  [Name in keyof T as T[Name] extends (...args: never) => unknown ? Name : never]: T[Name] extends (
    ...args: infer Arguments
  ) => unknown
    ? (...args: Arguments) => unknown
    : never
}
