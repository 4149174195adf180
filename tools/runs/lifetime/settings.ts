/**
 * The settings of the simulated app, which users create on first use. Each edit upserts one field,
 * so users who create the same document have to keep each other's.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { MigrationStep } from '../../../src/api/types.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import type { Values } from './oracle/history.ts'
import type { Fields } from './releases.ts'
import { declared, numbered, picked, renames, type Versions } from './versions.ts'

const names = ['language', 'theme', 'zoom']

/** The default of each field. No edit has this number. */
const unset = 0

function validate(versions: Versions, input: unknown): StandardSchemaV1.Result<unknown> {
  const given = picked(versions, input, names)
  const fields = names.map(name => [name, given[name] ?? unset] as const)
  const isValid = typeof given.id === 'string' && fields.every(([, value]) => Number.isInteger(value))
  return isValid
    ? { value: numbered(versions, { id: given.id, ...Object.fromEntries(fields) }) }
    : { issues: [{ message: 'invalid' }] }
}

/** Its migrations only rename, so they excuse no refusal. */
export const settingsCollection = (versions: Versions, keep: MigrationStep) => ({
  schema: { '~standard': { version: 1, vendor: 'harmonydb', validate: (input: unknown) => validate(versions, input) } },
  key: 'id',
  ...declared(versions, version => [...renames(versions, version, names), keep]),
})

export function drawSetting(random: SeededRandom, edit: number) {
  // Users who type at about the same time choose the same id.
  const [id, name] = [`u${edit >> 4}`, random.pick(names)]
  return { text: `upsert of ${name} in ${id}`, id, change: { [name]: edit }, writes: { [`${id}.${name}`]: edit } }
}

export function valuesOfSettings(versions: Versions, documents: readonly Fields[] = []): Values {
  const all = documents.map(one => picked(versions, one, names))
  const entries = all.flatMap(one => names.map(name => [`${one.id}.${name}`, one[name] as number] as const))
  return Object.fromEntries(entries.filter(([, value]) => value !== unset))
}
