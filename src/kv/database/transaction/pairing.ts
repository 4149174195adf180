/**
 * A draft runs several times, and the random ids of its documents must stay the same, because the
 * app has shown them. This decides which write of a new run corresponds to which write of an
 * earlier run, and inherits its ids. The new elements of a list are paired in the same way. A
 * write's *group* is its collection and id, and its *texts* are its text fields.
 *
 * D22  A write inherits if its input is equal, duplicates in order. Otherwise it does if its texts
 *      are equal and no other write of its group has them in either run, or if it is alone in its
 *      group in both runs. Writes that name one id are of one document, and go in order.
 */
import { type Digests, grouped, textsOf } from './defaults.ts'

export interface Pairable extends Digests {
  readonly group: string
  readonly hasId?: boolean
}

const byGroup = ({ group }: Pairable): string => group
const byTexts = (one: Pairable): string => `${one.group} ${textsOf(one)}`
const byInput = (one: Pairable): string => `${byTexts(one)} ${one.input}`

/** Maps each write of `now` to its partner in `earlier`, if it has one. */
export function paired<A extends Pairable, B extends Pairable>(earlier: readonly A[], now: readonly B[]): Map<B, A> {
  const pairs = new Map<B, A>()
  const taken = new Set<A>()
  const pair = (one: B, partner: A | undefined): void => {
    if (partner === undefined || taken.has(partner) || pairs.has(one)) return
    pairs.set(one, partner)
    taken.add(partner)
  }
  const equal = grouped(earlier, byInput)
  for (const one of now) if (one.input !== 0) pair(one, equal.get(byInput(one))?.pop())
  for (const nameOf of [byTexts, byGroup]) {
    const before = grouped(earlier, nameOf)
    for (const [name, all] of grouped(now, nameOf))
      if (all.length === 1 && before.get(name)?.length === 1) pair(all[0]!, before.get(name)![0])
  }
  const left = grouped(
    earlier.filter(one => !taken.has(one)),
    byGroup,
  )
  for (const one of now) if (one.hasId && !pairs.has(one)) pair(one, left.get(one.group)?.pop())
  return pairs
}

/** How much of a write it takes to tell it from the others of its run. */
export const details = { group: 0, texts: 1, input: 2 } as const

export function detailsIn(run: readonly Pairable[]): number[] {
  const [groups, texts] = [grouped(run, byGroup), grouped(run, byTexts)]
  return run.map(one => {
    if (groups.get(one.group)!.length === 1) return details.group
    return texts.get(byTexts(one))!.length === 1 ? details.texts : details.input
  })
}
