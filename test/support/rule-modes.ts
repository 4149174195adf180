/** Parts that make the rules of a test strict, or that run a guard with and without `strict`. */
import { z } from 'zod'

/** Admits everybody as a guest. Spread it first, so that the rules can replace `access`. */
export const strict = {
  strict: true,
  visitors: true,
  access: 'guest',
} as const

export type Mode = Partial<typeof strict>

/** Admits the same users, with the frozen code of `src/hosting/sync/rules/legacy`. */
export const lenient: Mode = {}

/** For `it.each` and `describe.each`. */
export const modes = Object.entries<Mode>({ strict, lenient })

/** Seeds alternate, so that a simulation tries both modes in the time of one. */
export const modeOf = (seed: number): Mode => (seed % 2 === 0 ? lenient : strict)

/** Declares functions as calls that take any argument, so that a bad one reaches their code. */
export const withAnyArgs = (functions: Record<string, (tx: never, args: never) => unknown>) =>
  Object.fromEntries(
    Object.entries(functions).map(([name, run]) => [name, { args: z.unknown(), run: run as () => unknown }]),
  )
