/**
 * The code of collections that can run only for an app that declares `migrations`, `totals` or
 * mutators. A page loads it as one script with the opening, and other apps never do
 * (`assembly/declares-features.ts`).
 *
 * Only code that follows from the app's own declarations belongs here. What the stored catalog may
 * demand stays in the layer: another release can add a total that this app has to keep, also
 * offline.
 */
import type { LiveResult } from '../../kv/database/live/live-result.ts'
import type { Data } from '../../kv/ports/ports.ts'
import { AuthorFields } from './drafted/author-fields.ts'
import { Migration, type NewMigration, storeUnrepeatable } from './maintenance/migration.ts'
import { assertNoVersionOrMigrate, assertStepsFit, migrationsOf } from './migrations/declared.ts'
import { assertKeepMutators, refusalOfMutator } from './migrations/kept-mutators.ts'
import { migrationWarnings } from './migrations/warnings.ts'
import type { Definition, FeatureChecks } from './schema/definitions.ts'
import { MigrationMemories } from './schema/migration-memory.ts'
import type { CollectionSpace } from './space.ts'
import type { Asked } from './totals/asked.ts'
import { LiveTotal } from './totals/live.ts'
import { totalsOf } from './totals/option.ts'
import { totalOf } from './totals/read.ts'

const checks: FeatureChecks = { assertNoVersionOrMigrate, migrationsOf, assertStepsFit, totalsOf }
const newPass: NewMigration = (...given) => new Migration(...given)

export const features = {
  checks,
  migrations: { warnings: migrationWarnings, newMemories: () => new MigrationMemories(), newPass, storeUnrepeatable },
  totals: {
    read: totalOf,
    follow: (space: CollectionSpace, core: Data, result: LiveResult, asked: Asked) =>
      new LiveTotal(space, core, result, asked),
  },
  mutators: {
    assertKept: assertKeepMutators,
    refusalOf: refusalOfMutator,
    authorCheck: (declared: readonly Definition[], ofAuthor: Uint8Array | undefined) =>
      AuthorFields.of(declared, ofAuthor, ofAuthor === undefined ? 'unsigned draft' : 'draft'),
  },
}

export type Features = typeof features
