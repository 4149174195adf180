import type { MigrationStep } from '../../src/api/types.ts'

/** The option `migrations` for this version. Each version after the first has these steps. */
export const migrationsTo = (version: number, ...steps: MigrationStep[]): Record<number, MigrationStep[]> =>
  Object.fromEntries(Array.from({ length: version - 1 }, (_, at) => [at + 2, steps]))
