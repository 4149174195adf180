/** An engine whose name ends in `-offline` is a build of HarmonyDB with `offline: true`. */

export const withoutOffline = (engine: string): string => engine.replace(/-offline$/, '')
export const isOffline = (engine: string): boolean => withoutOffline(engine) !== engine

/** The build of `--other` runs with `offline` if this one does. */
export const withOtherOffline = (engines: readonly string[]): readonly string[] =>
  engines.includes('harmonydb-other') && engines.some(isOffline) ? [...engines, 'harmonydb-other-offline'] : engines
