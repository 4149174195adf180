/** The essay of the simulated app: one text, into which all users type (`typist.ts`). */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { MigrationStep } from '../../../src/api/types.ts'
import type { Fields } from './releases.ts'
import { declared, numbered, picked, renames, type Versions } from './versions.ts'

export const essayId = 'e'

const names = ['body']

function validate(versions: Versions, input: unknown): StandardSchemaV1.Result<unknown> {
  const { id, body = '' } = picked(versions, input, names)
  const isValid = typeof id === 'string' && typeof body === 'string'
  return isValid ? { value: numbered(versions, { id, body }) } : { issues: [{ message: 'invalid' }] }
}

/** Its migrations only rename, so they excuse no refusal. */
export const essaysCollection = (versions: Versions, keep: MigrationStep) => ({
  schema: { '~standard': { version: 1, vendor: 'harmonydb', validate: (input: unknown) => validate(versions, input) } },
  key: 'id',
  ...declared(versions, version => [...renames(versions, version, names), keep]),
})

export const bodyOf = (versions: Versions, [essay]: readonly Fields[] = []): string | undefined =>
  essay && (picked(versions, essay, names).body as string)
