import type { Migrations } from '../../src/api/types.ts'

/** The `migrations` of a collection that has reached this version without a step. */
export const emptyMigrations = (version: number): Migrations =>
  Object.fromEntries(Array.from({ length: version - 1 }, (_, i) => [i + 2, []]))
