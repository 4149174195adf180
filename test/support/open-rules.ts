/** Parts of rules, for tests that check neither who is admitted nor the arguments of calls. */
import { z } from 'zod'

/** Admits everybody as a guest. Spread it first, so that the rules can replace `access`. */
export const strict = {
  strict: true,
  visitors: true,
  access: 'guest',
} as const

/** Declares functions as calls that take any argument, so that a bad one reaches their code. */
export const withAnyArgs = (functions: Record<string, (tx: never, args: never) => unknown>) =>
  Object.fromEntries(
    Object.entries(functions).map(([name, run]) => [name, { args: z.unknown(), run: run as () => unknown }]),
  )
