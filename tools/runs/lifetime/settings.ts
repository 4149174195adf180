/**
 * The settings of the simulated app, which users create on first use. Each edit upserts one field,
 * so users who create the same document have to keep each other's.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { MigrationStep } from '../../../src/api/types.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { addField, deriveFields, dropField } from '../../../src/index.ts'
import { object, scalar, withFallback } from './described-schema.ts'
import type { Values } from './oracle/history.ts'
import type { Trait } from './plan.ts'
import { type Fields, type Release, versionsOf } from './releases.ts'
import { declared, numbered, picked, renames, type Versions } from './versions.ts'

const names = ['language', 'theme', 'zoom']

/** The default of each field. No edit has this number. */
const unset = 0

/** A value may count the changes of its release in this unit. Older releases do not allow it. */
const perChange = 1_000_000

/** No edit writes these. With a skipped release, only `addField` keeps the settings private. */
const privacy = { isPrivate: true, readers: 'me' }

const toReaders = [
  deriveFields(['isPrivate', 'readers'], ['readers'], old => ({ readers: old.isPrivate ? old.readers : 'all' })),
  dropField('isPrivate'),
]

function plainSchema(versions: Versions, added: Fields): StandardSchemaV1 {
  const validate = (input: unknown): StandardSchemaV1.Result<unknown> => {
    const given = picked(versions, input, names)
    const fields = names.map(name => [name, given[name] ?? unset] as const)
    const isValid = typeof given.id === 'string' && fields.every(([, value]) => Number.isInteger(value))
    const more = mapValues(added, (value, name) => (input as Fields)[name] ?? value)
    return isValid
      ? { value: { ...numbered(versions, { id: given.id, ...Object.fromEntries(fields) }), ...more } }
      : { issues: [{ message: 'invalid' }] }
  }
  return { '~standard': { version: 1, vendor: 'harmonydb', validate } }
}

function schemaWithFallbacks(release: Release, versions: Versions, added: Fields): StandardSchemaV1 {
  const known = scalar('number', value => Math.floor((value as number) / perChange) <= release.length)
  const setting = withFallback(known, unset)
  return object({
    id: scalar('string'),
    volume: setting,
    ...numbered(versions, Object.fromEntries(names.map(name => [name, setting]))),
    ...mapValues(added, value => withFallback(scalar(typeof value), value)),
  })
}

const mapValues = <T>(fields: Fields, map: (value: unknown, name: string) => T): Record<string, T> =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, map(value, name)]))

/** Its migrations only rename the fields that edits write, so they excuse no refusal. */
export function settingsCollection(release: Release, traits: readonly Trait[], keep: MigrationStep) {
  const versions = versionsOf(release, traits)
  const hasPrivacy = (version: number): boolean => traits.includes('added fields') && version >= versions.stepsFrom
  const addedIn = (version: number): Fields => (hasPrivacy(version) ? privacy : {})
  const added = addedIn(versions.latest)
  return {
    schema: traits.includes('fallbacks') ? schemaWithFallbacks(release, versions, added) : plainSchema(versions, added),
    key: 'id',
    ...declared(versions, version => [
      ...renames(versions, version, names),
      ...(hasPrivacy(version - 1) ? toReaders : []),
      ...Object.entries(addedIn(version)).map(([name, value]) => addField(name, value)),
      keep,
    ]),
  }
}

/** What the form sends. With fallbacks, it has a volume that no release allows. */
export function formOfSetting(release: Release, traits: readonly Trait[], change: Fields, way: string): Fields {
  const fields = numbered(versionsOf(release, traits), change)
  if (!traits.includes('fallbacks')) return fields
  // An older tab may send a draft, and would store its fallback for a newer value.
  const changes = traits.includes('newer values') && way !== 'draft' ? release.length : 0
  return { ...mapValues(fields, edit => (edit as number) + changes * perChange), volume: 'loud' }
}

export function drawSetting(random: SeededRandom, edit: number) {
  // Users who type at about the same time choose the same id.
  const [id, name] = [`u${edit >> 4}`, random.pick(names)]
  return { text: `upsert of ${name} in ${id}`, id, change: { [name]: edit }, writes: { [`${id}.${name}`]: edit } }
}

export function valuesOfSettings(versions: Versions, documents: readonly Fields[] = []): Values {
  const all = documents.map(one => picked(versions, one, names))
  const entries = all.flatMap(one =>
    names.map(name => [`${one.id}.${name}`, (one[name] as number) % perChange] as const),
  )
  // These appear as registers that no edit has written.
  if (documents.some(({ readers }) => readers === 'all')) entries.push(['public settings.readers', 1])
  if (documents.some(({ volume = unset }) => volume !== unset)) entries.push(['invalid settings.volume', 1])
  return Object.fromEntries(entries.filter(([, value]) => value !== unset))
}
