/** A case repeats its calls in equal passes, because code is slow until it has been compiled. */

/** Milliseconds for one call. A case that has passes gives `NAME-cold` and `NAME-warm`. */
export type Times = Record<string, number>

/** The names that the times of a case can have. */
export const timeNamesOf = (name: string): string[] => [name, `${name}-cold`, `${name}-warm`]

/** Cold is the first pass, and warm the mean of the last third. */
export function coldAndWarm(name: string, passesMs: readonly number[]): Times {
  const warm = passesMs.slice(-Math.ceil(passesMs.length / 3))
  return {
    [`${name}-cold`]: passesMs[0]!,
    ...(passesMs.length > 1 && { [`${name}-warm`]: warm.reduce((sum, ms) => sum + ms) / warm.length }),
  }
}

/** The mean time of a call in each pass. The calls are numbered across the passes. */
export async function timePasses(
  passes: number,
  calls: number,
  call: (i: number) => Promise<unknown>,
): Promise<number[]> {
  const passesMs: number[] = []
  for (let pass = 0; pass < passes; pass++) {
    const startMs = performance.now()
    for (let i = 0; i < calls; i++) await call(pass * calls + i)
    passesMs.push((performance.now() - startMs) / calls)
  }
  return passesMs
}
