/** Reads the stored draft of an update or a put whose version is older than the first steps. */
import type { Fields } from '../format/layout.ts'
import { type StoredBytes, schemaVersionOf, storedFields } from '../format/stored-document.ts'
import { fieldOf, isSame } from '../format/values.ts'
import type { DeclaredNames, NamesAt } from '../revision/declared-names.ts'
import type { DefaultsIn } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { merged } from '../schema/operators.ts'
import { updateOf } from '../write/edits.ts'
import { type Doubts, hasTagsOf } from './doubted-base.ts'
import { migratedWrite, type OldWrite, type Update } from './migrated-write.ts'
import { Probes } from './probes.ts'
import { splitWrite } from './split-write.ts'
import { StepFields } from './step-fields.ts'

export interface OldDraft {
  readonly write: 'put' | 'update'
  readonly from: number
  readonly fields: Fields
  readonly names: DeclaredNames | undefined
  readonly base: Fields | undefined
  readonly made: Fields | undefined
  readonly doubts: Doubts
  readonly defaults: DefaultsIn | undefined
  /** The tags of the base whose variant has stripped a field of the update. */
  readonly tags: readonly string[]
  /** The names that the author declares for such a document. */
  authorOf(document: Fields): NamesAt
  /** Adds the defaults that the call has drawn. */
  filled(given: Fields): Fields
  /** Runs this argument as an update of the version at which the steps start. */
  overSteps(argument: Fields): Promise<Fields>
}

/** Returns the document to store. @throws VALIDATION, and as `assertConfirmed`. */
export async function afterOldDraft(
  definition: Definition,
  draft: OldDraft,
  current: Fields,
  stored: StoredBytes | undefined,
): Promise<Fields> {
  const { write, from, fields, names, base, made, tags, defaults } = draft
  // A document that is not rewritten yet also has what others have written since the base.
  const former =
    stored !== undefined && schemaVersionOf(stored) === from ? storedFields(stored, definition.name) : undefined
  // A field that the new version has dropped is no typing error.
  const quiet = { ...definition, warn: undefined }
  const ofSteps = new StepFields(quiet, from, current)
  /** The variant of the base has stripped a field of the update, which another one would keep. */
  const isOfOtherVariant = async (): Promise<boolean> => {
    if (tags.length === 0 || former !== undefined) return tags.some(tag => !isSame(base![tag], former![tag]))
    if (!(await hasTagsOf(ofSteps.hiddenIn(current), from, base!, tags, current))) return true
    return ofSteps.names.size > 0 && !(await hasStepTagsOf(quiet, ofSteps, { from, base: base!, tags }, current))
  }
  const [known, output] = (await isOfOtherVariant()) ? [] : [base, made]
  // `undefined` leaves a field with a default alone, so the base's value must not be written back.
  // A base that newer code has read comes without `made`, so the author names those fields.
  const defaulted: unknown[] = [names?.['defaulted']].flat()
  const isWritten = ([field, value]: [string, unknown]): boolean =>
    write === 'put' ||
    fields[field] !== undefined ||
    (value === undefined ? !defaulted.includes(field) : !isSame(value, fieldOf(known, field)))
  const old: OldWrite = {
    write,
    from,
    fields: draft.filled(Object.fromEntries(Object.entries({ ...fields, ...output }).filter(isWritten))),
    isOutput: write === 'put' || !!known,
    author: draft.authorOf(merged(former ?? known ?? current, fields)),
    base: former ?? known,
    doubts: former ? undefined : draft.doubts,
    defaults,
  }
  const update: Update = (one, change) => updateOf(quiet, current[definition.key], change, defaults).decide(one)
  if (ofSteps.names.size === 0) return migratedWrite(quiet, old, current, update)
  const { forSteps, rest } = await splitWrite(quiet, ofSteps, old, names, current)
  const document = forSteps === undefined ? current : await draft.overSteps(forSteps)
  return rest === undefined ? document : migratedWrite(ofSteps.hiddenIn(document), rest, document, update)
}

/** As `hasTagsOf`, for the tags that `migrate` hands to steps. */
async function hasStepTagsOf(
  definition: Definition,
  ofSteps: StepFields,
  { from, base, tags }: Pick<OldDraft, 'from' | 'tags'> & { readonly base: Fields },
  current: Fields,
): Promise<boolean> {
  const probes = new Probes(definition, from)
  const [sample] = await probes.samples([base])
  if (sample === undefined) return false
  const targets: string[] = []
  for (const tag of tags) {
    const copies = await probes.copiesOf(sample, tag, undefined)
    for (const [name] of copies.length > 0 ? copies : await probes.dependents(sample, tag)) targets.push(name!)
  }
  return ofSteps.follow(
    ofSteps.reachOf(targets.filter(name => ofSteps.names.has(name) && !ofSteps.isUnused(name))).names,
    base,
    current,
  )
}
