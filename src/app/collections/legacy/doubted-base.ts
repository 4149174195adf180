/**
 * The base of an update may not be the document that its run meets: the author may have missed a
 * change of the variant, or an earlier draft may have been refused. A field of the base that is in
 * doubt counts only if the stored document confirms it (D18).
 */
import { HarmonyError } from '../../../base/errors.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isSame, valueAt } from '../format/values.ts'
import { declaredNames, namesIn } from '../revision/declared-names.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import type { Place } from '../schema/watched-fields.ts'
import { matches, Probes, remedy, type Sample, touches } from './probes.ts'

/** What earlier drafts have written into a base: names, or `true` for any. A guest sends these. */
export interface Doubts {
  readonly refused: unknown
  /** Of drafts that were on their way to the host when this one left. */
  readonly undecided: unknown
}

function keptOf({ definition }: Probes, current: Fields, places: readonly Place[]): Place[] {
  const declared = namesIn(declaredNames(definition, current))([])
  // A spread also passes on fields that the schema then strips.
  return places.filter(([name]) => Object.hasOwn(current, name!) || declared?.has(name))
}

/** Whether the stored document has what `migrate` makes of these tags of the base. */
export async function hasTagsOf(
  definition: Definition,
  from: number,
  base: Fields,
  tags: readonly string[],
  current: Fields,
): Promise<boolean> {
  const probes = new Probes(definition, from)
  const [sample] = await probes.samples([base])
  if (sample === undefined) return false
  for (const tag of tags) {
    const copies = keptOf(probes, current, await probes.copiesOf(sample, tag, undefined))
    const places = copies.length > 0 ? copies : keptOf(probes, current, await probes.dependents(sample, tag))
    if (places.some(place => !matches(valueAt(sample.steady, place), valueAt(current, place)))) return false
  }
  return true
}

interface Outcome {
  readonly probes: Probes
  readonly current: Fields
  readonly change: Fields
  readonly before: Sample
  readonly after: Sample
  /** What the update would store. */
  readonly document: Fields
}

/**
 * Checks that no other value of a doubted field fits the stored document, and gives another result.
 * @param derived The places that the update derives.
 * @throws VALIDATION, and VERSION_MISMATCH if the guest has to send the draft again.
 */
export async function assertConfirmed(outcome: Outcome, derived: readonly Place[], doubts: Doubts): Promise<void> {
  const name = await unconfirmedAmong(outcome, derived, doubts.refused)
  if (name !== undefined)
    throw outcome.probes.refusal(`depends on "${name}", which a refused draft may have set; ${remedy}`)
  if ((await unconfirmedAmong(outcome, derived, doubts.undecided)) !== undefined)
    throw new HarmonyError('VERSION_MISMATCH', 'the base of this draft depends on the outcome of an earlier one')
}

async function unconfirmedAmong(outcome: Outcome, derived: readonly Place[], doubted: unknown) {
  if (!doubted) return undefined
  const { probes, current, change, before, after, document } = outcome
  const names = new Set(Object.keys(before.input))
  for (const { input } of [before, after]) await probes.run(input, absent => void names.add(absent))
  const isStored = (place: Place): boolean => matches(valueAt(before.steady, place), valueAt(current, place))
  const mayBeStored = ([name]: Place): boolean => !fieldsOf(probes.definition).strips([], name!, document, 'every')
  for (const name of isArray(doubted) ? doubted.map(String) : names) {
    const value = fieldOf(before.input, name)
    const isKept = value !== undefined && isSame(value, fieldOf(current, name)) && isStored([name])
    if (isKept || Object.hasOwn(change, name)) continue
    for (const other of probes.othersThan(value).filter(one => !isSame(one, value))) {
      const places = (await probes.effectOf(after, { [name]: other })).places.filter(mayBeStored)
      if (places.length === 0) continue
      const shown = await probes.effectOf(before, { [name]: other })
      if (shown.result === undefined || keptOf(probes, current, shown.places).some(isStored)) continue
      if (places.some(place => touches(derived, place) || !touches(shown.places, place))) return name
    }
  }
  return undefined
}
